/**
 * The progress of a group whose consumers commit an offset for each queue. A message is finished if
 * it has no task, and lies before the cursor or before the offset of its queue.
 *
 *     offset   0 1 2 3 4 5 6 7 8 9 …
 *     queue    a b a b a b a b a b
 *              ✓ ✓ ✓ │   ✓   ✓           a has committed 7, b has committed 2
 *                    cursor              two messages are finished ahead of the cursor
 */
import {
  flag,
  formatVersion,
  list,
  struct,
  text,
  uint,
  type Field,
  type ValueOf,
} from '@settee/kit/internal/fields'
import { defaultQueueCount, maxQueueCount } from './queue-id.ts'

export interface QueueProgress {
  /** The committed offsets, by queue. */
  readonly offsets: readonly number[]
  /** How many messages from the cursor on lie before the offset of their queue. */
  readonly aheadCount: number
  /** By queue, whether an operator has moved it, and no consumer has started there yet. */
  readonly movedQueues: readonly boolean[]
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
}

const storedProgress = struct({
  format: formatVersion('the committed offsets of a group', 2),
  offsets: list(uint, maxQueueCount),
  aheadCount: uint,
  movedBits: uint,
  replayedEnd: uint,
  lockHolders: list(text, maxQueueCount),
})
const movedList = list(flag, maxQueueCount)

/** Version 1 has the moved queues as bits, and version 2 as a list that follows. */
export const queueProgress: Field<QueueProgress> = {
  write(writer, progress) {
    storedProgress.write(writer, { ...progress, format: 2, movedBits: 0 })
    movedList.write(writer, progress.movedQueues)
  },
  read(reader) {
    const { format, movedBits, ...progress } = storedProgress.read(reader)
    const movedQueues =
      format === 2
        ? movedList.read(reader)
        : progress.offsets.map((_, queue) => (movedBits & (1 << queue)) !== 0)
    return { ...progress, movedQueues }
  },
}

export const commit: Field<Commit> = struct({
  progress: queueProgress,
  consumer: text,
  acknowledged: list(uint),
  acknowledgedBytes: uint,
})

/** A {@link Commit} with only the queues that it changes. All of 256 can take more than 10 KiB. */
export const commitChanges = struct({
  queues: list(struct({ queue: uint, offset: uint, isMoved: flag, lockHolder: text })),
  aheadCount: uint,
  replayedEnd: uint,
  consumer: text,
  acknowledged: list(uint),
  acknowledgedBytes: uint,
})

export function hasManyQueues({ offsets }: QueueProgress): boolean {
  return offsets.length > defaultQueueCount
}

export function toChanges(
  before: QueueProgress,
  { progress, consumer, acknowledged, acknowledgedBytes }: Commit,
): ValueOf<typeof commitChanges> {
  const { offsets, movedQueues, lockHolders, aheadCount, replayedEnd } = progress
  const queues = []
  for (let queue = 0; queue < offsets.length; queue++) {
    const [offset, isMoved, lockHolder] = [
      offsets[queue]!,
      movedQueues[queue]!,
      lockHolders[queue]!,
    ]
    const isSame =
      offset === before.offsets[queue] &&
      isMoved === before.movedQueues[queue] &&
      lockHolder === before.lockHolders[queue]
    if (!isSame) queues.push({ queue, offset, isMoved, lockHolder })
  }
  return { queues, aheadCount, replayedEnd, consumer, acknowledged, acknowledgedBytes }
}

export function fromChanges(
  before: QueueProgress,
  { queues, aheadCount, replayedEnd, ...rest }: ValueOf<typeof commitChanges>,
): Commit {
  let { offsets, movedQueues, lockHolders } = before
  for (const { queue, offset, isMoved, lockHolder } of queues) {
    if (offset !== offsets[queue]) offsets = offsets.with(queue, offset)
    if (isMoved !== movedQueues[queue]) movedQueues = movedQueues.with(queue, isMoved)
    if (lockHolder !== lockHolders[queue]) lockHolders = lockHolders.with(queue, lockHolder)
  }
  return { ...rest, progress: { offsets, aheadCount, movedQueues, replayedEnd, lockHolders } }
}

/** The progress in `length` queues. Nothing is committed in those that `progress` lacks. */
export function resizeProgress(length: number, progress?: QueueProgress): QueueProgress {
  return {
    offsets: Array.from({ length }, (_, queue) => progress?.offsets[queue] ?? 0),
    aheadCount: progress?.aheadCount ?? 0,
    movedQueues: Array.from({ length }, (_, queue) => progress?.movedQueues[queue] ?? false),
    replayedEnd: progress?.replayedEnd ?? 0,
    lockHolders: Array.from({ length }, (_, queue) => progress?.lockHolders[queue] ?? ''),
  }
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
  return { ...progress, offsets, aheadCount: 0, movedQueues: offsets.map(() => true) }
}
