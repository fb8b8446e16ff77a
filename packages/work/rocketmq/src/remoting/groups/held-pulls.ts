/**
 * Long polling. A new message wakes only the pulls of its queue, and one check each second replaces
 * a timer for each pull.
 */
import { countWaiting, queueAt } from '@settee/mq/internal/broker'
import type { Broker, LiveCount, Topic } from '@settee/mq/internal/broker'

/** A pull that waits for a message. */
export interface Waiter {
  readonly queue: number
  readonly group: string
  /** Whether it must look at its state again, although its queue has no new message. */
  isDue(): boolean
}

interface TopicWaiters {
  readonly resolvers: Map<Waiter, () => void>
  /** The waiters have been woken for the messages before this offset. */
  checkedEnd: number
  isScheduled: boolean
}

const maxCheckedCount = 1024

/** The queues that have a message from `from` on; undefined if any queue may have one. */
function queuesWithMessages(topic: Topic, from: number): Set<number> | undefined {
  if (topic.end - from > maxCheckedCount) return undefined
  const queues = new Set<number>()
  for (let offset = from; offset < topic.end;) {
    const page = topic.pageOf(offset)
    if (page?.entries === undefined) return undefined
    for (const end = topic.endOf(page); offset < end; offset++)
      queues.add(queueAt(topic, page, offset))
  }
  return queues
}

/** False if the queue certainly has no message from `from` on. */
export function mayHaveMessages(topic: Topic, queue: number, from: number): boolean {
  if (topic.end - from > maxCheckedCount) return true
  for (let offset = from; offset < topic.end;) {
    const page = topic.pageOf(offset)
    if (page?.entries === undefined) return true
    for (const end = topic.endOf(page); offset < end; offset++)
      if (queueAt(topic, page, offset) === queue) return true
  }
  return false
}

export class HeldPulls {
  readonly #broker: Broker
  readonly #topics = new Map<Topic, TopicWaiters>()
  readonly #waiting: LiveCount

  constructor(broker: Broker) {
    this.#broker = broker
    this.#waiting = countWaiting(broker.store, 'pulls')
  }

  /** Resolves after a later message of the queue, or when the waiter is due. Throws SETTEE_MQ_BUSY. */
  hold(topic: Topic, waiter: Waiter): Promise<void> {
    this.#waiting.add(waiter.group)
    let waiters = this.#topics.get(topic)
    if (waiters === undefined) {
      waiters = { resolvers: new Map(), checkedEnd: topic.end, isScheduled: false }
      this.#topics.set(topic, waiters)
    }
    const { promise, resolve } = Promise.withResolvers<void>()
    waiters.resolvers.set(waiter, resolve)
    return promise
  }

  /** Whether a pull has recently waited at the end of the topic. */
  isFollowed(topic: Topic): boolean {
    return this.#topics.has(topic)
  }

  /** Call this when a topic has a new message, or gets one in this turn of the event loop. */
  readonly onPublish = (topic: Topic): void => {
    const waiters = this.#topics.get(topic)
    if (waiters === undefined || waiters.isScheduled) return
    waiters.isScheduled = true
    void this.#wakeAfterFlush(topic, waiters)
  }

  /** Wakes the waiters that are due. */
  review(): void {
    for (const [topic, waiters] of this.#topics) {
      for (const waiter of waiters.resolvers.keys()) if (waiter.isDue()) this.#wake(waiters, waiter)
      if (waiters.resolvers.size === 0) this.#topics.delete(topic)
    }
  }

  async #wakeAfterFlush(topic: Topic, waiters: TopicWaiters): Promise<void> {
    try {
      await this.#broker.store.durable()
    } catch {
      // Each woken pull gets this error from its own read.
    }
    const queues = queuesWithMessages(topic, waiters.checkedEnd)
    waiters.checkedEnd = topic.end
    waiters.isScheduled = false
    for (const waiter of waiters.resolvers.keys()) {
      if (queues?.has(waiter.queue) ?? true) this.#wake(waiters, waiter)
    }
  }

  #wake({ resolvers }: TopicWaiters, waiter: Waiter): void {
    resolvers.get(waiter)!()
    resolvers.delete(waiter)
    this.#waiting.remove(waiter.group)
  }
}
