/** What mq shows to people, on the console and the command line. */
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

export const mqApi = defineContract('settee.Mq', {
  lag: method({
    http: 'GET /lag',
    summary: 'How far each group is behind.',
    request: v.object({}),
    response: v.array(
      v.object({ topic: v.string(), group: v.string(), lag: v.number(), deadCount: v.number() }),
    ),
  }),
})
