/**
 * Matches messages with waiting receives.
 *
 *     topic ─ admit ─► tasks of the group ─ lease ─► flush ─► read the bodies ─► respond
 *
 * A consumer gets a message only after its lease is on disk, so attempts are counted correctly
 * across crashes, and a receipt survives a restart.
 */
import { messageOf, type Logger, type Task, type Timer, type Work } from '@settee/kit/internal'
import { findPause } from '../core/operator-options.ts'
import { selectionOf, selects, type Selection } from '../core/selection.ts'
import { isNoticeReceipt, type Subscription } from '../core/subscription.ts'
import { isLossReason } from '../core/suspects.ts'
import { mqMessages } from '../message-catalog.ts'
import { cutReason, isUnknownBodyReason, overdueReason, release } from '../protocol/engine.ts'
import type { Delivery, Outcome, ReceiveRequest } from '../protocol/engine.ts'
import type { Envelope } from '../protocol/message.ts'
import { AttemptNotes } from './attempt-notes.ts'
import { FailureNotices } from './failure-notices.ts'
import { admitMatches } from './filtered-admission.ts'
import { Isolator } from './isolator.ts'
import { isLost, type Store } from './store.ts'
import { TagRollouts } from './tag-rollouts.ts'
import type { RetentionManager } from './retention-manager.ts'
import { UnknownBodies, unknownBodyPauseMs } from './unknown-bodies.ts'
import { countWaiting, type LiveCount } from './live-count.ts'

/** The consumer that makes a receive. */
export interface Receiver {
  /**
   * A name that is unique among running consumers. It is shown to operators and passed to `leave`.
   */
  readonly consumer: string
  /**
   * Leases are shortened to this many ms after `leave` or a restart of the queue; 0 leaves them
   * unchanged.
   */
  readonly graceMs: number
}

interface Receive extends PromiseWithResolvers<readonly Delivery[]> {
  readonly request: ReceiveRequest
  readonly receiver: Receiver
  readonly signal: AbortSignal
  readonly giveUp: () => void
  timer: Timer | undefined
}

/**
 * The maximum number of page scans for one receive before the dispatcher yields to other work. The
 * limit is needed because a tag filter may skip millions of messages.
 */
const maxScansPerDispatch = 32
/** The delay before a message is retried after a disk read error, in ms. */
const unreadablePauseMs = 10_000
/** A consumer counts as running for this long after a receive, unless it has disconnected. */
const betweenReceivesMs = 30_000

export class Dispatcher {
  readonly rollouts: TagRollouts
  readonly notices: FailureNotices
  readonly notes = new AttemptNotes()
  readonly unknownBodies = new UnknownBodies()
  /** The consumers that pull by offset; see pullers.ts. No set is empty. */
  readonly pullers = new WeakMap<Subscription, Set<{ readonly name: string }>>()
  readonly #isolator: Isolator
  readonly #store: Store
  readonly #retention: RetentionManager
  /** Schedules a call of {@link dispatch}. */
  readonly #wake: (subscription: Subscription) => void
  readonly #receives = new Map<Subscription, Set<Receive>>()
  /** Subscriptions that wait until fewer bodies are being read. */
  readonly #throttledSubscriptions = new Set<Subscription>()
  /** When each consumer last got a response, in queue time, oldest first. */
  readonly #lastResponseTimes = new WeakMap<Subscription, Map<string, number>>()
  /** Leases whose handlers have timed out, and since when, in queue time. */
  readonly #overdue = new WeakMap<Task, { readonly token: number; readonly sinceMs: number }>()
  /** The leases of each response that waits for a flush or a read. */
  readonly #unsentLeases = new Set<readonly { readonly receipt: string }[]>()
  readonly #waiting: LiveCount
  #readingBytes = 0

  constructor(
    store: Store,
    retention: RetentionManager,
    log: Logger,
    wake: (subscription: Subscription) => void,
  ) {
    this.#store = store
    this.#retention = retention
    this.#wake = wake
    this.#waiting = countWaiting(store, 'receives')
    this.#isolator = new Isolator(store)
    this.rollouts = new TagRollouts(store, log, (one) => this.runningOf(one))
    this.notices = new FailureNotices(store, log, (one) => this.runningOf(one))
  }

  /** Call this after the store has opened. */
  start(): void {
    this.#isolator.start()
    this.rollouts.start()
    for (const one of this.#store.state.subscriptions.values()) this.unknownBodies.restore(one)
  }

  /** Call this every second. */
  review(): void {
    this.rollouts.review()
    this.unknownBodies.review((one) => this.runningOf(one))
  }

  /** Cleans up after a subscription was removed. */
  forget(subscription: Subscription): void {
    this.dismiss((one) => one === subscription)
    this.#isolator.forget(subscription)
    this.rollouts.forget(subscription)
    this.unknownBodies.forget(subscription)
  }

  overdueSince(task: Task): number | undefined {
    const overdue = this.#overdue.get(task)
    return overdue?.token === task.token ? overdue.sinceMs : undefined
  }

  /** The consumers that are waiting for or holding messages of `subscription`. */
  consumersOf(subscription: Subscription): Set<string> {
    const waitingReceives = this.#receives.get(subscription) ?? []
    const consumers = new Set(Array.from(waitingReceives, ({ receiver }) => receiver.consumer))
    for (const { consumer } of subscription.leases.leased) consumers.add(consumer)
    for (const { name } of this.pullers.get(subscription) ?? []) consumers.add(name)
    return consumers
  }

  /** Like {@link consumersOf}, but includes consumers that are between two receives. */
  runningOf(subscription: Subscription): Set<string> {
    return new Set([
      ...this.consumersOf(subscription),
      ...this.#responseTimesOf(subscription).keys(),
    ])
  }

  leave(consumer: string): void {
    this.dismiss((_subscription, one) => one === consumer)
    for (const one of this.#store.state.subscriptions.values())
      this.#lastResponseTimes.get(one)?.delete(consumer)
    this.#isolator.leave(consumer)
    this.rollouts.review()
    for (const one of this.#store.state.subscriptions.values())
      if (this.rollouts.isNarrowing(one)) this.#wake(one)
  }

  receive(
    subscription: Subscription,
    request: ReceiveRequest,
    receiver: Receiver,
    signal: AbortSignal,
  ): Promise<readonly Delivery[]> {
    if (signal.aborted) return Promise.resolve([])
    this.#waiting.add(subscription.group)
    const { promise, resolve, reject } = Promise.withResolvers<readonly Delivery[]>()
    const giveUp = (): void => {
      this.#remove(subscription, receive)
      resolve([])
    }
    const receive = {
      promise,
      resolve,
      reject,
      request,
      receiver,
      signal,
      giveUp,
      timer: undefined,
    }
    this.#receives.set(subscription, (this.#receives.get(subscription) ?? new Set()).add(receive))
    this.#wake(subscription)
    return promise
  }

  /** Ends waiting receives without messages. */
  dismiss(matches: (subscription: Subscription, consumer: string) => boolean): void {
    for (const [subscription, receives] of this.#receives) {
      for (const { receiver, giveUp } of receives) {
        if (matches(subscription, receiver.consumer)) giveUp()
      }
    }
  }

  /** Expires leases and serves waiting receives. Throws if the log rejects records. */
  dispatch(subscription: Subscription): void {
    const store = this.#store
    const { id } = subscription
    // A lease would use up an attempt, although no consumer can get its message.
    if (store.findStall?.() !== undefined || store.isHeld()) return
    this.#expireLeases(subscription)
    this.notices.expire(subscription)
    if (findPause(store.state, subscription.topic.name, subscription.group) !== undefined) return
    // Advance the cursor without waiting for a receive. A pending tag removal is stored only when
    // the cursor reaches it, and would be lost in a restart before then.
    for (
      let scans = 0;
      scans < maxScansPerDispatch && this.rollouts.isNarrowing(subscription);
      scans++
    ) {
      if (!this.#admit(subscription, subscription.topic.pageLength)) break
    }
    for (const receive of this.#receives.get(subscription) ?? []) {
      if (receive.signal.aborted) continue
      if (this.#readingBytes >= store.limits.maxReadingBytes) {
        return void this.#throttledSubscriptions.add(subscription)
      }
      const hasNotices = subscription.notices.size > 0
      if (hasNotices && this.#serveNotices(subscription, receive)) continue
      const tasks = this.#chooseTasks(subscription, receive)
      if (tasks.length === 0) {
        if (this.#isolator.isActive || this.rollouts.has(subscription)) continue
        if (hasNotices || this.unknownBodies.has(subscription)) continue
        return
      }
      const { consumer, graceMs } = receive.receiver
      const offsets = tasks.map(({ offset }) => offset)
      const dueMs = store.steadyMs + receive.request.leaseMs
      store.append('leased', { id, offsets, consumer, dueMs, graceMs })
      this.#remove(subscription, receive)
      this.#deliver(subscription, tasks, receive).then(receive.resolve, receive.reject)
    }
  }

  /**
   * Adds timeout timers and abort listeners to waiting receives. This runs after the dispatch, so
   * receives that are served immediately avoid the cost.
   */
  watchUnserved(subscription: Subscription): void {
    for (const receive of this.#receives.get(subscription) ?? []) {
      if (receive.timer !== undefined) continue
      receive.timer = this.#store.clock.after(receive.request.waitMs, receive.giveUp)
      receive.signal.addEventListener('abort', receive.giveUp)
      if (receive.signal.aborted) receive.giveUp()
    }
  }

  /** @throws SETTEE_MQ_LEASE_LOST. */
  settle(subscription: Subscription, receipt: string, outcome: Outcome, mayLinger = false): void {
    const { id } = subscription
    const { kind, afterMs, reason } = outcome
    const task = subscription.holderOf(receipt, kind === 'ack')
    if (task === undefined) return
    if (isNoticeReceipt(receipt)) {
      this.notices.settle(subscription, task, { ...outcome, reason: cutReason(reason) })
      return this.#wake(subscription)
    }
    const { offset, token } = task
    const isUnknownBody = kind === 'release' && isUnknownBodyReason(reason)
    if (reason === overdueReason && this.overdueSince(task) === undefined)
      this.#overdue.set(task, { token, sinceMs: this.#store.steadyMs })
    const isAttemptExempt =
      kind === 'retry' && isLossReason(reason) && this.#isolator.spares(subscription, task)
    // Copy the string through a buffer, because a slice would keep the whole original string in
    // memory.
    const truncatedReason = reason && Buffer.from(cutReason(reason)).toString()
    const settled = {
      id,
      offset,
      kind: isAttemptExempt ? 'release' : kind,
      afterMs: isUnknownBody ? unknownBodyPauseMs : afterMs,
      reason: truncatedReason,
    }
    this.#store.append('settled', settled, mayLinger)
    if (isUnknownBody) this.unknownBodies.add(subscription, offset, task.consumer)
    if (kind === 'ack') this.notes.remove(subscription, offset)
    this.#wake(subscription)
    if (!this.#isolator.isActive) return
    for (const other of this.#isolator.waitingSubscriptions) this.#wake(other)
  }

  #expireLeases(subscription: Subscription): void {
    const store = this.#store
    const { id, leases } = subscription
    let unsent: Set<string> | undefined
    for (let task; (task = leases.takeExpired(store.steadyMs));) {
      const { offset } = task
      unsent ??= new Set([...this.#unsentLeases].flat().map(({ receipt }) => receipt))
      // The consumer of a retry queue may still commit the message.
      if (unsent.has(subscription.receiptOf(task)) || subscription.retries.places.has(offset))
        store.append('settled', { ...release, id, offset })
      else if (this.#isolator.isLost(task) && this.#isolator.spares(subscription, task)) {
        const reason = mqMessages.format('mq.consumerLostWithOthers')
        store.append('settled', { ...release, id, offset, reason })
      } else store.append('expired', { id, offset })
    }
  }

  #responseTimesOf(subscription: Subscription): Map<string, number> {
    const responseTimes = this.#lastResponseTimes.get(subscription) ?? new Map<string, number>()
    this.#lastResponseTimes.set(subscription, responseTimes)
    for (const [consumer, atMs] of responseTimes) {
      if (atMs + betweenReceivesMs > this.#store.steadyMs) break
      responseTimes.delete(consumer)
    }
    return responseTimes
  }

  #remove(subscription: Subscription, receive: Receive): void {
    const responseTimes = this.#responseTimesOf(subscription)
    responseTimes.delete(receive.receiver.consumer)
    responseTimes.set(receive.receiver.consumer, this.#store.steadyMs)
    const receives = this.#receives.get(subscription)!
    receives.delete(receive)
    if (receives.size === 0) this.#receives.delete(subscription)
    this.#waiting.remove(subscription.group)
    if (receive.timer === undefined) return
    receive.timer.cancel()
    receive.signal.removeEventListener('abort', receive.giveUp)
  }

  /** Chooses the tasks for a receive. A suspect is delivered alone, and before ordinary tasks. */
  #chooseTasks(subscription: Subscription, { request, receiver: { consumer } }: Receive): Task[] {
    const tasks = this.unknownBodies.has(subscription)
      ? this.#collectInTurns(subscription, consumer, request.maxCount)
      : this.#collectReadyTasks(subscription, consumer, request.maxCount)
    if (!this.#isolator.isActive) return tasks
    const isWanted = (task: Task) => !this.rollouts.isForOthers(subscription, consumer, task)
    const isolatedTasks = this.#isolator.takeFor(subscription, consumer, isWanted)
    if (isolatedTasks === undefined) return tasks
    for (const task of tasks) subscription.leases.putBack(task)
    return isolatedTasks
  }

  /** Returns either ready tasks, or tasks that other consumers' schemas have rejected. */
  #collectInTurns(subscription: Subscription, consumer: string, maxCount: number): Task[] {
    const collectReady = () => this.#collectReadyTasks(subscription, consumer, maxCount)
    const collectRejected = () => {
      const isWanted = (task: Task) => !this.rollouts.isForOthers(subscription, consumer, task)
      const offered = this.unknownBodies.offer(subscription, consumer, isWanted).take(maxCount)
      let remainingBytes = this.#store.limits.maxReceiveBytes
      return [...offered].filter(
        ({ sizeBytes }, i) => (remainingBytes -= sizeBytes) >= 0 || i === 0,
      )
    }
    const [first, second] = this.unknownBodies.takeTurn(subscription, consumer)
      ? [collectRejected, collectReady]
      : [collectReady, collectRejected]
    const tasks = first()
    return tasks.length > 0 ? tasks : second()
  }

  #collectReadyTasks(subscription: Subscription, consumer: string, maxCount: number): Task[] {
    const { leases } = subscription
    const isRollout = this.rollouts.has(subscription)
    if (isRollout) this.rollouts.restore(subscription, consumer, maxCount)
    const tasks = new Set<Task>()
    let remainingBytes = this.#store.limits.maxReceiveBytes
    for (let scans = 0; tasks.size < maxCount;) {
      const task = leases.takeReady()
      if (task === undefined) {
        if (scans === maxScansPerDispatch) setImmediate(this.#wake, subscription)
        // Double the scan each time, because all messages of the last scan were blocked by their
        // order keys.
        else if (this.#admit(subscription, (maxCount - tasks.size) * 2 ** scans++)) continue
        break
      }
      if (this.#isolator.setAside(subscription, task)) continue
      if (isRollout && this.rollouts.setAside(subscription, consumer, task)) continue
      remainingBytes -= task.sizeBytes
      if (remainingBytes < 0 && tasks.size > 0) {
        leases.putBack(task)
        break
      }
      tasks.add(task)
    }
    return [...tasks]
  }

  /** Advances the cursor and creates tasks. Returns false if that is not possible now. */
  #admit(subscription: Subscription, maxCount: number): boolean {
    const store = this.#store
    const { id, topic, cursor } = subscription
    const end = this.rollouts.endOf(subscription)
    // Pullers move the cursor with their commits.
    if (cursor === end || this.pullers.has(subscription)) return false
    const count = store.taskCapacityFor(subscription, maxCount)
    if (count <= 0) return false
    const page = topic.pageFrom(cursor)
    if (page === undefined) {
      store.append('admitted', { id, cursor: topic.end, work: [] })
    } else if (subscription.policy.filters !== undefined) {
      this.#retention.run(stalledProblem(subscription), async () => {
        await admitMatches(store, subscription, { page, end }, (work) =>
          this.#read(subscription, work),
        )
        setImmediate(this.#wake, subscription)
      })
    } else if (page.entries !== undefined) {
      const admission = subscription.lookAhead(page, store.state.firstSegment, count, end)
      store.append('admitted', { id, ...admission })
      return true
    } else {
      this.#retention.run(stalledProblem(subscription), async () => {
        // Admit inside the callback, because other readers may evict the page again.
        await store.withPage(page, () => {
          if (store.state.subscriptions.has(id)) this.#admit(subscription, topic.pageLength)
        })
        setImmediate(this.#wake, subscription)
      })
    }
    return false
  }

  async #deliver(
    subscription: Subscription,
    tasks: readonly Task[],
    { signal, request }: Receive,
  ): Promise<Delivery[]> {
    const leasedTasks = tasks.map((task) => ({ ...task, receipt: subscription.receiptOf(task) }))
    let messages: (Envelope | Error)[]
    this.#unsentLeases.add(leasedTasks)
    try {
      messages = await this.#read(subscription, tasks)
    } finally {
      this.#unsentLeases.delete(leasedTasks)
    }
    if (!this.#store.state.subscriptions.has(subscription.id)) return []
    const selection = selectionOf(request)
    const { maxAttempts } = subscription.policy
    const deliveries: Delivery[] = []
    for (const [i, { offset, at, attempt, token, receipt }] of leasedTasks.entries()) {
      const message = messages[i]!
      // The lease expired while the body was being read.
      if (subscription.leases.open.get(offset)?.token !== token) continue
      if (signal.aborted) this.settle(subscription, receipt, release)
      else if (message instanceof Error) this.#settleUnreadable(subscription, receipt, message)
      else if (!selects(selection, message, subscription.isByValue))
        this.#reassign(subscription, tasks[i]!, message, selection)
      else deliveries.push({ message, offset, storedAt: at, attempt, receipt, maxAttempts })
    }
    return deliveries
  }

  /** Returns whether the receive gets dead letters for its `onFailure`. */
  #serveNotices(subscription: Subscription, receive: Receive): boolean {
    const { request, receiver, signal } = receive
    if (request.own?.hasOnFailure !== true) return false
    const read = (deadLetters: readonly Task[]) => this.#read(subscription, deadLetters)
    const deliveries = this.notices.deliver(subscription, request, receiver, signal, read)
    if (deliveries === undefined) return false
    this.#remove(subscription, receive)
    deliveries.then(receive.resolve, receive.reject)
    return true
  }

  /**
   * Releases a message that this consumer did not ask for, or makes it a dead letter if no
   * consumer wants it.
   */
  #reassign(subscription: Subscription, task: Task, message: Envelope, selection: Selection): void {
    const isWanted = this.rollouts.reassign(subscription, task, message)
    const reason = describeMismatch(selection, message)
    const outcome: Outcome = isWanted ? release : { kind: 'dead', afterMs: 0, reason }
    this.settle(subscription, subscription.receiptOf(task), outcome)
  }

  /**
   * Handles an unreadable message. A damaged message becomes a dead letter, so it is never skipped
   * silently. After a temporary disk error, the message keeps its attempt count and its position in
   * the delivery order.
   */
  #settleUnreadable(subscription: Subscription, receipt: string, error: Error): void {
    const isDamaged = isLost(error)
    if (!isDamaged)
      this.#retention.report(`messages of ${subscription.topic.name} cannot be read`, error)
    this.settle(subscription, receipt, {
      kind: isDamaged ? 'dead' : 'release',
      afterMs: unreadablePauseMs,
      reason: mqMessages.format('mq.unreadable', { error: messageOf(error) }),
    })
  }

  async #read({ topic }: Subscription, tasks: readonly Work[]): ReturnType<Store['messagesAt']> {
    const sizeBytes = tasks.reduce((sum, task) => sum + task.sizeBytes, 0)
    const offsets = tasks.map(({ offset }) => offset)
    this.#readingBytes += sizeBytes
    try {
      await this.#store.durable()
      return await this.#store.messagesAt(topic, offsets)
    } finally {
      this.#readingBytes -= sizeBytes
      for (const subscription of this.#throttledSubscriptions) this.#wake(subscription)
      this.#throttledSubscriptions.clear()
    }
  }
}

/** The reason of a dead letter that no consumer's filter matches. */
export function describeMismatch({ filters }: Selection, { tag }: Envelope): string {
  if (filters !== undefined) return mqMessages.format('mq.filterNotMatched')
  return tag === ''
    ? mqMessages.format('mq.untaggedNotConsumed')
    : mqMessages.format('mq.tagNotConsumed', { tag })
}

/**
 * The problem key for a group whose next page cannot be read. The text is part of an incident id.
 */
export function stalledProblem({ topic, group }: Subscription): string {
  return `${group} cannot go on in ${topic.name}`
}
