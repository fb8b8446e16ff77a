/**
 * The queue `%RETRY%GROUP` as one member sees it. It is not stored: a pull leases the retry tasks
 * that are due, and numbers them from the offset that the client asks for. A commit acknowledges the
 * leases below it. So a retried message stays a task of its own topic, with its attempts and
 * history, and ends as an ordinary dead letter.
 */
import { messageOf, type Task } from '@settee/kit/internal'
import { selects } from '../../core/selection.ts'
import type { Subscription } from '../../core/subscription.ts'
import { mqMessages } from '../../message-catalog.ts'
import { ack, release, type Outcome } from '../../protocol/engine.ts'
import type { Envelope } from '../../protocol/message.ts'
import type { Broker } from '../../server/broker.ts'
import { describeMismatch } from '../../server/dispatcher.ts'
import { isLost } from '../../server/store.ts'
import type { Member, PullFilter } from './member.ts'
import { toPlain, type PulledMessage, type PullRequest, type PullResult } from './pull-result.ts'
import { isRetryTask, leaseTask, settleTask } from './tasks.ts'

interface Lease {
  readonly subscription: Subscription
  readonly offset: number
  readonly token: number
}

/** Below the client's own limits, at which it would stop pulling and lose its leases. */
const maxLeaseCount = 512
/** While a client holds retries, its pull ends after this time, so that it commits in the next. */
const commitEveryMs = 200
/** How often a waiting pull looks for new tasks. No retry delay is shorter. */
const lookEveryMs = 1000
/** A client that has not pulled for this long has given up the queue without saying so. */
const abandonedAfterMs = 15_000

export class RetryQueue {
  readonly #broker: Broker
  readonly #member: Member
  /** By offset in this queue, ascending. */
  readonly #leases = new Map<number, Lease>()
  /** Tasks that a filter of this member does not match. */
  readonly #unwanted = new WeakMap<Task, PullFilter>()
  /** Lower offsets belong to an earlier time at which the client owned the queue. */
  #first = 0
  #next = 0
  #pulledMs = 0
  /** Only the newest pull may lease. */
  #pullNumber = 0
  #wake: (() => void) | undefined

  constructor(broker: Broker, member: Member) {
    this.#broker = broker
    this.#member = member
  }

  /**
   * Returns the offset at which the client starts. It follows the clock, so that a late commit from
   * an earlier connection lies below it.
   */
  restart(): number {
    this.close()
    this.#first = Math.max(this.#next, Math.floor(this.#broker.store.clock.now()) * 1000)
    return (this.#next = this.#first)
  }

  /** Ends the waiting pull. */
  interrupt(): void {
    this.#pullNumber++
    this.#wake?.()
  }

  close(): void {
    this.interrupt()
    this.#settleWhere(() => true, release)
  }

  /** Closes it for good. If the log takes no records, the leases end after their grace period. */
  leave(): void {
    try {
      this.close()
    } catch {
      const subscriptions = new Set(this.#leases.values().map((one) => one.subscription))
      for (const { leases } of subscriptions)
        leases.shorten(this.#broker.store.steadyMs, this.#member.name)
    }
  }

  commit(committed: number): void {
    if (committed <= this.#next) this.#settleWhere((offset) => offset < committed, ack)
  }

  /** Call this every second. */
  review(): void {
    if (this.#broker.store.steadyMs - this.#pulledMs >= abandonedAfterMs)
      this.#settleWhere(() => true, release)
  }

  async pull(request: PullRequest): Promise<PullResult> {
    const { store } = this.#broker
    const { offset, commitOffset } = request
    if (offset < this.#first) return resultOf(this.#next, [])
    if (commitOffset !== undefined) this.commit(commitOffset)
    this.interrupt()
    // The response with these messages was lost.
    this.#settleWhere((one) => one >= offset, release)
    this.#next = offset
    const pullNumber = this.#pullNumber
    const waitMs = this.#leases.size > 0 ? Math.min(request.waitMs, commitEveryMs) : request.waitMs
    for (const deadlineMs = store.steadyMs + waitMs; ;) {
      this.#pulledMs = store.steadyMs
      const messages = await this.#take(request, pullNumber)
      if (messages.length > 0) {
        await store.durable()
        return resultOf(offset + messages.length, messages)
      }
      if (pullNumber !== this.#pullNumber || store.steadyMs >= deadlineMs) break
      await this.#sleep(Math.min(deadlineMs, this.#nextDueMs) - store.steadyMs)
      if (pullNumber !== this.#pullNumber) break
    }
    return resultOf(offset, [])
  }

  get #nextDueMs(): number {
    const { steadyMs } = this.#broker.store
    let dueMs = steadyMs + lookEveryMs
    for (const { joined } of this.#member.readers.values()) {
      const nextDueMs = joined?.subscription.leases.nextDueMs ?? Infinity
      if (nextDueMs > steadyMs) dueMs = Math.min(dueMs, nextDueMs)
    }
    return dueMs
  }

  async #sleep(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#broker.store.clock.after(Math.max(ms, 0), resolve)
    this.#wake = resolve
    await promise
    timer.cancel()
  }

  /** Leases due tasks of one topic. */
  async #take(request: PullRequest, pullNumber: number): Promise<PulledMessage[]> {
    const { store, state } = this.#broker
    const { readers, client, group } = this.#member
    for (const reader of readers.values()) {
      if (reader.joined === undefined) continue
      const { subscription, filter } = reader.joined
      const tasks = this.#listDue(subscription, filter, request)
      if (tasks.length === 0) continue
      client.access.requireSubscription(reader.topic, group)
      await store.durable()
      const offsets = tasks.map(({ offset }) => offset)
      const messages = await store.messagesAt(subscription.topic, offsets)
      if (pullNumber !== this.#pullNumber) return []
      if (reader.joined?.filter !== filter || !state.subscriptions.has(subscription.id)) continue
      const pulled = this.#lease(subscription, filter, tasks, messages)
      if (pulled.length === 0) continue
      // The next pull begins with another topic.
      readers.delete(reader.topic)
      readers.set(reader.topic, reader)
      return pulled
    }
    return []
  }

  #listDue(subscription: Subscription, filter: PullFilter, request: PullRequest): Task[] {
    const maxCount = Math.min(request.maxCount, maxLeaseCount - this.#leases.size)
    const tasks: Task[] = []
    let remainingBytes = Math.min(request.maxBytes, this.#broker.store.limits.maxReceiveBytes)
    const isRollout = this.#broker.pullers.hasOtherFilters(subscription)
    for (const task of subscription.leases.open.values()) {
      if (tasks.length >= maxCount || remainingBytes <= 0) break
      if (!this.#isDue(task) || (isRollout && this.#unwanted.get(task) === filter)) continue
      tasks.push(task)
      remainingBytes -= task.sizeBytes
    }
    return tasks
  }

  #isDue(task: Task): boolean {
    const { phase, dueMs } = task
    const isDue = phase === 'ready' || (phase === 'waiting' && dueMs <= this.#broker.store.steadyMs)
    return isDue && isRetryTask(task)
  }

  #lease(
    subscription: Subscription,
    filter: PullFilter,
    tasks: readonly Task[],
    messages: readonly (Envelope | Error)[],
  ): PulledMessage[] {
    const { store } = this.#broker
    const pulled: PulledMessage[] = []
    let remainingBytes = store.limits.maxReceiveBytes
    for (const [i, task] of tasks.entries()) {
      const { offset, at: storedAt } = task
      const stored = messages[i]!
      if (remainingBytes <= 0) break
      if (subscription.taskAt(offset) !== task || !this.#isDue(task)) continue
      if (stored instanceof Error && !isLost(stored)) {
        if (pulled.length === 0) throw stored
        break
      }
      const message = toPlain(stored)
      if (message instanceof Error || !selects(filter.selection, message)) {
        this.#refuse(subscription, filter, task, message)
        continue
      }
      leaseTask(store, subscription, task, this.#member, { isHeld: true })
      const queueOffset = this.#next++
      this.#leases.set(queueOffset, { subscription, offset, token: task.token })
      const position = { topicId: subscription.topic.id, offset, queueOffset }
      pulled.push({ message, ...position, storedAt, retryCount: task.attempt - 1 })
      remainingBytes -= message.body.length
    }
    return pulled
  }

  /** Leaves a message to a member with another filter, or else makes it a dead letter. */
  #refuse(
    subscription: Subscription,
    filter: PullFilter,
    task: Task,
    message: Envelope | Error,
  ): void {
    const { store, pullers } = this.#broker
    const isDamaged = message instanceof Error
    if (!isDamaged && pullers.demandFor(subscription, task.offset, message) === 'current')
      return void this.#unwanted.set(task, filter)
    const reason = isDamaged
      ? mqMessages.format('mq.unreadable', { error: messageOf(message) })
      : describeMismatch(filter.selection, message)
    settleTask(store, subscription, task, this.#member, { kind: 'dead', afterMs: 0, reason })
  }

  #settleWhere(matches: (offset: number) => boolean, outcome: Outcome): void {
    const { store, state } = this.#broker
    for (const [queueOffset, { subscription, offset, token }] of this.#leases) {
      if (!matches(queueOffset)) continue
      const task = subscription.leases.open.get(offset)
      // The client may have sent it back, or an operator may have moved the group.
      if (task?.token === token && state.subscriptions.has(subscription.id))
        settleTask(store, subscription, task, this.#member, outcome)
      this.#leases.delete(queueOffset)
    }
  }
}

function resultOf(next: number, messages: readonly PulledMessage[]): PullResult {
  return { status: messages.length > 0 ? 'found' : 'nothing', messages, next, first: 0, end: next }
}
