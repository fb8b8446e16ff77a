/**
 * Counts and finds the messages of each queue. Offsets have gaps, so this needs the index. A page that
 * has been read leaves its counts in memory, so monitoring does not read a backlog again and again.
 */
import { entryAt, queueAt } from '@settee/mq/internal/broker'
import type { Page, Store, Subscription, Topic } from '@settee/mq/internal/broker'
import { isRetryTask } from '../groups/tasks.ts'

export interface Located {
  readonly offset: number
  readonly queue: number
  readonly at: number
}

export interface QueueBacklog {
  /** Without the retries of remoting consumers, and without dead letters. */
  count: number
  inflightCount: number
  /** The offset of the first unfinished message; Infinity if there is none. */
  first: number
}

const countsByPage = new WeakMap<Page, readonly number[]>()

/** Undefined unless the page has been read, and still has all its messages. */
function findCounts({ state }: Store, page: Page): readonly number[] | undefined {
  return page.oldestSegment >= state.firstSegment ? countsByPage.get(page) : undefined
}

async function readPage(store: Store, topic: Topic, page: Page): Promise<Located[]> {
  const loaded = await store.peek(page)
  const messages: Located[] = []
  const counts = Array.from({ length: topic.queues.count }, () => 0)
  for (let offset = page.offset; loaded && offset < topic.endOf(page); offset++) {
    const { segment, at } = entryAt(loaded, offset)
    const queue = queueAt(topic, loaded, offset)
    if (segment >= store.state.firstSegment) messages.push({ offset, queue, at })
    counts[queue]!++
  }
  if (messages.length === topic.pageLength) countsByPage.set(page, counts)
  return messages
}

/**
 * By queue, its first or last stored message before `ends[queue]`.
 * @param maxReads ends the search after so many pages.
 */
export async function findEdges(
  store: Store,
  topic: Topic,
  edge: 'first' | 'last',
  ends: readonly number[],
  maxReads = Infinity,
): Promise<(Located | undefined)[]> {
  const found = ends.map((): Located | undefined => undefined)
  const inOrder = <Item>(items: Item[]): Item[] => (edge === 'first' ? items : items.toReversed())
  for (const page of inOrder([...topic.pages.values()])) {
    const counts = findCounts(store, page)
    const mayHave = (end: number, queue: number): boolean =>
      !found[queue] && page.offset < end && (counts === undefined || counts[queue]! > 0)
    if (!ends.some(mayHave)) continue
    for (const one of inOrder(await readPage(store, topic, page)))
      if (one.offset < ends[one.queue]!) found[one.queue] ??= one
    if (--maxReads === 0 || !found.includes(undefined)) break
  }
  return found
}

/** The offsets of a queue's stored messages from `from` up to, but without, `to`. */
export async function* listOffsets(
  store: Store,
  topic: Topic,
  queue: number,
  [from, to]: readonly [number, number],
): AsyncGenerator<number> {
  for (let page = topic.pageFrom(from); page; page = topic.pageFrom(topic.endOf(page))) {
    if (page.offset >= to) return
    for (const one of await readPage(store, topic, page))
      if (one.queue === queue && one.offset >= from && one.offset < to) yield one.offset
  }
}

/**
 * The unfinished messages by queue, at the time of the call.
 * @param pulledEnds by queue, the offset up to which remoting consumers have received it.
 */
export async function measureBacklog(
  store: Store,
  subscription: Subscription,
  pulledEnds: readonly number[],
): Promise<QueueBacklog[]> {
  const { topic, leases, cursor } = subscription
  const { end } = topic
  const starts = pulledEnds.map((_, queue) => subscription.finishedEndOf(queue))
  const backlogs = starts.map(() => ({ count: 0, inflightCount: 0, first: Infinity }))
  const tasks = [...leases.open.values(), ...leases.dead.values()]
  const phases = new Map(tasks.map((one) => [one.offset, isRetryTask(one) ? 'retry' : one.phase]))
  const withTasks = new Set(tasks.map(({ offset }) => topic.pageOf(offset)))
  const add = ({ offset, queue }: Located): void => {
    const phase = phases.get(offset)
    if (phase === 'retry' || phase === 'dead' || offset >= end) return
    if (phase === undefined && offset < starts[queue]!) return
    const backlog = backlogs[queue]!
    backlog.count++
    backlog.first = Math.min(backlog.first, offset)
    if (phase === 'leased' || offset < pulledEnds[queue]!) backlog.inflightCount++
  }
  for (const page of topic.pages.values()) {
    const pageEnd = topic.endOf(page)
    if (page.offset >= end) break
    if (pageEnd <= cursor && !withTasks.has(page)) continue
    const counts = withTasks.has(page) || pageEnd > end ? undefined : findCounts(store, page)
    const isUniform = (count: number, queue: number): boolean =>
      count === 0 ||
      starts[queue]! >= pageEnd ||
      Math.max(starts[queue]!, pulledEnds[queue]!, backlogs[queue]!.first) <= page.offset
    if (counts?.every(isUniform)) {
      for (const [queue, count] of counts.entries())
        if (starts[queue]! < pageEnd) backlogs[queue]!.count += count
    } else for (const one of await readPage(store, topic, page)) add(one)
  }
  return backlogs
}
