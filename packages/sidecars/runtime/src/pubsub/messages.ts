/** The protobuf messages of publish and subscribe. Layotto's have the field numbers of Dapr's. */
import {
  bytes,
  flag,
  int,
  message,
  optional,
  repeated,
  text,
} from '@settee/protobuf/internal/schema'
import { apiMessage, stringMap } from '../protocol/fields.ts'
import { struct } from '../protocol/json-value.ts'

const target = { pubsubName: [1, text], topic: [2, text] } as const
const publication = { ...target, data: [3, bytes], contentType: [4, text] } as const

export const publishRequest = apiMessage({ ...publication, metadata: [5, stringMap] })

export const delayRequest = apiMessage({
  ...publication,
  delaySeconds: [5, int],
  metadata: [6, stringMap],
})

export const delayResponse = apiMessage({ messageId: [1, text] })

const bulkEntry = message({
  entryId: [1, text],
  data: [2, bytes],
  contentType: [3, text],
  metadata: [4, stringMap],
})

export const bulkRequest = apiMessage({
  ...target,
  entries: [3, repeated(bulkEntry)],
  metadata: [4, stringMap],
})

export const bulkResponse = apiMessage({
  failedEntries: [1, repeated(message({ entryId: [1, text], error: [2, text] }))],
})

const rule = message({ match: [1, text], path: [2, text] })

const subscription = message({
  ...target,
  metadata: [3, stringMap],
  routes: [5, message({ rules: [1, repeated(rule)], default: [2, text] })],
  deadLetterTopic: [6, text],
  bulkSubscribe: [
    7,
    message({ enabled: [1, flag], maxMessagesCount: [2, int], maxAwaitDurationMs: [3, int] }),
  ],
})

export const subscriptionList = apiMessage({ subscriptions: [1, repeated(subscription)] })

const eventFields = {
  id: [1, text],
  source: [2, text],
  type: [3, text],
  specVersion: [4, text],
  contentType: [5, text],
  topic: [6, text],
  data: [7, bytes],
  pubsubName: [8, text],
} as const

export const daprEvent = apiMessage({ ...eventFields, path: [9, text], extensions: [10, struct] })

export const layottoEvent = apiMessage({ ...eventFields, metadata: [10, stringMap] })

/** The status is an index into `SUCCESS`, `RETRY`, `DROP`. */
export const eventResponse = apiMessage({ status: [1, int] })

const bulkEvent = message({
  id: [1, text],
  source: [2, text],
  type: [3, text],
  specVersion: [4, text],
  contentType: [5, text],
  data: [6, bytes],
  extensions: [7, struct],
})

const bulkEventEntry = message({
  entryId: [1, text],
  data: [2, optional(bytes)],
  cloudEvent: [3, optional(bulkEvent)],
  contentType: [4, text],
  metadata: [5, stringMap],
})

export const bulkEventRequest = apiMessage({
  id: [1, text],
  entries: [2, repeated(bulkEventEntry)],
  metadata: [3, stringMap],
  topic: [4, text],
  pubsubName: [5, text],
  type: [6, text],
  path: [7, text],
})

export const bulkEventResponse = apiMessage({
  statuses: [1, repeated(message({ entryId: [1, text], status: [2, int] }))],
})

const streamStart = message({ ...target, metadata: [3, stringMap], deadLetterTopic: [4, text] })

export const streamRequest = apiMessage({
  initial: [1, optional(streamStart)],
  processed: [2, optional(message({ id: [1, text], response: [2, eventResponse] }))],
})

/** `event` is an encoded `daprEvent` or `layottoEvent`. */
export const streamResponse = apiMessage({ initial: [1, message({})], event: [2, bytes] })
