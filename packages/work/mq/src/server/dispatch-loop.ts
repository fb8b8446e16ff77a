/**
 * Decides when the dispatcher runs: after a request has changed a subscription, when a lease, a retry
 * or a delayed message is due, and once a second. One timer serves the whole queue.
 */
import type { Logger, Timer } from '@settee/kit/internal'
import type { Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { Dispatcher } from './dispatcher.ts'
import type { RetentionManager } from './retention-manager.ts'
import type { Store } from './store.ts'

/** The interval of the periodic check of all subscriptions, whether or not they were woken. */
export const tickMs = 1000
/** The maximum time by which a crash can extend a lease or a retry delay. */
const maxUnrecordedMs = 10_000
const maxDuePerDispatch = 2000
const deliveryProblemKey = 'nothing is delivered'

export class DispatchLoop {
  readonly dispatcher: Dispatcher
  isRunning = false
  /** Called when a topic has a new message, or is about to get one. */
  onPublish: ((topic: Topic) => void) | undefined
  /** The subscriptions that a new message wakes. The others are checked every second. */
  listAwake = (topic: Topic): Iterable<Subscription> => topic.subscriptions.values()
  readonly #store: Store
  readonly #retention: RetentionManager
  readonly #onTick: () => void
  readonly #wokenSubscriptions = new Set<Subscription>()
  readonly #messageWaiters = new Map<Topic, Set<() => void>>()
  #isDispatchScheduled = false
  /** Whether the log has rejected a record since the last tick. */
  #isLogRejecting = false
  #timer: Timer | undefined
  #timerMs = Infinity
  #nextTickMs = 0

  /** @param onTick called every {@link tickMs}, before the dispatch. */
  constructor(store: Store, retention: RetentionManager, log: Logger, onTick: () => void) {
    this.#store = store
    this.#retention = retention
    this.#onTick = onTick
    this.dispatcher = new Dispatcher(store, retention, log, this.wake)
  }

  /** Call this after the store has opened. */
  start(): void {
    this.dispatcher.start()
    this.isRunning = true
    this.#onTimer()
  }

  stop(): void {
    this.isRunning = false
    this.#timer?.cancel()
    for (const waiters of this.#messageWaiters.values()) for (const end of waiters) end()
  }

  /** Resolves when the topic may have a new message, and at the latest after `waitMs`. */
  waitForMessage(topic: Topic, waitMs: number): Promise<void> {
    if (!this.isRunning) return Promise.resolve()
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiters = this.#messageWaiters.get(topic) ?? new Set()
    const end = (): void => {
      timer.cancel()
      waiters.delete(end)
      if (waiters.size === 0) this.#messageWaiters.delete(topic)
      resolve()
    }
    const timer = this.#store.clock.after(waitMs, end)
    this.#messageWaiters.set(topic, waiters.add(end))
    return promise
  }

  /** Schedules a dispatch for the subscriptions of a topic. */
  wakeTopic(topic: Topic): void {
    this.onPublish?.(topic)
    const waiters = this.#messageWaiters.get(topic)
    if (waiters !== undefined) for (const end of waiters) end()
    for (const subscription of this.listAwake(topic)) this.#wokenSubscriptions.add(subscription)
    this.#scheduleDispatch()
  }

  /** Schedules a dispatch for one subscription. */
  readonly wake = (subscription: Subscription): void => {
    this.#wokenSubscriptions.add(subscription)
    this.#scheduleDispatch()
  }

  /**
   * Dispatches in a microtask: after all requests that arrived together, and before their flush.
   */
  #scheduleDispatch(): void {
    if (this.#isDispatchScheduled) return
    this.#isDispatchScheduled = true
    void Promise.resolve().then(this.#dispatchWoken)
  }

  readonly #dispatchWoken = (): void => {
    this.#isDispatchScheduled = false
    if (!this.isRunning) return
    const store = this.#store
    const { state } = store
    for (const subscription of this.#wokenSubscriptions) {
      if (!state.subscriptions.has(subscription.id)) continue
      this.#attempt(() => this.dispatcher.dispatch(subscription))
      this.dispatcher.watchUnserved(subscription)
      this.arm(subscription.leases.nextDueMs)
    }
    this.#wokenSubscriptions.clear()
    this.#attempt(() => store.writeFullPages())
    this.arm(store.steadyMs + state.delayed.nextDueAt - store.clock.now())
  }

  /**
   * Runs background work that appends records. It has no caller to throw to, so a failure becomes
   * an incident.
   */
  #attempt(work: () => void): void {
    if (this.#isLogRejecting) return
    try {
      work()
    } catch (error) {
      this.#isLogRejecting = true
      this.#retention.report(deliveryProblemKey, error)
    }
  }

  /** Makes the timer fire no later than `latestMs`, in queue time. */
  arm(latestMs: number): void {
    const store = this.#store
    const isPaused = this.#isLogRejecting || store.findStall?.() !== undefined || store.isHeld()
    const dueMs = Math.min(isPaused ? Infinity : Math.ceil(latestMs), this.#nextTickMs)
    if (dueMs >= this.#timerMs || !this.isRunning) return
    this.#timer?.cancel()
    this.#timerMs = dueMs
    this.#timer = this.#store.clock.after(Math.max(dueMs - this.#store.steadyMs, 0), this.#onTimer)
  }

  readonly #onTimer = (): void => {
    const nowMs = this.#store.steadyMs
    const isTick = nowMs >= this.#nextTickMs
    this.#timerMs = Infinity
    if (isTick) this.#tick(nowMs)
    this.#attempt(() => this.#publishDue())
    for (const subscription of this.#store.state.subscriptions.values()) {
      const { nextDueMs } = subscription.leases
      if (isTick || nextDueMs <= nowMs) this.#wokenSubscriptions.add(subscription)
      else this.arm(nextDueMs)
    }
    this.#dispatchWoken()
  }

  #publishDue(): void {
    const { delayed, topicsById } = this.#store.state
    const rows = delayed.takeDue(this.#store.clock.now(), maxDuePerDispatch)
    for (const row of rows) this.wakeTopic(topicsById.get(delayed.topicIdAt(row))!)
    if (rows.length > 0) this.#store.append('due', { rows })
  }

  #tick(nowMs: number): void {
    const { state } = this.#store
    const retention = this.#retention
    this.#nextTickMs = nowMs + tickMs
    if (this.#isLogRejecting) state.reindex()
    else retention.forget(deliveryProblemKey)
    this.#isLogRejecting = false
    const hasOpenTasks = state.subscriptions.values().some(({ leases }) => leases.open.size > 0)
    if ((hasOpenTasks || state.halves.size > 0) && nowMs - state.steadyMs >= maxUnrecordedMs) {
      this.#attempt(() => this.#store.append('tick', {}))
    }
    retention.tick()
    this.dispatcher.review()
    this.#onTick()
  }
}
