/**
 * Stores the offsets that consumers commit. A push consumer repeats its offset in every pull, so
 * those commits are collected, and stored once a second or before anything depends on them.
 */
import { progressOf, recountAhead } from '@settee/mq/internal/broker'
import type { Broker, Subscription } from '@settee/mq/internal/broker'
import { ack, release } from '@settee/mq/internal/protocol'
import { planAdvance, planCommit, planRewind, type CommitStep } from './commit-steps.ts'
import type { QueueReader } from './member.ts'
import { hasMessageBetween } from './queue-search.ts'
import { isRetryTask, listQueuedTasks, settleTask } from './tasks.ts'

interface PendingCommit {
  readonly offset: number
  readonly isRewind: boolean
  /** The commit is void once an operator has moved the group. */
  readonly moveCount: number
}

export class Committer {
  readonly #broker: Broker
  readonly #pending = new Map<Subscription, Map<QueueReader, PendingCommit>>()
  /** The last flush of each subscription. It never rejects. */
  readonly #flushes = new WeakMap<Subscription, Promise<void>>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Returns false for an offset that the client cannot have reached since the last replay or skip.
   * @param isReset whether a lower offset moves the group back.
   */
  add(subscription: Subscription, reader: QueueReader, offset: number, isReset = false): boolean {
    if (!isReachable(subscription, reader, offset, isReset)) return false
    const commits = this.#pending.get(subscription) ?? new Map<QueueReader, PendingCommit>()
    const previous = commits.get(reader)
    // The commits of a push consumer can overtake each other. A pull consumer means a lower one.
    const isPullConsumer = reader.parent.member.announcement?.isPush === false
    const isRewind =
      isReset ||
      reader.mayRewind ||
      (isPullConsumer && offset < reader.lastCommit) ||
      previous?.isRewind === true
    // The commit from before the seek may be repeated first.
    if (offset !== reader.lastCommit && offset <= reader.next) reader.mayRewind = false
    if (isRewind || offset < reader.lastCommit) reader.committedEnd = 0
    reader.lastCommit = offset
    const extended = reader.extend(offset)
    reader.committedEnd = Math.max(extended, reader.committedEnd)
    const { moveCount } = subscription
    const floor = isRewind || previous?.moveCount !== moveCount ? 0 : previous.offset
    commits.set(reader, { offset: Math.max(extended, floor), isRewind, moveCount })
    this.#pending.set(subscription, commits)
    return true
  }

  /** Appends the commits of a subscription. Call `store.durable()` to wait for the disk. */
  flush(subscription: Subscription): Promise<void> {
    const previous = this.#flushes.get(subscription) ?? Promise.resolve()
    if (!this.#pending.has(subscription)) return previous
    const flush = previous.then(() => this.#storePending(subscription))
    this.#flushes.set(
      subscription,
      flush.catch(() => {}),
    )
    return flush
  }

  /** A failure becomes an incident. Clients repeat their commits every few seconds. */
  flushInBackground(subscription: Subscription): void {
    const { group, topic } = subscription
    this.flush(subscription).catch((error: unknown) => {
      const problemKey = `the offsets of ${group} in ${topic.name} cannot be stored`
      this.#broker.retention.report(problemKey, error)
    })
  }

  flushAll(): void {
    for (const subscription of this.#pending.keys()) this.flushInBackground(subscription)
  }

  /** Where a new owner of the queue starts: at its first unfinished message, or just before it. */
  async startOf(subscription: Subscription, queue: number): Promise<number> {
    await this.flush(subscription).catch(() => {})
    for (;;) {
      const { moveCount, leases } = subscription
      // If a page cannot be read, the first task of any queue is early enough.
      const tasks = await listQueuedTasks(this.#broker.store, subscription, queue).catch(() => [
        ...leases.open.values(),
      ])
      if (moveCount !== subscription.moveCount) continue
      const end = subscription.finishedEndOf(queue)
      return tasks.reduce((min, { offset }) => Math.min(min, offset), end)
    }
  }

  /** A commit that fails stays pending, so that the request which waits for it fails too. */
  async #storePending(subscription: Subscription): Promise<void> {
    const commits = this.#pending.get(subscription) ?? []
    const errors: unknown[] = []
    this.#pending.delete(subscription)
    for (const [reader, commit] of commits) {
      try {
        await this.#store(subscription, reader, commit)
      } catch (error) {
        const later = this.#pending.get(subscription) ?? new Map<QueueReader, PendingCommit>()
        if (!later.has(reader)) this.#pending.set(subscription, later.set(reader, commit))
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
    await this.#advanceCursor(subscription)
  }

  async #store(
    subscription: Subscription,
    reader: QueueReader,
    commit: PendingCommit,
  ): Promise<void> {
    const isValid = (): boolean =>
      commit.moveCount === subscription.moveCount && this.#exists(subscription)
    if (commit.isRewind && isValid())
      await this.#rewind(subscription, reader, commit.offset, isValid)
    await this.#raise(subscription, reader, commit.offset, isValid)
    if (subscription.leases.open.size > 0)
      await this.#finishTasks(subscription, reader, commit.offset, isValid)
  }

  async #rewind(
    subscription: Subscription,
    reader: QueueReader,
    offset: number,
    isValid: () => boolean,
  ): Promise<void> {
    const range = { from: offset, to: subscription.finishedEndOf(reader.queue) }
    const isNeeded = await hasMessageBetween(this.#broker.store, subscription.topic, reader, range)
    if (!isNeeded || !isValid()) return
    this.#append(subscription, planRewind(subscription, reader.queue, offset))
    await recountAhead(this.#broker.store, subscription)
  }

  async #raise(
    subscription: Subscription,
    reader: QueueReader,
    offset: number,
    isValid: () => boolean,
  ): Promise<void> {
    const { state } = this.#broker
    const { queue, filtered } = reader
    const commit = { queue, offset, filtered, consumer: reader.parent.member.name }
    const isNeeded = (): boolean => isValid() && subscription.finishedEndOf(queue) < offset
    while (isNeeded()) {
      await this.#withPageAt(subscription, subscription.finishedEndOf(queue), () => {
        if (isNeeded())
          this.#append(subscription, planCommit(subscription, commit, state.firstSegment))
      })
    }
    for (const one of filtered) if (one < offset) filtered.delete(one)
  }

  /**
   * Acknowledges the tasks that the reader has received. It has passed the others, so they go to
   * the retry queue, or else to the queue's next owner.
   */
  async #finishTasks(
    subscription: Subscription,
    reader: QueueReader,
    offset: number,
    isValid: () => boolean,
  ): Promise<void> {
    const { store } = this.#broker
    const { member } = reader.parent
    const tasks = await listQueuedTasks(store, subscription, reader.queue)
    if (!isValid()) return
    for (const task of tasks) {
      if (task.offset >= offset) break
      const isWaiting = task.phase === 'ready' || task.phase === 'waiting'
      if (!isWaiting || isRetryTask(task) || subscription.taskAt(task.offset) !== task) continue
      if (reader.deliveredTasks.has(task)) settleTask(store, subscription, task, member, ack)
      else if (member.hasRetryQueue) settleTask(store, subscription, task, member, release)
    }
  }

  async #advanceCursor(subscription: Subscription): Promise<void> {
    const { state } = this.#broker
    for (let hasMoved = true; hasMoved && subscription.progress !== undefined;) {
      if (subscription.cursor >= Math.max(...subscription.progress.offsets)) return
      hasMoved = await this.#withPageAt(subscription, subscription.cursor, () => {
        const step = planAdvance(subscription, state.firstSegment)
        if (step.cursor === subscription.cursor || !this.#exists(subscription)) return false
        this.#append(subscription, step)
        return true
      })
    }
  }

  async #withPageAt<Result>(
    { topic }: Subscription,
    offset: number,
    use: () => Result,
  ): Promise<Result> {
    const page = topic.pageFrom(offset)
    return page === undefined ? use() : this.#broker.store.withPage(page, use)
  }

  #append({ id }: Subscription, { cursor, commit }: CommitStep): void {
    this.#broker.store.append('admitted', { id, cursor, work: [], commit })
  }

  #exists({ id }: Subscription): boolean {
    return this.#broker.state.subscriptions.has(id)
  }
}

/**
 * Whether an operator has moved the group, and the reader has not followed yet. A new connection may
 * bring a position from before a replay, so it must follow too until the queue has caught up.
 */
export function isOutdated(subscription: Subscription, reader: QueueReader): boolean {
  const { movedQueues, replayedEnd } = progressOf(subscription)
  const isReplaying = subscription.finishedEndOf(reader.queue) < replayedEnd
  reader.moveCount ??= isReplaying ? -1 : subscription.moveCount
  return reader.moveCount !== subscription.moveCount || movedQueues[reader.queue] === true
}

function isReachable(
  subscription: Subscription,
  reader: QueueReader,
  offset: number,
  isReset: boolean,
): boolean {
  if (offset < 0 || offset > subscription.topic.end) return false
  if (!isOutdated(subscription, reader))
    return !reader.wasMoved || offset <= reader.next || reader.hasSought
  // A new connection may set a queue back during a replay, because that skips none of its messages.
  const isOnlyNew = reader.moveCount === -1 && !progressOf(subscription).movedQueues[reader.queue]
  return isReset && isOnlyNew && offset < subscription.finishedEndOf(reader.queue)
}
