/**
 * Offers a message that a consumer's schema has rejected to each other consumer of the group, once.
 * Meanwhile its task waits like a retry, with the rejection as its reason. Who has rejected it is not
 * stored, so a restart of the queue offers it to all consumers again.
 */
import type { Task } from '@settee/kit/internal'
import type { Subscription } from '../core/subscription.ts'
import { isUnknownBodyReason } from '../protocol/engine.ts'

/** After this time, a consumer gets a message that it has rejected again. */
export const unknownBodyPauseMs = 3_600_000
const maxStaleCount = 1024

interface Rejected {
  readonly offset: number
  readonly consumers: Set<string>
}

interface Backlog {
  readonly byOffset: Map<number, Rejected>
  /** Each rejection appends an item. One that `byOffset` does not have is stale. */
  rejections: Rejected[]
  /** For each consumer, the index before which `rejections` has nothing for it. */
  readonly cursors: Map<string, number>
  /** The consumers whose last receive has preferred these messages. */
  readonly served: Set<string>
}

export function awaitsNewCode(task: Task | undefined): task is Task {
  return task?.phase === 'waiting' && isUnknownBodyReason(task.reason)
}

export class UnknownBodies {
  readonly #backlogs = new Map<Subscription, Backlog>()

  has(subscription: Subscription): boolean {
    return this.#backlogs.size > 0 && this.#backlogs.has(subscription)
  }

  /** Call this after the store has opened. */
  restore(subscription: Subscription): void {
    for (const task of subscription.leases.open.values())
      if (awaitsNewCode(task)) this.add(subscription, task.offset)
  }

  forget(subscription: Subscription): void {
    this.#backlogs.delete(subscription)
  }

  add(subscription: Subscription, offset: number, consumer?: string): void {
    const { byOffset, rejections } = this.#backlogs.getOrInsertComputed(subscription, () => ({
      byOffset: new Map(),
      rejections: [],
      cursors: new Map(),
      served: new Set(),
    }))
    const rejected = { offset, consumers: byOffset.get(offset)?.consumers ?? new Set<string>() }
    if (consumer !== undefined) rejected.consumers.add(consumer)
    byOffset.set(offset, rejected)
    rejections.push(rejected)
    subscription.parkedCount++
  }

  /** Every second receive prefers these messages, so that neither they nor the others starve. */
  takeTurn(subscription: Subscription, consumer: string): boolean {
    const { served } = this.#backlogs.get(subscription)!
    return !served.delete(consumer) && served.add(consumer).has(consumer)
  }

  /** Yields the waiting tasks that `consumer` has not rejected. It changes none of them. */
  *offer(
    subscription: Subscription,
    consumer: string,
    isWanted: (task: Task) => boolean,
  ): Generator<Task> {
    const { byOffset, rejections, cursors } = this.#backlogs.get(subscription)!
    let hasYielded = false
    for (let i = cursors.get(consumer) ?? 0; i < rejections.length; i++) {
      const rejected = rejections[i]!
      const task = subscription.leases.open.get(rejected.offset)
      const isNew = byOffset.get(rejected.offset) === rejected && !rejected.consumers.has(consumer)
      if (isNew && awaitsNewCode(task) && isWanted(task)) {
        hasYielded = true
        yield task
      } else if (!hasYielded) cursors.set(consumer, i + 1)
    }
  }

  /** The waiting tasks that all of these consumers have rejected. */
  rejectedByAll(subscription: Subscription, running: ReadonlySet<string>): Task[] {
    const tasks: Task[] = []
    for (const { offset, consumers } of this.#backlogs.get(subscription)?.byOffset.values() ?? []) {
      const task = subscription.leases.open.get(offset)
      if (awaitsNewCode(task) && running.isSubsetOf(consumers)) tasks.push(task)
    }
    return tasks
  }

  /** Call this every second. It forgets what has ended, and corrects each `parkedCount`. */
  review(runningOf: (subscription: Subscription) => ReadonlySet<string>): void {
    for (const [subscription, backlog] of this.#backlogs) {
      const { byOffset, cursors, served } = backlog
      const running = runningOf(subscription)
      subscription.parkedCount = 0
      for (const { offset, consumers } of byOffset.values()) {
        const task = subscription.leases.open.get(offset)
        if (task === undefined || !isUnknownBodyReason(task.reason)) byOffset.delete(offset)
        // Processes that have ended would otherwise add up.
        if (consumers.size > 2 * running.size + 8)
          for (const one of consumers.difference(running)) consumers.delete(one)
        if (!awaitsNewCode(task)) continue
        for (let one: Task | undefined = task; one; one = one.next) subscription.parkedCount++
      }
      for (const byConsumer of [cursors, served])
        for (const consumer of byConsumer.keys())
          if (!running.has(consumer)) byConsumer.delete(consumer)
      if (byOffset.size === 0) this.forget(subscription)
      if (backlog.rejections.length <= 2 * byOffset.size + maxStaleCount) continue
      backlog.rejections = [...byOffset.values()]
      cursors.clear()
    }
  }
}
