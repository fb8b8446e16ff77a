/**
 * Computes the records for a group that commits offsets. Each step looks only at pages that are in
 * memory, so the caller loads the page that a step needs, and repeats it.
 */
import { progressOf, queueAt, rememberQueueWeights, summaryAt } from '@settee/mq/internal/broker'
import { toCommit } from '@settee/mq/internal/broker'
import type { Commit, Subscription } from '@settee/mq/internal/broker'

export interface CommitStep {
  readonly cursor: number
  readonly commit: Commit
}

export interface QueueCommit {
  readonly queue: number
  readonly offset: number
  readonly consumer: string
  /** Messages that the consumer's filter has left out, beyond what their tags show. */
  readonly filtered?: ReadonlySet<number> | undefined
}

/** The most offsets that one step looks at. */
const maxStepLength = 4096

/** Raises the offset of a queue towards the committed one. */
export function planCommit(
  subscription: Subscription,
  { queue, offset: target, consumer, filtered }: QueueCommit,
  firstSegment: number,
): CommitStep {
  const { topic } = subscription
  const progress = progressOf(subscription)
  const acknowledged: number[] = []
  let { aheadCount } = progress
  let acknowledgedBytes = 0
  let offset = subscription.finishedEndOf(queue)
  for (const limit = Math.min(target, offset + maxStepLength); offset < limit;) {
    const page = topic.pageFrom(offset)
    offset = Math.min(Math.max(offset, page?.offset ?? target), target)
    if (page?.entries === undefined) break
    rememberQueueWeights(topic, page)
    for (const end = Math.min(topic.endOf(page), target); offset < end; offset++) {
      if (queueAt(topic, page, offset) !== queue) continue
      aheadCount++
      const { segment, tag, sizeBytes } = summaryAt(page, offset)
      if (segment < firstSegment || !subscription.takes(tag) || filtered?.has(offset)) continue
      if (subscription.taskAt(offset) !== undefined) continue
      acknowledged.push(offset)
      acknowledgedBytes += sizeBytes
    }
  }
  const offsets = progress.offsets.with(queue, offset)
  const advanced = advanceCursor(subscription, offsets, aheadCount, firstSegment)
  const changed = { ...progress, offsets, aheadCount: advanced.aheadCount }
  const commit = { progress: changed, consumer, acknowledged, acknowledgedBytes }
  return { cursor: advanced.cursor, commit }
}

/** Moves the cursor towards the first message that is neither committed nor a task. */
export function planAdvance(subscription: Subscription, firstSegment: number): CommitStep {
  const progress = progressOf(subscription)
  const { offsets } = progress
  const advanced = advanceCursor(subscription, offsets, progress.aheadCount, firstSegment)
  const commit = toCommit({ ...progress, aheadCount: advanced.aheadCount })
  return { cursor: advanced.cursor, commit }
}

/** Makes the messages of one queue from `offset` on unfinished. The caller must count again. */
export function planRewind(subscription: Subscription, queue: number, offset: number): CommitStep {
  const { cursor } = subscription
  const progress = progressOf(subscription)
  const offsets = progress.offsets.map((_, one) =>
    one === queue ? offset : subscription.finishedEndOf(one),
  )
  const commit = toCommit({ ...progress, offsets, aheadCount: 0 })
  return { cursor: Math.min(cursor, offset), commit }
}

function advanceCursor(
  subscription: Subscription,
  offsets: readonly number[],
  aheadCountBefore: number,
  firstSegment: number,
): { cursor: number; aheadCount: number } {
  const { topic } = subscription
  const highest = Math.max(...offsets)
  const limit = Math.min(highest, subscription.cursor + maxStepLength)
  let [cursor, aheadCount] = [subscription.cursor, aheadCountBefore]
  for (let isBlocked = false; cursor < limit && !isBlocked;) {
    const page = topic.pageFrom(cursor)
    // Retention removes a page only if all its messages are finished or released.
    const removedCount = Math.max(Math.min(page?.offset ?? highest, highest) - cursor, 0)
    cursor += removedCount
    aheadCount -= removedCount
    if (page?.entries === undefined) break
    for (const end = Math.min(topic.endOf(page), highest); cursor < end; cursor++) {
      if (cursor < offsets[queueAt(topic, page, cursor)]!) aheadCount--
      else if (subscription.taskAt(cursor) === undefined) {
        isBlocked = summaryAt(page, cursor).segment >= firstSegment
        if (isBlocked) break
      }
    }
  }
  return { cursor, aheadCount: cursor >= highest ? 0 : Math.max(aheadCount, 0) }
}
