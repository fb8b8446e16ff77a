/**
 * The progress of a group whose consumers commit an offset for each queue. A message is finished if
 * it has no task, and lies before the cursor or before the offset of its queue.
 *
 *     offset   0 1 2 3 4 5 6 7 8 9 …
 *     queue    a b a b a b a b a b
 *              ✓ ✓ ✓ │   ✓   ✓           a has committed 7, b has committed 2
 *                    cursor              two messages are finished ahead of the cursor
 *
 * Release 0.2.0 ignores all of this, and delivers the messages ahead of the cursor again. It would
 * add a second task for a message that has one there, so it is made to refuse such a state.
 */
import { formatVersion, list, struct, text, uint, type Field } from '@settee/kit/internal/fields'
import { queueCount } from './queue-id.ts'

export interface QueueProgress {
  readonly format: number
  /** The committed offsets, by queue. */
  readonly offsets: readonly number[]
  /** How many messages from the cursor on lie before the offset of their queue. */
  readonly aheadCount: number
  /** One bit for each queue that an operator has moved, until a consumer has started there. */
  readonly movedQueues: number
  /** The topic's end at the last replay. A client may still hold an earlier position up to there. */
  readonly replayedEnd: number
  /** The ids of the clients that have locked the queues, by queue; empty for none. */
  readonly lockHolders: readonly string[]
}

/** A change of the progress, with the messages that it acknowledges. */
export interface Commit {
  readonly progress: QueueProgress
  readonly consumer: string
  readonly acknowledged: readonly number[]
  readonly acknowledgedBytes: number
  /** Set if the record puts a task at or after the cursor. It is only written. */
  readonly leavesTaskAhead?: boolean
}

export const queueProgress: Field<QueueProgress> = struct({
  format: formatVersion('the committed offsets of a group', 1),
  offsets: list(uint, queueCount),
  aheadCount: uint,
  movedQueues: uint,
  replayedEnd: uint,
  lockHolders: list(text, queueCount),
})

export const commit: Field<Omit<Commit, 'leavesTaskAhead'>> = struct({
  progress: queueProgress,
  consumer: text,
  acknowledged: list(uint),
  acknowledgedBytes: uint,
})

export const noProgress: QueueProgress = {
  format: 1,
  offsets: Array.from({ length: queueCount }, () => 0),
  aheadCount: 0,
  movedQueues: 0,
  replayedEnd: 0,
  lockHolders: Array.from({ length: queueCount }, () => ''),
}

/** A change that acknowledges nothing. */
export function toCommit(progress: QueueProgress): Commit {
  return { progress, consumer: '', acknowledged: [], acknowledgedBytes: 0 }
}

/**
 * The progress after a replay or a skip. The count needs pages, so a later record corrects it.
 * @param maxOffset no queue stays committed beyond this.
 */
export function moveProgress(progress: QueueProgress, maxOffset: number): QueueProgress {
  const offsets = progress.offsets.map((offset) => Math.min(offset, maxOffset))
  return { ...progress, offsets, aheadCount: 0, movedQueues: 2 ** queueCount - 1 }
}
