/**
 * A model of a group of remoting consumers. Duplicates are allowed, because the protocol has them
 * whenever a queue changes its owner before a commit.
 */
import { queueOf, type PulledMessage } from '../../../../rocketmq/test/support/internals.ts'
import { QueueLayout } from '../../../src/core/queue-layout.ts'
import type { Subscription } from '../../../src/core/subscription.ts'
import type { Envelope } from '../../../src/protocol/message.ts'
import type { TopicModel } from '../topic-model.ts'
import type { World } from '../world.ts'

export class PulledGroup {
  readonly topic: TopicModel
  readonly name: string
  readonly isOrderly: boolean
  /** Whether a replay has been requested. Committed offsets may then go back. */
  isReplayed = false
  /** The offsets that need no further delivery: handled, or shown to an operator as dead letters. */
  readonly done = new Set<number>()
  /** The topic's queues at the last pull. */
  queues = new QueueLayout()
  readonly #world: World
  readonly #now: () => number
  readonly #delivered = new Set<number>()
  /** By offset. */
  readonly #queueIds = new Map<number, number>()
  readonly #sendBackCounts = new Map<number, number>()
  /** When the commit of each handled retry was confirmed, by offset and attempt. */
  readonly #committedRetries = new Map<string, number>()
  /** By queue. */
  readonly #locks = new Map<number, { readonly id: string; readonly untilMs: number }>()
  readonly #confirmed = new Map<number, number>()

  /** @param now the queue's clock. */
  constructor(
    world: World,
    topic: TopicModel,
    name: string,
    isOrderly: boolean,
    now: () => number,
  ) {
    this.#world = world
    this.topic = topic
    this.name = name
    this.isOrderly = isOrderly
    this.#now = now
  }

  onDelivery(
    { message, offset, retryCount }: Pick<PulledMessage, 'message' | 'offset' | 'retryCount'>,
    consumer: string,
    tags: readonly string[],
  ): void {
    const delivery = { message, offset, storedAt: 0, attempt: retryCount + 1, receipt: '' }
    this.#note(offset, `${message.id} [${message.tag}] goes to ${consumer}: retry ${retryCount}`)
    this.#world.count(retryCount > 0 ? 'pulled retries' : 'pulled messages')
    this.topic.onDelivery(delivery, this.#now())
    this.#check(tags.length === 0 || tags.includes(message.tag), 'a puller gets its tags', offset)
    this.#delivered.add(offset)
  }

  onHandled({ message, offset }: Pick<PulledMessage, 'message' | 'offset'>): void {
    this.#note(offset, 'is handled')
    this.done.add(offset)
    if (!this.isOrderly) return
    const queue = queueOf(this.queues, message, offset)
    for (const [other, earlier] of this.#listKnown()) {
      if (other < offset && message.orderKey !== '' && earlier.orderKey === message.orderKey)
        this.#check(this.done.has(other), 'an order key is handled in order', other)
      if (other < offset && queueOf(this.queues, earlier, other) === queue)
        this.#check(this.done.has(other), 'a queue is handled in order', other)
    }
  }

  onPulledFrom(queue: number, offset: number): void {
    this.#check(
      (this.#queueIds.get(offset) ?? queue) === queue,
      'a message keeps its queue',
      offset,
    )
    this.#queueIds.set(offset, queue)
  }

  /**
   * @param earlier what this owner of the retry queue has received before.
   * @param askedMs when it sent the pull.
   */
  onRetry(
    { message, offset, retryCount }: PulledMessage,
    earlier: readonly PulledMessage[],
    askedMs: number,
  ): void {
    // A replay or a repeated send-back makes a new retry, and only some consumers want other tags.
    if (
      this.isReplayed ||
      this.#sendBackCounts.get(offset) !== retryCount ||
      message.tag !== 'paid'
    )
      return
    const isRepeated = earlier.some((one) => one.offset === offset && one.retryCount === retryCount)
    this.#check(!isRepeated, 'an owner gets a retry once', offset)
    const committedMs = this.#committedRetries.get(`${offset} ${retryCount}`) ?? Infinity
    this.#check(askedMs <= committedMs, 'a committed retry does not come again', offset)
  }

  onRetryCommitted({ offset, retryCount }: PulledMessage): void {
    const key = `${offset} ${retryCount}`
    if (!this.#committedRetries.has(key)) this.#committedRetries.set(key, this.#world.nowMs)
  }

  onSendBack(offset: number): void {
    this.#sendBackCounts.set(offset, (this.#sendBackCounts.get(offset) ?? 0) + 1)
    this.#note(offset, 'is sent back')
  }

  onLocked(queue: number, id: string, untilMs: number): void {
    const lock = this.#locks.get(queue)
    const isFree = lock === undefined || lock.id === id || lock.untilMs <= this.#world.nowMs
    this.#world.check(isFree, 'a queue has one lock holder', `queue ${queue} of ${this.name}`)
    this.#locks.set(queue, { id, untilMs })
  }

  onUnlocked(queue: number, id: string): void {
    if (this.#locks.get(queue)?.id === id) this.#locks.delete(queue)
  }

  /** Returns the callback for the response. */
  onCommit(queue: number, offset: number): () => void {
    return () => this.#confirmed.set(queue, Math.max(this.#confirmed.get(queue) ?? 0, offset))
  }

  checkCommits(subscription: Subscription): void {
    for (const [queue, confirmed] of this.isReplayed ? [] : this.#confirmed) {
      const isKept = subscription.finishedEndOf(queue) >= confirmed
      this.#world.check(isKept, 'a confirmed commit is kept', `queue ${queue} of ${this.name}`)
    }
  }

  /** @param isOwed whether the group must get a message. */
  checkLag(lag: number, isOwed: (message: Envelope, offset: number) => boolean): void {
    const unseen = this.#listKnown().filter(
      ([offset, message]) => isOwed(message, offset) && !this.#delivered.has(offset),
    )
    const count = unseen.filter(([offset]) => !this.done.has(offset)).length
    this.#world.check(lag >= count, 'the lag counts every message that is owed', this.name)
  }

  /** @param isOwed whether the group must get a message. */
  checkEnd(isOwed: (message: Envelope, offset: number) => boolean): void {
    for (const [offset, message] of this.#listKnown()) {
      if (isOwed(message, offset))
        this.#check(this.done.has(offset), 'a pulled message is handled or reported', offset)
    }
  }

  #listKnown(): [offset: number, message: Envelope][] {
    return this.topic.log.flatMap((sent, offset) =>
      sent === undefined ? [] : [[offset, sent.message] as [number, Envelope]],
    )
  }

  #note(offset: number, text: string): void {
    this.#world.trace.add(`${offset} of ${this.name}`, text)
  }

  #check(holds: boolean, invariant: string, offset: number): void {
    this.#world.check(holds, invariant, `${offset} of ${this.name}`)
  }
}
