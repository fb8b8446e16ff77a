/** What saga shows to people, on the console and the command line. */
import type { ShownBy } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

export const Greeting = v.object({ name: v.string(), count: v.number() })
export type Greeting = ShownBy<typeof Greeting>

export const sagaApi = defineContract('settee.Saga', {
  greetings: method({
    http: 'GET /greetings',
    summary: 'Who was greeted how often.',
    request: v.object({}),
    response: v.array(Greeting),
  }),
  greet: method({
    http: 'POST /greetings',
    summary: 'Greets somebody.',
    request: v.object({ name: v.pipe(v.string(), v.minLength(1), v.maxLength(100)) }),
    response: v.string(),
  }),
})
