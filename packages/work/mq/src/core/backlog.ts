/**
 * The backlog consists of the messages that are still needed. Retention never removes them, so the
 * backlog is limited by rejecting new messages.
 */
import { entryBytes, weightOf } from './entry.ts'
import type { Subscription } from './subscription.ts'
import type { Topic } from './topic.ts'
import { entryAt, queueAt, type Page, type TopicIndex } from './topic-index.ts'

/** The weight of a full page's messages by queue, kept from when the page was in memory. */
const queueWeights = new WeakMap<Page, readonly number[]>()

/** The groups whose unread messages, and those whose tasks, are not counted. */
type Omitted = Readonly<Record<'unread' | 'tasks', ReadonlySet<Subscription>>>

/** An upper estimate of the size, in bytes, of a topic's unfinished, delayed and half messages. */
export function backlogBytesOf(topic: Topic, firstSegment: number, omitted?: Omitted): number {
  const cursor = firstHeldOf(topic, omitted)
  const ends = finishedEndsOf(topic, omitted)
  const highestEnd = Math.max(...ends)
  let sum = topic.heldBytes + taskBytesBefore(topic, highestEnd, omitted)
  for (let page = topic.pageFrom(cursor); page; page = topic.pageFrom(topic.endOf(page))) {
    if (highestEnd > cursor && page.offset < highestEnd) {
      sum += uncommittedBytesOf(topic, page, ends)
      continue
    }
    sum += page.weightBytes
    if (page.entries === undefined) continue
    if (page.offset >= cursor && page.oldestSegment >= firstSegment) continue
    for (let offset = page.offset; offset < topic.endOf(page); offset++) {
      const entry = entryAt(page, offset)
      if (offset < cursor || entry.segment < firstSegment) sum -= weightOf(entry)
    }
  }
  return sum
}

/** The first offset that is kept for a group without a task. */
function firstHeldOf({ subscriptions, end }: Topic, omitted?: Omitted): number {
  let first = end
  for (const one of subscriptions.values())
    if (!omitted?.unread.has(one)) first = Math.min(first, Math.max(one.cursor, one.heldFrom))
  return first
}

/** By queue, the offset before which every group has finished the messages that have no task. */
function finishedEndsOf({ queues, subscriptions, end }: Topic, omitted?: Omitted): number[] {
  const ends: number[] = []
  while (ends.length < queues.count) ends.push(end)
  let highest = end
  for (const one of subscriptions.values()) {
    // Most groups are ahead of an earlier one in all queues.
    if (Math.max(one.cursor, one.heldFrom) >= highest || omitted?.unread.has(one)) continue
    for (let queue = 0; queue < ends.length; queue++)
      ends[queue] = Math.min(ends[queue]!, Math.max(one.finishedEndOf(queue), one.heldFrom))
    highest = Math.max(...ends)
  }
  return ends
}

/** Call this for a page in memory that a queue commits ahead of the cursor. */
export function rememberQueueWeights(topic: TopicIndex, page: Page): void {
  if (topic.isFull(page) && !queueWeights.has(page))
    queueWeights.set(page, weighQueues(topic, page, topic.endOf(page), []))
}

function uncommittedBytesOf(topic: Topic, page: Page, ends: readonly number[]): number {
  const pageEnd = topic.endOf(page)
  if (page.entries !== undefined) {
    rememberQueueWeights(topic, page)
    if (!topic.isFull(page) || ends.some((end) => end > page.offset && end < pageEnd))
      return weighQueues(topic, page, pageEnd, ends).reduce((sum, weight) => sum + weight)
  }
  const weights = queueWeights.get(page)
  if (weights === undefined) return page.weightBytes
  return weights.reduce((sum, weight, queue) => (ends[queue]! < pageEnd ? sum + weight : sum), 0)
}

/** @param starts by queue, the first offset that counts. */
function weighQueues(
  topic: TopicIndex,
  page: Page,
  pageEnd: number,
  starts: readonly number[],
): number[] {
  const weights = Array.from({ length: topic.queues.count }, () => 0)
  for (let offset = page.offset; offset < pageEnd; offset++) {
    const queue = queueAt(topic, page, offset)
    if (offset >= (starts[queue] ?? 0)) weights[queue]! += weightOf(entryAt(page, offset))
  }
  return weights
}

/**
 * The size of the unfinished messages and dead letters before `cursor`. Each message is counted
 * once, even if several groups hold it. The index entries of the pages that contain these messages
 * are added.
 */
function taskBytesBefore(topic: Topic, cursor: number, omitted?: Omitted): number {
  const { pageLength } = topic
  const offsets = new Set<number>()
  const pages = new Set<number>()
  const hasTasks = (one: Subscription): boolean => one.leases.size > 0 && !omitted?.tasks.has(one)
  let sum = 0
  for (const { leases } of topic.subscriptions.values().filter(hasTasks)) {
    for (const { offset, sizeBytes } of [...leases.open.values(), ...leases.dead.values()]) {
      if (offset >= cursor || offsets.has(offset)) continue
      offsets.add(offset)
      pages.add(offset - (offset % pageLength))
      sum += sizeBytes
    }
  }
  for (const pageOffset of pages) sum += Math.min(pageLength, cursor - pageOffset) * entryBytes
  return sum
}

/**
 * The offsets on `page` that a group has not finished. Committed offsets after a group's cursor
 * count only if the page is in memory.
 */
export function neededOffsets(topic: Topic, page: Page): number[] {
  const cursor = firstHeldOf(topic)
  const subscriptionsWithTasks = [...topic.subscriptions.values()].filter(
    ({ leases }) => leases.size > 0,
  )
  const ends = page.entries !== undefined && topic.endOf(page) > cursor && finishedEndsOf(topic)
  const offsets: number[] = []
  for (let offset = page.offset; offset < topic.endOf(page); offset++) {
    const end = ends ? ends[queueAt(topic, page, offset)]! : cursor
    if (offset >= end || subscriptionsWithTasks.some((one) => one.taskAt(offset)))
      offsets.push(offset)
  }
  return offsets
}
