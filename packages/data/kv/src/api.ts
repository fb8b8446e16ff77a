/** The admin API through which the console reads a key-value store. It changes nothing. */
import { forOperators, countUpTo, requestFields, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const [text, number] = [v.string(), v.number()]
const [textOrNull, numberOrNull] = [v.nullable(text), v.nullable(number)]

const Range = v.object({
  range: number,
  start: forOperators(text),
  leader: textOrNull,
  keyCount: number,
  sizeBytes: number,
  /** The size above which the range refuses to grow. Absent if no node has reported it. */
  maxBytes: v.optional(number),
})
const Member = v.object({
  name: text,
  address: text,
  role: v.picklist(['voter', 'learner']),
  isReachable: v.boolean(),
  /** The committed entries that it lacks, over all ranges. Null without a leader. */
  lag: numberOrNull,
  problem: textOrNull,
})
const Status = v.object({
  storeId: v.optional(text),
  history: v.optional(number),
  ranges: v.array(Range),
  members: v.array(Member),
})
const Key = v.object({ key: text, sizeBytes: number, revision: number, expiresAt: numberOrNull })
const Lock = v.object({ name: text, owner: text, fencingToken: text, waitingCount: number })

export type StoreStatus = ShownBy<typeof Status>
export type KeyRow = ShownBy<typeof Key>
export type LockRow = ShownBy<typeof Lock>

export const kvApi = defineContract('settee.Kv', {
  status: method({
    http: 'GET /status',
    summary: 'Show the ranges and members of the store. Both fields are null without --kv.url.',
    request: v.object({}),
    response: v.object({ store: v.nullable(Status), failure: textOrNull }),
  }),
  list: method({
    http: 'GET /keys',
    role: 'operator',
    summary: 'List the keys, without their values, and the held locks.',
    request: v.object({
      prefix: v.optional(requestFields.text('Only the names that begin with this text.', 8192), ''),
      limit: countUpTo(1000, 50),
      skip: v.pipe(
        requestFields.skip,
        v.maxValue(100_000, 'must be at most 100000; give a longer prefix'),
      ),
    }),
    response: v.object({ keys: v.array(Key), locks: v.array(Lock), hasMore: v.boolean() }),
  }),
  value: method({
    http: 'GET /value',
    role: 'admin',
    summary: 'Show the value of a key: as it is if it is UTF-8, and otherwise in base64.',
    request: v.object({ key: requestFields.text('The key.', 8192) }),
    response: v.object({ value: text, encoding: v.picklist(['utf8', 'base64']) }),
  }),
})
