/** The admin API of greeter, for the console and the command line. */
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const Greeting = v.object({ name: v.string(), count: v.number() })

const byName = v.object({
  name: v.pipe(v.string(), v.minLength(1), v.maxLength(100), v.description('Name of the user.')),
})

export const greeterApi = defineContract('settee.Greeter', {
  list: method({
    http: 'GET /greetings',
    summary: 'List the users who were greeted, with the number of greetings.',
    request: v.object({}),
    response: v.array(Greeting),
  }),
  show: method({
    http: 'GET /greetings/:name',
    summary: 'Show how often one user was greeted.',
    request: byName,
    response: Greeting,
  }),
  greet: method({
    http: 'POST /greetings',
    summary: 'Greet a user.',
    request: byName,
    response: v.string(),
  }),
})
