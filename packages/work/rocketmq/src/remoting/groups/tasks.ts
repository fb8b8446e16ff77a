/**
 * The tasks of a group that pulls. Most of its messages never get one. There are two kinds:
 *
 *     a retry task      was sent back, or is for a consumer with another filter. It is delivered
 *                       through the retry queue, and commits of its own queue pass over it.
 *     any other task    was left by a consumer of another protocol, or was redriven. It is delivered
 *                       through its own queue if the puller has not passed it.
 *
 * The name of a task's last consumer tells them apart, so the kind survives a restart.
 */
import type { Task } from '@settee/kit/internal'
import { isPullerName, progressOf, toCommit } from '@settee/mq/internal/broker'
import type { Entry, RetryPlace, Store, Subscription } from '@settee/mq/internal/broker'
import { cutReason, maxLeaseOrDelayMs, type Outcome } from '@settee/mq/internal/protocol'
import type { Member } from './member.ts'

/** How long a lease outlasts a restart of the queue. */
const graceMs = 15_000
const queuesOfTasks = new WeakMap<Task, number>()

export function isRetryTask({ consumer }: Task): boolean {
  return isPullerName(consumer)
}

/**
 * Returns the task of a message, and creates it if needed; undefined at the limit of tasks. A new
 * task has no order, because its consumer goes on with the later messages.
 */
export function openTask(
  store: Store,
  subscription: Subscription,
  offset: number,
  { sizeBytes, at }: Entry,
): Task | undefined {
  const task = subscription.taskAt(offset)
  if (task !== undefined || store.taskCapacityFor(subscription, 1) <= 0) return task
  const { id, cursor } = subscription
  const progress = progressOf(subscription)
  const work = [{ offset, order: 0, sizeBytes, at }]
  const commit = toCommit(progress)
  store.append('admitted', { id, cursor, work, commit })
  return subscription.taskAt(offset)
}

/**
 * @param place given if a retry queue holds the lease, and ends it. Any other lease is settled by the
 * next record, and must expire soon if the log refuses that record.
 */
export function leaseTask(
  store: Store,
  { id }: Subscription,
  task: Task,
  member: Member,
  place?: RetryPlace,
): void {
  const dueMs = store.steadyMs + (place ? maxLeaseOrDelayMs : graceMs)
  const terms = { consumer: member.name, dueMs, graceMs, places: place && [place] }
  store.append('leased', { id, offsets: [task.offset], ...terms })
}

/** Leases the task first unless it is leased. It must be open, and not blocked. */
export function settleTask(
  store: Store,
  subscription: Subscription,
  task: Task,
  member: Member,
  { kind, afterMs, reason }: Outcome,
): void {
  if (task.phase !== 'leased') leaseTask(store, subscription, task, member)
  const outcome = { kind, afterMs, reason: cutReason(reason) }
  store.append('settled', { id: subscription.id, offset: task.offset, ...outcome })
}

/** The open tasks of a queue that are not retry tasks, by ascending offset. */
export async function listQueuedTasks(
  store: Store,
  subscription: Subscription,
  queue: number,
): Promise<Task[]> {
  const tasks = [...subscription.leases.open.values()].filter((task) => !isRetryTask(task))
  const unknown = tasks.filter((task) => !queuesOfTasks.has(task))
  const offsets = unknown.map(({ offset }) => offset)
  const entries = offsets.length === 0 ? [] : await store.entriesAt(subscription.topic, offsets)
  for (const [i, task] of unknown.entries()) {
    const { offset } = task
    const entry = entries[i]
    const found = subscription.topic.queues.select(entry?.order ?? 0, entry?.chosenQueue, offset)
    queuesOfTasks.set(task, found)
  }
  return tasks
    .filter((task) => queuesOfTasks.get(task) === queue)
    .toSorted((one, other) => one.offset - other.offset)
}
