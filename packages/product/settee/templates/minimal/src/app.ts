import { createApp, defineContract, defineErrors, method, serveHttp } from 'settee'
import * as v from 'valibot'

const greeterError = defineErrors({
  GREETER_UNKNOWN_LANGUAGE: { status: 404, retryable: false, summary: 'No greeting is known.' },
})

/** The routes, their validation and the OpenAPI document all come from this contract. */
export const greeterContract = defineContract('demo.Greeter', {
  greet: method({
    http: 'GET /greetings/:language',
    summary: 'Greet a user.',
    request: v.object({ language: v.string(), name: v.pipe(v.string(), v.maxLength(100)) }),
    response: v.object({ text: v.string() }),
  }),
})

const greetings = new Map([
  ['en', 'Hello'],
  ['es', 'Hola'],
])

export const app = createApp({ name: 'greeter' }).use(
  serveHttp(
    greeterContract,
    {
      greet({ language, name }) {
        const greeting = greetings.get(language)
        if (greeting === undefined) {
          throw greeterError('GREETER_UNKNOWN_LANGUAGE', `there is no greeting in "${language}"`)
        }
        return { text: `${greeting}, ${name}` }
      },
    },
    // Answers the probes of kubernetes.yaml.
    { actuator: true },
  ),
)

if (import.meta.main) await app.run()
