/** The exchange with which a broadcast consumer reads a topic. The consumer holds its own position. */
import { flag, list, oneOf, struct, text, uint, type Field } from '@settee/kit/internal/fields'
import { envelope, maxPropertyBytes, type Envelope } from './message.ts'

export interface BroadcastPosition {
  /** The offset of the next message. */
  readonly offset: number
  /**
   * When the message before `offset` was published; 0 if that is unknown. It shows whether the topic
   * still has the same messages, which is not so after the restore of a backup.
   */
  readonly previousAt: number
}

export interface BroadcastRequest {
  readonly topic: string
  readonly group: string
  readonly tags: readonly string[]
  /** A SQL92 expression, or empty. */
  readonly filter: string
  /** `now` and `oldest` ask only for a position. */
  readonly from: 'position' | 'now' | 'oldest'
  readonly position: BroadcastPosition
  readonly waitMs: number
}

export interface BroadcastBatch {
  readonly items: readonly { readonly message: Envelope; readonly storedAt: number }[]
  /** Where to continue. */
  readonly position: BroadcastPosition
  /** The number of messages that were skipped because they are removed or damaged. */
  readonly missedCount: number
  /** Whether the requested position does not fit the topic, so that a new one was found by time. */
  readonly isReset: boolean
}

const position = struct({ offset: uint, previousAt: uint })

export const broadcastRequest: Field<BroadcastRequest> = struct({
  topic: text,
  group: text,
  tags: list(text, maxPropertyBytes),
  filter: text,
  from: oneOf(['position', 'now', 'oldest']),
  position,
  waitMs: uint,
})

export const broadcastBatch: Field<BroadcastBatch> = struct({
  items: list(struct({ message: envelope, storedAt: uint })),
  position,
  missedCount: uint,
  isReset: flag,
})
