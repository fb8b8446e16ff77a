/**
 * The queue `%RETRY%GROUP`. It holds no copies: a pull gives the retry tasks that are due the next
 * offsets, and a commit acknowledges the tasks below it. So a retried message stays a task of its own
 * topic, with its attempts and history, and ends as an ordinary dead letter.
 *
 * The offsets are stored; see core/retry-places.ts. A lease only makes other members wait, and its
 * end neither repeats a message for the same owner nor voids a commit.
 */
import type { Task } from '@settee/kit/internal'
import type { Broker, RetryPlace, Subscription } from '@settee/mq/internal/broker'
import { ack, release, type Outcome } from '@settee/mq/internal/protocol'
import type { Member, PullFilter } from './member.ts'
import { leaseTask } from './tasks.ts'

export interface Retry {
  readonly subscription: Subscription
  readonly task: Task
  readonly place: RetryPlace | undefined
}

export interface PlacedRetry extends Retry {
  readonly place: RetryPlace
}

/** A client gives up the queue without saying so. An owner repeats its commit every 5 s. */
const abandonedAfterMs = 15_000

/** One member's use of the queue. */
export class RetryReader {
  readonly member: Member
  /** The tokens of its leases, by offset in the retry queue. */
  readonly tokens = new Map<number, number>()
  /** Tasks that a filter of this member does not match. */
  readonly unwanted = new WeakMap<Task, PullFilter>()
  /** When it last showed that it owns the queue, in queue time. */
  activeMs = 0
  lastCommit = -1
  /** Only the newest pull may lease. */
  pullNumber = 0
  wake: (() => void) | undefined

  constructor(member: Member) {
    this.member = member
  }

  holds({ task, place }: PlacedRetry): boolean {
    return task.phase === 'leased' && this.tokens.get(place.queueOffset) === task.token
  }

  /** Ends the waiting pull. */
  interrupt(): void {
    this.pullNumber++
    this.wake?.()
  }
}

export class RetryQueue {
  readonly broker: Broker
  readonly readers = new Map<Member, RetryReader>()
  readonly #group: string
  #cached = { lastId: -1, count: 0, subscriptions: [] as Subscription[] }

  constructor(broker: Broker, group: string) {
    this.broker = broker
    this.#group = group
  }

  get subscriptions(): readonly Subscription[] {
    const { lastId, subscriptions: all } = this.broker.state
    if (this.#cached.lastId !== lastId || this.#cached.count !== all.size) {
      const subscriptions = [...all.values()].filter(({ group }) => group === this.#group)
      this.#cached = { lastId, count: all.size, subscriptions }
    }
    return this.#cached.subscriptions
  }

  /** The offset of the first unfinished retry, or else the end. */
  get start(): number {
    return this.listPlaced().reduce((min, { place }) => Math.min(min, place.queueOffset), this.end)
  }

  get end(): number {
    return this.subscriptions.reduce((max, { retries }) => Math.max(max, retries.end), 0)
  }

  listPlaced(): PlacedRetry[] {
    return this.subscriptions.flatMap((subscription) =>
      Array.from(subscription.retries.places.values(), (place) => {
        return { subscription, task: subscription.taskAt(place.offset)!, place }
      }),
    )
  }

  /** Call this for each request. A pull consumer that only looks at the queue must not block it. */
  open(member: Member): RetryReader {
    const reader = this.readers.get(member) ?? new RetryReader(member)
    this.readers.set(member, reader)
    if (member.hasRetryQueue) reader.activeMs = this.broker.store.steadyMs
    return reader
  }

  holderOf(retry: PlacedRetry): RetryReader | undefined {
    return this.readers.values().find((reader) => reader.holds(retry))
  }

  /** Returns where a new owner starts. The previous one would drop what its waiting pull gets. */
  handOver(member: Member): number {
    for (const reader of this.readers.values()) reader.interrupt()
    return (this.open(member).lastCommit = this.start)
  }

  /** Returns the reason if the commit does not count. */
  commit(member: Member, offset: number, isOneWay = true): string | undefined {
    const reader = this.open(member)
    if (offset < 0 || offset > this.end) return 'the offset lies outside the retry queue'
    // A consumer's offset lags behind the start while it sends retries back.
    const isScript = !member.hasRetryQueue && (!isOneWay || member.announcement !== undefined)
    const isReset = reader.lastCommit < 0 ? isScript : offset < reader.lastCommit
    if (isReset && offset < this.start)
      return 'finished retries cannot be delivered again; reset the offset of their own topic'
    reader.lastCommit = offset
    let problem: string | undefined
    for (const retry of this.listPlaced()) {
      const { subscription, task, place } = retry
      if (place.queueOffset >= offset) continue
      const isReceiver = task.consumer === member.name
      if (place.isReserved && !isReceiver && !reader.holds(retry)) continue
      if (reader.holds(retry) || member.mayConsume(subscription.topic.name))
        this.#settle(retry, ack)
      else problem = 'it covers retries of a topic that the client may not consume'
    }
    for (const one of reader.tokens.keys()) if (one < offset) reader.tokens.delete(one)
    return problem
  }

  /** A delivery that replaces another does not count as an attempt. */
  lease(reader: RetryReader, retry: PlacedRetry): void {
    const { subscription, task, place } = retry
    reader.activeMs = this.broker.store.steadyMs
    if (reader.holds(retry)) return
    if (task.phase === 'leased') this.#settle(retry, release)
    leaseTask(this.broker.store, subscription, task, reader.member, place)
    reader.tokens.set(place.queueOffset, task.token)
  }

  /**
   * Protects a retry from the commits of a member that does not get it. Returns false if the member
   * must wait before it.
   */
  pass({ member }: RetryReader, retry: PlacedRetry): boolean {
    const { store } = this.broker
    const { subscription, task, place } = retry
    if (member.client.id !== '' && task.consumer !== member.name) {
      const noLease = { id: subscription.id, offsets: [], consumer: '', dueMs: 0, graceMs: 0 }
      if (!place.isReserved)
        store.append('leased', { ...noLease, places: [{ ...place, isReserved: true }] })
      return true
    }
    // Its name does not tell it from the receiver, so the retry loses its place.
    if ((this.holderOf(retry)?.member ?? member) !== member) return false
    if (task.phase === 'leased') this.#settle(retry, release)
    leaseTask(store, subscription, task, member)
    this.#settle(retry, release)
    return true
  }

  /** If the log takes no records, the leases end after their grace period. */
  leave(member: Member): void {
    const reader = this.readers.get(member)
    if (reader === undefined) return
    this.readers.delete(member)
    reader.interrupt()
    try {
      this.#release(reader)
    } catch {
      for (const { leases } of this.subscriptions)
        leases.shorten(this.broker.store.steadyMs, member.name)
    }
  }

  /** Call this every second. */
  review(): void {
    for (const reader of this.readers.values())
      if (this.broker.store.steadyMs - reader.activeMs >= abandonedAfterMs) this.#release(reader)
  }

  #release(reader: RetryReader): void {
    if (reader.tokens.size === 0) return
    for (const retry of this.listPlaced()) if (reader.holds(retry)) this.#settle(retry, release)
    reader.tokens.clear()
  }

  #settle({ subscription: { id }, task: { offset } }: Retry, outcome: Outcome): void {
    this.broker.store.append('settled', { id, offset, ...outcome })
  }
}
