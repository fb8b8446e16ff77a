/**
 * The records of the queue's log: what has happened, never what was asked for.
 *
 *     | kind (1 byte) | wall time (8) | steady time (8) | the fields of its kind |
 *
 * The head has one size, so that the copy of a message is as large as the message.
 */
import { taskOutcomeKinds } from '@settee/kit'
import { bytes, flag, list, oneOf, struct, text, uint } from '@settee/kit/fields'
import type { Field, ValueOf } from '@settee/kit/fields'
import type { ByteReader, ByteWriter } from '@settee/wire'
import { envelope } from '../protocol/message.ts'

export const policy = struct({
  tags: list(text),
  maxAttempts: uint,
  minBackoffMs: uint,
  maxBackoffMs: uint,
  target: text,
})
export const place = struct({ segment: uint, position: uint, sizeBytes: uint })
export const workFields = { offset: uint, order: uint, sizeBytes: uint, at: uint }
/** With `checkAfterMs` it is a half message, whose producers are asked after that time. */
const message = struct({ message: envelope, checkAfterMs: uint })

/** A kind is written as its place here, so new ones go to the end. */
const fields = {
  /** Time has passed, and a restart shall not take that back. */
  tick: struct({}),
  topicAdded: struct({ name: text }),
  topicRemoved: struct({ topicId: uint }),
  message,
  due: struct({ rows: list(uint) }),
  recalled: struct({ row: uint, id: text }),
  halfEnded: struct({ name: text, isCommit: flag }),
  subscribed: struct({ topicId: uint, group: text, policy, startsAtEnd: flag }),
  unsubscribed: struct({ id: uint }),
  admitted: struct({ id: uint, cursor: uint, work: list(struct(workFields)) }),
  leased: struct({ id: uint, offsets: list(uint), consumer: text, dueMs: uint, graceMs: uint }),
  settled: struct({
    id: uint,
    offset: uint,
    kind: oneOf(taskOutcomeKinds),
    afterMs: uint,
    reason: text,
  }),
  expired: struct({ id: uint, offset: uint }),
  deadEnded: struct({
    id: uint,
    offsets: list(uint),
    how: oneOf(['revived', 'discarded', 'forwarded']),
  }),
  replayed: struct({ id: uint, offset: uint }),
  skipped: struct({ id: uint, offset: uint }),
  page: struct({ topicId: uint, offset: uint, entries: bytes }),
  /** Of a message that is still needed when its segment goes; a later record points to it. */
  copy: message,
  delayedMoved: struct({ row: uint, place }),
  halfMoved: struct({ name: text, place }),
  segmentDropped: struct({}),
}

export type RecordKind = keyof typeof fields
export type Content<Kind extends RecordKind> = ValueOf<(typeof fields)[Kind]>

export interface LogRecord<Kind extends RecordKind = RecordKind> {
  readonly kind: Kind
  /** In ms since the Unix epoch. */
  readonly at: number
  /** How long the queue has run in all its lives. */
  readonly steadyMs: number
  readonly content: Content<Kind>
}

const kinds = oneOf(Object.keys(fields) as RecordKind[])

export function encodeRecord(writer: ByteWriter, { kind, at, steadyMs, content }: LogRecord): void {
  kinds.write(writer, kind)
  writer.i64(at)
  writer.i64(steadyMs)
  const field: Field<unknown> = fields[kind]
  field.write(writer, content)
}

/** @throws SETTEE_FIELD_FORMAT. */
export function decodeRecord(reader: ByteReader): LogRecord {
  const kind = kinds.read(reader)
  const at = Number(reader.i64())
  const steadyMs = Number(reader.i64())
  return { kind, at, steadyMs, content: fields[kind].read(reader) }
}
