/**
 * One pull of an ordinary queue. Offsets of a queue are those of its topic, with gaps.
 *
 * A client drops what its filter does not match, and commits past it. So a message that only other
 * members of the group want becomes a retry task first. If that would break the order, or nobody
 * pulls the retry queue, the pull stops before the message until the queue has another owner.
 */
import { messageOf, type Task } from '@settee/kit/internal'
import { describeMismatch, findInQueue, firstOffsetOf, readTopic } from '@settee/mq/internal/broker'
import { selects, summaryAt } from '@settee/mq/internal/broker'
import type { Broker, Entry, MessageCache, ReadItem } from '@settee/mq/internal/broker'
import type { Subscription, Topic } from '@settee/mq/internal/broker'
import { mqMessages, release, type Envelope, type Outcome } from '@settee/mq/internal/protocol'
import { isOutdated, type Committer } from './committer.ts'
import { mayHaveMessages, type HeldPulls, type Waiter } from './held-pulls.ts'
import type { QueueReader } from './member.ts'
import {
  PulledRecord,
  toPlain,
  type PulledMessage,
  type PullRequest,
  type PullResult,
} from './pull-result.ts'
import type { QueueLocks } from './queue-locks.ts'
import { readAhead } from './read-ahead.ts'
import { isRetryTask, openTask, settleTask } from './tasks.ts'

/** What all pulls share. */
export interface PullContext {
  readonly broker: Broker
  readonly cache: MessageCache
  readonly committer: Committer
  readonly heldPulls: HeldPulls
  readonly locks: QueueLocks
  /** Logs a warning, unless one with this key was logged recently. */
  readonly warn: (key: string, message: string) => void
}

/** Held pulls are checked once a second, so they end up to this much early. */
const earlyEndMs = 1000
const maxFilteredCount = 100_000

export class QueuePull implements Waiter {
  readonly queue: number
  readonly #context: PullContext
  readonly #reader: QueueReader
  readonly #request: PullRequest
  readonly #topic: Topic
  /** Undefined for a broadcast consumer, and for one that keeps its own offsets. */
  readonly #subscription: Subscription | undefined
  readonly #deadlineMs: number
  readonly #messages: PulledMessage[] = []
  #next: number
  /** The offset after the last message that it has left out. */
  #omittedEnd = 0
  #isStalled = false
  /** Whether its messages came from the disk, directly or by an earlier read ahead. */
  #isBacklog = false

  constructor(context: PullContext, reader: QueueReader, request: PullRequest, topic: Topic) {
    this.queue = request.queue
    this.#context = context
    this.#reader = reader
    this.#request = request
    this.#topic = topic
    this.#subscription = reader.parent.joined?.subscription
    this.#deadlineMs = context.broker.store.steadyMs + request.waitMs - earlyEndMs
    this.#next = request.offset
  }

  get group(): string {
    return this.#reader.parent.member.group
  }

  isDue(): boolean {
    return this.#isStalled || this.#isOver || this.#isLate
  }

  async run(): Promise<PullResult> {
    const { broker, heldPulls } = this.#context
    const { member } = this.#reader.parent
    for (let isLast = this.#request.waitMs === 0; ; isLast = this.#isLate) {
      if (isLast || this.#mayHaveMessages) {
        const { readingAhead } = this.#reader.parent
        if (readingAhead !== undefined && this.#next >= this.#reader.aheadEnd) await readingAhead
        const isAtEnd = !this.#takeRecords() && (await this.#read())
        // A task must be on disk before the client can commit past its message.
        if (this.#subscription?.leases.size) await broker.store.durable()
        if (this.#isOver) break
        if (this.#messages.length > 0) return this.#finish('found')
        if (!isAtEnd && !this.#isStalled) return this.#finish('more')
        if (isLast) return this.#finish('nothing')
        if (!this.#isStalled && this.#mayHaveMessages) continue
      }
      await heldPulls.hold(this.#topic, this)
      if (this.#isOver) break
      member.client.access.requireSubscription(this.#topic.name, member.group)
    }
    return resultOf(this.#topic, 'nothing', this.#request.offset)
  }

  get #isLate(): boolean {
    return this.#context.broker.store.steadyMs >= this.#deadlineMs
  }

  /** Whether the client must ask again, because its membership or the group has changed. */
  get #isOver(): boolean {
    const { state } = this.#context.broker
    const { member, joined } = this.#reader.parent
    const subscription = this.#subscription
    if (member.hasLeft || !state.topicsById.has(this.#topic.id)) return true
    if (subscription === undefined) return false
    if (joined?.subscription !== subscription || joined.filter !== this.#request.filter) return true
    return !state.subscriptions.has(subscription.id) || isOutdated(subscription, this.#reader)
  }

  get #mayHaveMessages(): boolean {
    return mayHaveMessages(this.#topic, this.queue, this.#next)
  }

  /** False for the held pull of a client that has sent another one since, as after a seek. */
  get #isCurrent(): boolean {
    return this.#reader.lastOffset === this.#request.offset
  }

  #finish(status: PullResult['status']): PullResult {
    const { broker, cache } = this.#context
    if (this.#isCurrent) this.#reader.next = this.#next
    if (this.#isCurrent && this.#isBacklog)
      readAhead({ store: broker.store, cache }, this.#topic, this.#reader, this.#request.filter)
    return resultOf(this.#topic, status, this.#next, this.#messages)
  }

  /**
   * Fills the pull with records that were read ahead, if their index entries alone show that the
   * client gets them. Otherwise it changes nothing and returns false.
   */
  #takeRecords(): boolean {
    const { cache, broker } = this.#context
    const { maxCount, maxBytes, filter } = this.#request
    const topic = this.#topic
    // The topic may have been removed and created again since the last read.
    const aheadEnd = Math.min(this.#reader.aheadEnd, topic.end)
    if (this.#next >= aheadEnd || filter.selection.filters !== undefined || this.#isOver)
      return false
    const taken: PulledRecord[] = []
    let remainingBytes = Math.min(maxBytes, broker.store.limits.maxReceiveBytes)
    let omittedEnd = this.#omittedEnd
    let next = this.#next
    while (taken.length < maxCount) {
      const page = topic.pageOf(next)
      if (next >= aheadEnd || page?.entries === undefined) return false
      const end = Math.min(topic.endOf(page), aheadEnd)
      next = findInQueue(topic, page, this.queue, next, end)
      if (next === end) continue
      const { segment, tag, at, sizeBytes } = summaryAt(page, next)
      if (this.#isWorthReading(tag, next)) {
        remainingBytes -= sizeBytes
        if (remainingBytes < 0 && taken.length > 0) break
        const isUsual =
          segment >= broker.state.firstSegment && filter.mayMatch(tag) && !this.#taskAt(next)
        const source = isUsual ? cache.findRecord(topic, next) : undefined
        if (source?.fields === undefined) return false
        taken.push(new PulledRecord(source, topic.id, next, at))
      } else omittedEnd = next + 1
      next++
    }
    for (const { offset } of taken) cache.removeRecord(topic, offset)
    this.#messages.push(...taken)
    this.#next = next
    this.#omittedEnd = omittedEnd
    this.#isBacklog = true
    this.#recordOmissions()
    return true
  }

  #taskAt(offset: number): Task | undefined {
    return this.#subscription?.leases.size ? this.#subscription.taskAt(offset) : undefined
  }

  /** Returns whether it has looked at all messages. */
  async #read(): Promise<boolean> {
    const { store } = this.#context.broker
    const { maxCount, maxBytes } = this.#request
    const { queue } = this
    const accepts = this.#accepts
    const policy = this.#subscription?.policy
    const request = {
      offset: this.#next,
      maxCount,
      maxBytes,
      queue,
      accepts,
      cache: this.#context.cache,
    }
    const { items, next, end, isFromDisk } = await readTopic(store, this.#topic, request)
    this.#isBacklog = isFromDisk || this.#next < this.#reader.aheadEnd
    // The tags of the group may have changed, so that too few messages were read.
    if (this.#isOver || policy !== this.#subscription?.policy) return false
    this.#isStalled = false
    let remainingBytes = Math.min(maxBytes, store.limits.maxReceiveBytes)
    this.#next = next
    for (const item of items) {
      const isHandled = (remainingBytes > 0 || this.#messages.length === 0) && this.#handle(item)
      if (!isHandled) {
        this.#next = item.offset
        break
      }
      const last = this.#messages.at(-1)
      if (last?.offset === item.offset) remainingBytes -= last.message.body.length
    }
    this.#recordOmissions()
    return this.#next >= end
  }

  readonly #accepts = ({ tag }: Entry, offset: number): boolean => {
    const isAccepted = this.#isWorthReading(tag, offset)
    if (!isAccepted) this.#omittedEnd = offset + 1
    return isAccepted
  }

  #isWorthReading(tag: number, offset: number): boolean {
    const subscription = this.#subscription
    if (subscription === undefined) return this.#request.filter.mayMatch(tag)
    const task = this.#taskAt(offset)
    if (task === undefined) return offset >= this.#reader.finishedEnd && subscription.takes(tag)
    return this.#reader.hasSought || (task.phase !== 'dead' && !isRetryTask(task))
  }

  /** Returns false if the pull must stop before this message. */
  #handle({ offset, entry, message: stored }: ReadItem): boolean {
    const isWanted = stored instanceof Error || selects(this.#request.filter.selection, stored)
    const message = isWanted ? toPlain(stored) : stored
    if (isWanted && !(message instanceof Error)) {
      const topicId = this.#topic.id
      const storedAt = entry.at
      this.#messages.push({
        message,
        topicId,
        offset,
        queueOffset: offset,
        storedAt,
        retryCount: 0,
      })
      const task = this.#subscription?.leases.open.get(offset)
      if (task !== undefined) this.#reader.deliveredTasks.add(task)
      return true
    }
    this.#isStalled = !this.#keep(offset, entry, message)
    if (!this.#isStalled) this.#omittedEnd = Math.max(this.#omittedEnd, offset + 1)
    return !this.#isStalled
  }

  /** Keeps a message that the client does not get. Returns false if that is not possible now. */
  #keep(offset: number, entry: Entry, message: Envelope | Error): boolean {
    const { broker, warn } = this.#context
    const subscription = this.#subscription
    const { member } = this.#reader.parent
    const where = `message @${offset} of topic "${this.#topic.name}"`
    const existing = subscription?.taskAt(offset)
    const isUnfinished =
      existing === undefined
        ? offset >= (subscription?.finishedEndOf(this.queue) ?? Infinity)
        : existing.phase !== 'dead' && !isRetryTask(existing)
    if (!isUnfinished) {
      if (message instanceof Error)
        warn('damaged', `${member.name} does not get ${where}: ${messageOf(message)}`)
      return true
    }
    const outcome = this.#outcomeOf(offset, message, existing !== undefined)
    if (outcome === undefined) {
      if (this.#reader.filtered.size < maxFilteredCount) this.#reader.filtered.add(offset)
      return true
    }
    const mayPass = outcome !== release || (member.hasRetryQueue && !this.#isOrderly)
    const task = mayPass ? openTask(broker.store, subscription!, offset, entry) : undefined
    if (task === undefined) {
      const problem = `queue ${this.queue} of group "${member.group}" waits at ${where}`
      warn('stalled', `${problem}, because ${member.name} has a filter that does not match it`)
      return false
    }
    // A later commit hands a blocked task to the retry queue, once the task before it has ended.
    if (task.phase !== 'blocked') settleTask(broker.store, subscription!, task, member, outcome)
    return true
  }

  /** Returns undefined if the group has never asked for the message. */
  #outcomeOf(offset: number, message: Envelope | Error, hasTask: boolean): Outcome | undefined {
    if (message instanceof Error) {
      const reason = mqMessages.format('mq.unreadable', { error: messageOf(message) })
      return { kind: 'dead', afterMs: 0, reason }
    }
    const demand = this.#context.broker.pullers.demandFor(this.#subscription!, offset, message)
    if (demand === 'current') return release
    if (demand === 'none' && !hasTask) return undefined
    const reason = describeMismatch(this.#request.filter.selection, message)
    return { kind: 'dead', afterMs: 0, reason }
  }

  get #isOrderly(): boolean {
    const { group, client } = this.#reader.parent.member
    return this.#context.locks.holderOf(group, this.#topic.name, this.queue) === client.id
  }

  #recordOmissions(): void {
    const reader = this.#reader
    if (this.#subscription === undefined || !this.#isCurrent) return
    const last = this.#messages.at(-1)
    if (last !== undefined) reader.deliveredEnd = last.offset + 1
    const omittedEnd = Math.min(this.#omittedEnd, this.#next)
    if (omittedEnd <= reader.omittedEnd) return
    reader.omittedEnd = omittedEnd
    if (reader.lastCommit >= reader.deliveredEnd)
      this.#context.committer.add(this.#subscription, reader, reader.lastCommit)
  }
}

export function resultOf(
  topic: Topic,
  status: PullResult['status'],
  next: number,
  messages: readonly PulledMessage[] = [],
): PullResult {
  return { status, messages, next, first: firstOffsetOf(topic), end: topic.end }
}
