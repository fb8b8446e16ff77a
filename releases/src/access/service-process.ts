/** A service of any release from 0.2.0 on. It provides its own contract, and calls another on request. */
import { client, createApp, defineContract, method, serve } from 'settee'

const [name = '', otherName = ''] = process.argv.slice(2)
const contractOf = (service: string) =>
  defineContract(`test.${service}`, { who: method<string, string>({ timeoutMs: 30_000 }) })

const app = await createApp({ name })
  .use(serve(contractOf(name), { who: (_, { caller }) => caller?.name ?? 'anonymous' }))
  .start({ env: process.env })
const other = client(app.context, contractOf(otherName))
process.on('message', () => {
  const outcome = other.who('').catch((error: { code: string }) => error.code)
  void outcome.then((text) => process.send!(text))
})
process.on('disconnect', () => process.exit())
process.send!('ready')
