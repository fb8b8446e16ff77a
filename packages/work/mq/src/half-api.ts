/** The admin API for half messages. */
import { countUpTo, requestFields } from '@settee/boot/internal/api'
import { method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { maxCount, skip } from './admin/bulk-api.ts'
import { toStoredTopic } from './protocol/topic-name.ts'

const { text, flag, dryRun } = requestFields
const [number, string] = [v.number(), v.string()]
const topic = v.pipe(text('Name of the topic.'), v.transform(toStoredTopic))
const group = v.optional(text('Only the messages of this producer group.', 300))
const before = text('Only messages sent before: 1h (ago) or 2027-01-04T08:00+08:00.')
const outcome = v.picklist(['commit', 'rollback'])

export const halfMethods = {
  halves: method({
    http: 'GET /halves',
    role: 'operator',
    summary: 'List undecided half messages, oldest first.',
    request: v.object({
      topic: v.optional(topic),
      group,
      before: v.optional(before),
      keys: flag('Read the messages, and show their keys.'),
      limit: countUpTo(50_000, 20),
      skip,
    }),
    response: v.object({
      count: number,
      /** `group` is empty for a gRPC producer. `keys` is null if the message cannot be read. */
      items: v.array(
        v.object({
          topic: string,
          group: string,
          id: string,
          at: number,
          keys: v.nullish(v.array(string)),
        }),
      ),
    }),
  }),
  endHalf: method({
    http: 'POST /topics/:topic/halves/:id/end',
    summary: 'Commit or roll back a half message manually.',
    request: v.object({ topic, id: text('Id of the message.'), outcome }),
    response: v.object({ id: string, outcome: string }),
  }),
  endHalves: method({
    http: 'POST /topics/:topic/end-halves',
    summary: 'Commit or roll back all half messages sent before a time.',
    request: v.object({ topic, outcome, before, group, maxCount, dryRun }),
    /** `sample` has the ids of the oldest five, for a dry run. */
    response: v.object({ count: number, sample: v.optional(v.array(string)) }),
  }),
}
