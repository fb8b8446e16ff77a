/**
 * Settee's own queue protocol, which consists of request-response exchanges over Bolt. Every
 * request is safe to retry if its response is lost.
 */
import { defineProtocol, exchange } from '@settee/bolt/internal'
import { taskOutcomeKinds } from '@settee/kit/internal'
import {
  flag,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
  type Field,
} from '@settee/kit/internal/fields'
import type { ByteReader } from '@settee/wire/internal'
import { position } from '../core/position.ts'
import { mqErrors } from '../errors.ts'
import { broadcastBatch, broadcastRequest } from './broadcast.ts'
import { groupSources, maxReceiveCount, onDeadLetterValues } from './engine.ts'
import type { Delivery, ReceiveRequest, Stored } from './engine.ts'
import { envelope, maxBodyBytes, maxPropertyBytes } from './message.ts'
import { exportBatch, exportRequestFields, importRequest, type ExportRequest } from './transfer.ts'

const maxListedTopics = 1_000_000
const emptyStruct = struct({})
const subscription = { topic: text, group: text }
const delivery = struct({
  message: envelope,
  offset: uint,
  storedAt: uint,
  attempt: uint,
  receipt: text,
})
const plainDeliveries = list(delivery, maxReceiveCount)
const failureReason = optional(text)
/** After the list come further fields of each delivery, which release 0.4.0 neither sends nor reads. */
const deliveries: Field<readonly Delivery[]> = {
  write(writer, items) {
    plainDeliveries.write(writer, items)
    for (const { maxAttempts = 0, failure } of items) {
      uint.write(writer, maxAttempts)
      failureReason.write(writer, failure)
    }
  },
  read(reader) {
    const items = plainDeliveries.read(reader)
    if ((reader as ByteReader).remaining === 0) return items
    return items.map(({ message, offset, storedAt, attempt, receipt }) => {
      const maxAttempts = uint.read(reader) || undefined
      const failure = failureReason.read(reader)
      return { message, offset, storedAt, attempt, receipt, maxAttempts, failure, isOwnQueue: true }
    })
  },
}
const maxNotedLines = 1000
const note = struct({
  done: uint,
  total: uint,
  linesBefore: uint,
  lines: list(struct({ at: uint, text }), maxNotedLines),
})
const receiveFields = {
  ...subscription,
  tags: list(text, maxPropertyBytes),
  maxAttempts: uint,
  startsAtEnd: flag,
  maxCount: uint,
  leaseMs: uint,
  waitMs: uint,
}

const optionalFlag: Field<boolean | undefined> = {
  write: (writer, value) => flag.write(writer, value === true),
  read: (reader) => flag.read(reader),
}
const stored: Field<Stored> = struct<Stored>({
  offset: uint,
  recallHandle: text,
  isDuplicate: optionalFlag,
})

/** A last field that release 0.4.0 neither sends nor reads. */
function optionalLast<Value>(field: Field<Value>): Field<Value | undefined> {
  return {
    write: (writer, value) => (value === undefined ? undefined : field.write(writer, value)),
    read: (reader) => ((reader as ByteReader).remaining === 0 ? undefined : field.read(reader)),
  }
}

const idQuery = struct<{ topic: string; id: string; contentHash?: number | undefined }>({
  topic: text,
  id: text,
  contentHash: optionalLast(uint),
})

const own = optionalLast(
  struct({
    onDeadLetter: oneOf(onDeadLetterValues),
    groupSource: oneOf(groupSources),
    handlerHash: uint,
    hasOnFailure: flag,
  }),
)
const exportRequest = struct<ExportRequest>({
  ...exportRequestFields,
  start: optionalLast(struct({ at: uint, ageMs: uint })),
})
type Unfiltered = Omit<ReceiveRequest, 'filter'>

export const exchanges = {
  send: exchange('send', envelope, stored),
  hasId: exchange('hasId', idQuery, flag),
  recall: exchange('recall', struct({ topic: text, recallHandle: text }), flag),
  receive: exchange('receive', struct<Unfiltered>({ ...receiveFields, own }), deliveries),
  receiveFiltered: exchange(
    'receiveFiltered',
    struct<Unfiltered & { filter: string }>({ ...receiveFields, filter: text, own }),
    deliveries,
  ),
  broadcast: exchange('broadcast', broadcastRequest, broadcastBatch),
  /** Makes the pending receives of this connection return immediately. */
  interrupt: exchange('interrupt', emptyStruct, emptyStruct),
  settle: exchange(
    'settle',
    struct({
      ...subscription,
      receipt: text,
      kind: oneOf(taskOutcomeKinds),
      afterMs: uint,
      reason: text,
    }),
    emptyStruct,
  ),
  note: exchange('note', struct({ ...subscription, receipt: text, note }), emptyStruct),
  export: exchange('export', exportRequest, exportBatch),
  import: exchange('import', importRequest, position),
  hasGroup: exchange('hasGroup', struct(subscription), flag),
  /** Creates a group that is on hold. */
  skipHold: exchange('skipHold', struct(subscription), emptyStruct),
  /**
   * Lists the topics with the prefix that the client may consume. It waits while the list has the
   * given digest.
   */
  listTopics: exchange(
    'listTopics',
    struct({ prefix: text, digest: text, waitMs: uint }),
    struct({ names: list(text, maxListedTopics), digest: text }),
  ),
}

export const protocol = defineProtocol({
  server: 'the queue',
  exchanges,
  maxFrameBytes: maxBodyBytes + 2 ** 17,
  windowBytes: 2 * maxBodyBytes,
  errors: mqErrors,
  codePrefix: 'SETTEE_MQ_',
})
