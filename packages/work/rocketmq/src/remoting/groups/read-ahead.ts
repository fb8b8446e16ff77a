/**
 * Reads a backlog into the cache before a member asks for it. The messages of its queues lie mixed
 * in the log, so one read serves all queues that are at about the same offset.
 */
import { cacheTopic } from '@settee/mq/internal/broker'
import type { Entry, MessageCache, Store, Topic } from '@settee/mq/internal/broker'
import type { PullFilter, QueueReader } from './member.ts'

/** The size of a read for each queue that it serves, counting 4 to 32 of them. */
const perQueue = { count: 128, sizeBytes: 96 * 1024 }
/** A queue that has this many reads waiting in the cache is left behind. */
const maxUnusedReads = 4

/** Starts a read in the background, unless enough is cached or a read is running. */
export function readAhead(
  { store, cache }: { readonly store: Store; readonly cache: MessageCache },
  topic: Topic,
  reader: QueueReader,
  filter: PullFilter,
): void {
  const { parent } = reader
  const startOf = ({ next, aheadEnd }: QueueReader): number => Math.max(next, aheadEnd)
  const { aheadLength } = parent
  if (parent.readingAhead !== undefined || startOf(reader) >= topic.end) return
  if (reader.aheadEnd - reader.next > aheadLength / 2) return
  const starts = Array.from({ length: topic.queues.count }, (_, queue) => {
    const one = parent.queues.get(queue)
    if (one === undefined) return Infinity
    const isNear = one.next >= 0 && startOf(one) >= startOf(reader) - aheadLength / 2
    const isFollowing = startOf(one) - one.next <= maxUnusedReads * aheadLength
    return isNear && isFollowing ? startOf(one) : Infinity
  })
  const scale = Math.min(Math.max(starts.filter(Number.isFinite).length, 4), 32)
  const limits = { maxCount: scale * perQueue.count, maxBytes: scale * perQueue.sizeBytes }
  const accepts = ({ order, chosenQueue, tag }: Entry, offset: number): boolean =>
    offset >= starts[topic.queues.select(order, chosenQueue, offset)]! && filter.mayMatch(tag)
  const read = async (offset: number): Promise<void> => {
    const next = await cacheTopic(store, topic, { ...limits, offset, accepts, cache })
    parent.aheadLength = next - offset
    for (const one of parent.queues.values()) if (starts[one.queue]! < next) one.aheadEnd = next
  }
  // An error is left to the pull that needs the message.
  parent.readingAhead = read(Math.min(...starts))
    .catch(() => {})
    .finally(() => (parent.readingAhead = undefined))
}
