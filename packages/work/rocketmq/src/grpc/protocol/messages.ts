/**
 * The calls of `apache.rocketmq.v2.MessagingService` that published clients make, with the fields
 * that either side here needs: https://github.com/apache/rocketmq-apis. Times are in ms.
 */
import { mqError } from '@settee/mq/internal/protocol'
import {
  bytes,
  enumeration,
  enumerations,
  flag,
  float,
  int,
  message as declare,
  ms,
  optional,
  repeated,
  text,
  type Decoded,
  type Draft,
  type Fields,
} from '@settee/protobuf/internal/schema'

/** Declares a message whose `decode` throws SETTEE_MQ_FORMAT for malformed input. */
function message<const All extends Fields>(fields: All): ReturnType<typeof declare<All>> {
  return declare(fields, (problem) =>
    mqError('SETTEE_MQ_FORMAT', `invalid RocketMQ protocol message: ${problem}`),
  )
}

const messageTypes = ['NORMAL', 'FIFO', 'DELAY', 'TRANSACTION', 'LITE', 'PRIORITY'] as const
const clientType = enumeration(['PRODUCER', 'PUSH', 'SIMPLE', 'PULL', 'LITE_PUSH', 'LITE_SIMPLE'])
const language = enumeration(['JAVA', 'CPP', 'DOT_NET', 'GO', 'RUST', 'PYTHON', 'PHP', 'NODE_JS'])

export const status = message({ code: [1, int], message: [2, text] })
const resource = message({ namespace: [1, text], name: [2, text] })
const filter = message({ type: [1, enumeration(['TAG', 'SQL'])], expression: [2, text] })

export const endpoints = message({
  scheme: [1, enumeration(['IPv4', 'IPv6', 'DOMAIN_NAME'])],
  addresses: [2, repeated(message({ host: [1, text], port: [2, int] }))],
})

export const messageQueue = message({
  topic: [1, resource],
  id: [2, int],
  permission: [3, enumeration(['NONE', 'READ', 'WRITE', 'READ_WRITE'])],
  broker: [4, message({ name: [1, text], id: [2, int], endpoints: [3, endpoints] })],
  acceptMessageTypes: [5, enumerations(messageTypes)],
})

const digest = message({ type: [1, enumeration(['CRC32', 'MD5', 'SHA1'])], checksum: [2, text] })

export const systemProperties = message({
  tag: [1, text],
  keys: [2, repeated(text)],
  messageId: [3, text],
  bodyDigest: [4, digest],
  bodyEncoding: [5, enumeration(['IDENTITY', 'GZIP'])],
  messageType: [6, enumeration(messageTypes)],
  bornTimestamp: [7, ms],
  bornHost: [8, text],
  storeTimestamp: [9, ms],
  deliveryTimestamp: [11, ms],
  receiptHandle: [12, text],
  queueId: [13, int],
  queueOffset: [14, int],
  invisibleDuration: [15, ms],
  deliveryAttempt: [16, int],
  messageGroup: [17, text],
  traceContext: [18, text],
  orphanedTransactionRecoveryDuration: [19, ms],
  deadLetterQueue: [20, message({ topic: [1, text], messageId: [2, text] })],
  liteTopic: [21, text],
  priority: [22, optional(int)],
})

/** The protocol's `Message`. */
export const wireMessage = message({
  topic: [1, resource],
  userProperties: [2, repeated(message({ name: [1, text], value: [2, text] }))],
  systemProperties: [3, systemProperties],
  body: [4, bytes],
})

const exponentialBackoff = message({ initial: [1, ms], max: [2, ms], multiplier: [3, float] })

export const retryPolicy = message({
  maxAttempts: [1, int],
  exponentialBackoff: [2, optional(exponentialBackoff)],
  customizedBackoff: [3, optional(message({ next: [1, repeated(ms)] }))],
})

const publishing = message({
  topics: [1, repeated(resource)],
  maxBodySize: [2, int],
  validateMessageType: [3, flag],
})

const subscription = message({
  group: [1, resource],
  subscriptions: [2, repeated(message({ topic: [1, resource], expression: [2, filter] }))],
  fifo: [3, flag],
  receiveBatchSize: [4, int],
  longPollingTimeout: [5, ms],
})

const userAgent = message({
  language: [1, language],
  version: [2, text],
  platform: [3, text],
  hostname: [4, text],
})

export const settings = message({
  clientType: [1, clientType],
  accessPoint: [2, endpoints],
  backoffPolicy: [3, retryPolicy],
  requestTimeout: [4, ms],
  publishing: [5, optional(publishing)],
  subscription: [6, optional(subscription)],
  userAgent: [7, userAgent],
  metric: [8, message({ on: [1, flag] })],
})

const orphan = message({ message: [1, wireMessage], transactionId: [2, text] })

const telemetryCommand = message({
  status: [1, optional(status)],
  settings: [2, optional(settings)],
  recoverOrphanedTransaction: [5, optional(orphan)],
  reconnectEndpoints: [8, optional(message({ nonce: [1, text] }))],
})

const sendResult = message({
  status: [1, status],
  messageId: [2, text],
  transactionId: [3, text],
  offset: [4, int],
  recallHandle: [5, text],
})

const ackEntry = { messageId: [1, text], receiptHandle: [2, text] } as const
const groupFields = { group: [1, resource], topic: [2, resource] } as const
const statusFields = { status: [1, status] } as const

/** Failures are reported in the `status` of a response; the gRPC status stays OK. */
export const calls = {
  QueryRoute: {
    request: message({ topic: [1, resource], endpoints: [2, endpoints] }),
    response: message({ ...statusFields, messageQueues: [2, repeated(messageQueue)] }),
  },
  QueryAssignment: {
    request: message({ topic: [1, resource], group: [2, resource], endpoints: [3, endpoints] }),
    response: message({
      ...statusFields,
      assignments: [2, repeated(message({ messageQueue: [1, messageQueue] }))],
    }),
  },
  Heartbeat: {
    request: message({ group: [1, resource], clientType: [2, clientType] }),
    response: message(statusFields),
  },
  /** A bidirectional stream that begins with the client's settings. */
  Telemetry: { request: telemetryCommand, response: telemetryCommand },
  NotifyClientTermination: {
    request: message({ group: [1, resource] }),
    response: message(statusFields),
  },
  SendMessage: {
    request: message({ messages: [1, repeated(wireMessage)] }),
    response: message({ ...statusFields, entries: [2, repeated(sendResult)] }),
  },
  RecallMessage: {
    request: message({ topic: [1, resource], recallHandle: [2, text] }),
    response: message({ ...statusFields, messageId: [2, text] }),
  },
  EndTransaction: {
    request: message({
      topic: [1, resource],
      messageId: [2, text],
      transactionId: [3, text],
      resolution: [4, enumeration(['COMMIT', 'ROLLBACK'])],
      source: [5, enumeration(['CLIENT', 'SERVER_CHECK'])],
    }),
    response: message(statusFields),
  },
  /** The response is a stream of items with one field each: the status, the messages, the time. */
  ReceiveMessage: {
    request: message({
      group: [1, resource],
      messageQueue: [2, messageQueue],
      filterExpression: [3, filter],
      batchSize: [4, int],
      invisibleDuration: [5, ms],
      autoRenew: [6, flag],
      longPollingTimeout: [7, optional(ms)],
      attemptId: [8, text],
    }),
    response: message({
      status: [1, optional(status)],
      message: [2, optional(wireMessage)],
      deliveryTimestamp: [3, optional(ms)],
    }),
  },
  AckMessage: {
    request: message({ ...groupFields, entries: [3, repeated(message(ackEntry))] }),
    response: message({
      ...statusFields,
      entries: [2, repeated(message({ ...ackEntry, status: [3, status] }))],
    }),
  },
  ChangeInvisibleDuration: {
    request: message({
      ...groupFields,
      receiptHandle: [3, text],
      invisibleDuration: [4, ms],
      messageId: [5, text],
      suspend: [7, flag],
    }),
    response: message({ ...statusFields, receiptHandle: [2, text] }),
  },
  ForwardMessageToDeadLetterQueue: {
    request: message({
      ...groupFields,
      receiptHandle: [3, text],
      messageId: [4, text],
      deliveryAttempt: [5, int],
      maxDeliveryAttempts: [6, int],
    }),
    response: message(statusFields),
  },
  SyncLiteSubscription: { request: message({}), response: message(statusFields) },
} as const

export type CallName = keyof typeof calls
export type RequestOf<Name extends CallName> = Decoded<(typeof calls)[Name]['request']>
export type ResponseOf<Name extends CallName> = Decoded<(typeof calls)[Name]['response']>
export type RequestDraft<Name extends CallName> = Draft<(typeof calls)[Name]['request']>
export type ResponseDraft<Name extends CallName> = Draft<(typeof calls)[Name]['response']>
export type Status = Decoded<typeof status>

export function pathOf(name: CallName): string {
  return `/apache.rocketmq.v2.MessagingService/${name}`
}
