/**
 * One pull of a retry queue. It gets the unfinished retries from its offset on, and then those that
 * have become due.
 */
import { messageOf, type Task } from '@settee/kit/internal'
import { describeMismatch, isLost, isPullerName, selects } from '@settee/mq/internal/broker'
import type { Broker, Subscription } from '@settee/mq/internal/broker'
import { mqMessages, type Envelope } from '@settee/mq/internal/protocol'
import type { Member, PullFilter } from './member.ts'
import { toPlain, type PulledMessage, type PullRequest, type PullResult } from './pull-result.ts'
import type { Retry, RetryQueue, RetryReader } from './retry-queue.ts'
import { isRetryTask, settleTask } from './tasks.ts'

/** While a client holds retries, its pull ends after this time, so that it commits in the next. */
const commitEveryMs = 200
/** How often a waiting pull looks for new tasks. No retry delay is shorter. */
const lookEveryMs = 1000

export class RetryPull {
  readonly #broker: Broker
  readonly #queue: RetryQueue
  readonly #reader: RetryReader
  readonly #request: PullRequest
  readonly #pullNumber: number
  readonly #messages: PulledMessage[] = []
  /** The tasks that it has left out since it last waited. */
  readonly #omitted = new Set<Task>()
  #next: number
  #remainingBytes: number

  constructor(queue: RetryQueue, member: Member, request: PullRequest) {
    this.#broker = queue.broker
    this.#queue = queue
    this.#reader = queue.open(member)
    this.#reader.interrupt()
    this.#pullNumber = this.#reader.pullNumber
    this.#request = request
    this.#next = request.offset
    this.#remainingBytes = Math.min(request.maxBytes, queue.broker.store.limits.maxReceiveBytes)
  }

  async run(): Promise<PullResult> {
    const { store } = this.#broker
    const { commitOffset, waitMs } = this.#request
    const { member, tokens } = this.#reader
    if (commitOffset !== undefined && !this.#isOutside) this.#queue.commit(member, commitOffset)
    const deadlineMs = store.steadyMs + Math.min(waitMs, tokens.size > 0 ? commitEveryMs : Infinity)
    while (this.#isCurrent) {
      if (this.#isOutside) return this.#finish('moved', this.#queue.start)
      const hasMore = await this.#take()
      if (this.#messages.length > 0) return this.#finish('found', this.#next)
      if (hasMore) continue
      if (store.steadyMs >= deadlineMs || !this.#isCurrent) break
      await this.#sleep(deadlineMs)
      this.#omitted.clear()
    }
    return this.#finish('nothing', this.#next)
  }

  get #isCurrent(): boolean {
    return this.#pullNumber === this.#reader.pullNumber
  }

  get #isOutside(): boolean {
    return this.#next < 0 || this.#next > this.#queue.end
  }

  async #finish(status: PullResult['status'], next: number): Promise<PullResult> {
    const { end } = this.#queue
    await this.#broker.store.durable()
    return { status, messages: this.#messages, next, first: 0, end }
  }

  async #sleep(deadlineMs: number): Promise<void> {
    const { steadyMs, clock } = this.#broker.store
    let dueMs = Math.min(deadlineMs, steadyMs + lookEveryMs)
    for (const { leases } of this.#queue.subscriptions)
      if (leases.nextDueMs > steadyMs) dueMs = Math.min(dueMs, leases.nextDueMs)
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = clock.after(Math.max(dueMs - steadyMs, 0), resolve)
    this.#reader.wake = resolve
    await promise
    timer.cancel()
  }

  /** Returns whether another call may get further at once. */
  async #take(): Promise<boolean> {
    const { end } = this.#queue
    const retries = this.#listNext()
    if (retries.length === 0) {
      this.#next = end
      return false
    }
    const messages = await this.#read(retries)
    // Another pull has placed retries meanwhile, which come before any new one.
    if (!this.#isCurrent || this.#queue.end !== end) return true
    for (const retry of retries) {
      const { subscription, task } = retry
      if (subscription.leases.open.get(task.offset) !== task) return true
      if (!this.#broker.state.subscriptions.has(subscription.id)) return true
      if (retry.place !== subscription.retries.places.get(task.offset)) return true
      if (this.#remainingBytes <= 0 || !this.#handle(retry, messages.get(task)!)) return false
    }
    return true
  }

  #listNext(): Retry[] {
    const { member, unwanted } = this.#reader
    const placed = this.#queue.listPlaced().filter(({ place }) => place.queueOffset >= this.#next)
    const due: Retry[] = []
    for (const subscription of this.#queue.subscriptions) {
      const filter = subscription.leases.open.size > 0 ? this.#filterOf(subscription) : undefined
      if (filter === undefined) continue
      const isRollout = this.#broker.pullers.hasOtherFilters(subscription)
      member.client.access.requireSubscription(subscription.topic.name, member.group)
      for (const task of subscription.leases.open.values()) {
        if (!this.#isDue(subscription, task) || this.#omitted.has(task)) continue
        const refuser = unwanted.get(task)
        if (refuser === this.#request.filter || (isRollout && refuser === filter)) continue
        due.push({ subscription, task, place: subscription.retries.places.get(task.offset) })
      }
    }
    placed.sort((one, other) => one.place.queueOffset - other.place.queueOffset)
    due.sort((one, other) => one.task.dueMs - other.task.dueMs)
    let remainingBytes = this.#remainingBytes
    return [...placed, ...due]
      .slice(0, this.#request.maxCount)
      .filter(({ task }, i) => (remainingBytes -= task.sizeBytes) >= 0 || i === 0)
  }

  /**
   * Returns undefined if the member gets no retries of the topic. A pull consumer may read the retry
   * queue alone.
   */
  #filterOf(subscription: Subscription): PullFilter | undefined {
    const { member } = this.#reader
    const { topic, policy } = subscription
    const joined = member.readers.get(topic.name)?.joined
    if (joined?.subscription === subscription) return joined.filter
    if (member.announcement?.isPush || policy.target !== '') return undefined
    const isFree = this.#broker.consumersOf(subscription).values().every(isPullerName)
    return isFree && member.mayConsume(topic.name) ? this.#request.filter : undefined
  }

  /** Whether a task needs a new place: it has none, or its receiver has left it behind this pull. */
  #isDue({ retries }: Subscription, task: Task): boolean {
    const { phase, dueMs, consumer } = task
    const isDue = phase === 'ready' || (phase === 'waiting' && dueMs <= this.#broker.store.steadyMs)
    if (!isDue || !isRetryTask(task)) return false
    const place = retries.places.get(task.offset)
    if (place === undefined) return true
    return (
      place.isReserved && place.queueOffset < this.#next && consumer !== this.#reader.member.name
    )
  }

  async #read(retries: readonly Retry[]): Promise<Map<Task, Envelope | Error>> {
    const { store } = this.#broker
    const messages = new Map<Task, Envelope | Error>()
    await store.durable()
    for (const [{ topic }, some] of Map.groupBy(retries, ({ subscription }) => subscription)) {
      const offsets = some.map(({ task }) => task.offset)
      for (const [i, message] of (await store.messagesAt(topic, offsets)).entries())
        messages.set(some[i]!.task, message)
    }
    return messages
  }

  /** Returns false if the pull must stop before this retry. */
  #handle({ subscription, task, place: existing }: Retry, stored: Envelope | Error): boolean {
    const { offset, at: storedAt } = task
    const isAhead = existing !== undefined && existing.queueOffset >= this.#next
    if (!isAhead && !this.#isDue(subscription, task)) return true
    if (stored instanceof Error && !isLost(stored)) {
      if (this.#messages.length === 0) throw stored
      return false
    }
    const place = isAhead ? existing : { offset, queueOffset: this.#queue.end, isReserved: false }
    const retry = { subscription, task, place }
    const message = this.#select(retry, toPlain(stored))
    if (message === undefined) {
      this.#omitted.add(task)
      if (!isAhead || task.phase === 'dead') return true
      if (!this.#queue.pass(this.#reader, retry)) return false
    } else {
      if ((this.#queue.holderOf(retry) ?? this.#reader) !== this.#reader) return false
      this.#queue.lease(this.#reader, retry)
      const position = { topicId: subscription.topic.id, offset, queueOffset: place.queueOffset }
      this.#messages.push({ message, ...position, storedAt, retryCount: task.attempt - 1 })
      this.#remainingBytes -= message.body.length
    }
    this.#next = place.queueOffset + 1
    return true
  }

  /** Returns the message if the member wants it. One that nobody can get becomes a dead letter. */
  #select({ subscription, task }: Retry, message: Envelope | Error): Envelope | undefined {
    const { store, pullers } = this.#broker
    const { member, unwanted } = this.#reader
    const filter = this.#filterOf(subscription)
    if (filter === undefined) return undefined
    let reason: string
    if (message instanceof Error)
      reason = mqMessages.format('mq.unreadable', { error: messageOf(message) })
    else {
      const refuser = [this.#request.filter, filter].find((one) => !selects(one.selection, message))
      if (refuser === undefined) return message
      const isWanted = pullers.demandFor(subscription, task.offset, message) === 'current'
      if (isWanted || refuser === this.#request.filter) return void unwanted.set(task, refuser)
      reason = describeMismatch(filter.selection, message)
    }
    settleTask(store, subscription, task, member, { kind: 'dead', afterMs: 0, reason })
    return undefined
  }
}
