/** Finds the messages of one queue among the offsets of its topic. */
import { entryAt, queueAt, type Store, type Topic } from '@settee/mq/internal/broker'
import type { QueueReader } from './member.ts'

/** The last range without messages of each reader, because an idle client repeats its commit. */
const gaps = new WeakMap<QueueReader, { topicId: number; from: number; to: number }>()

/** The offset of the queue's last stored message from `from` up to, but without, `to`. */
export async function findLastMessage(
  store: Store,
  topic: Topic,
  queue: number,
  { from, to }: { readonly from: number; readonly to: number },
  takes: (tag: number) => boolean = () => true,
): Promise<number | undefined> {
  const first = Math.max(from, topic.pageFrom(from)?.offset ?? to)
  for (let end = Math.min(to, topic.end); end > first;) {
    const start = Math.max(first, end - 1 - ((end - 1) % topic.pageLength))
    const page = topic.pageOf(start)
    const loaded = page && (await store.peek(page))
    for (let offset = end - 1; loaded && offset >= start; offset--) {
      if (queueAt(topic, loaded, offset) !== queue) continue
      const { segment, tag } = entryAt(loaded, offset)
      if (segment >= store.state.firstSegment && takes(tag)) return offset
    }
    end = start
  }
  return undefined
}

/** False if both offsets name the same position in the reader's queue, or if `to` is the lower. */
export async function hasMessageBetween(
  store: Store,
  topic: Topic,
  reader: QueueReader,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<boolean> {
  if (from >= to) return false
  const gap = gaps.get(reader)
  const start = gap?.topicId === topic.id && gap.from <= from ? Math.max(from, gap.to) : from
  const found = await findLastMessage(store, topic, reader.queue, { from: start, to })
  if (found === undefined) gaps.set(reader, { topicId: topic.id, from, to })
  return found !== undefined
}
