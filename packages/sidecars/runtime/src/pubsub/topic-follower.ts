/** Serves a subscription: one subscriber for its topic, or one for each topic that its wildcard matches. */
import { isSetteeError, messageOf, retry } from '@settee/kit/internal'
import { createTopicLister } from '@settee/mq/internal/relay'
import type { BlockHost } from '../block-host.ts'
import type { Deliver } from './delivery.ts'
import type { Publisher } from './publisher.ts'
import { Subscriber } from './subscriber.ts'
import type { Subscription } from './subscription.ts'

export interface FollowerHost {
  readonly runtime: BlockHost
  readonly publisher: Publisher
  /** Whether another subscription of the same group has a better claim to the topic. */
  isTaken(follower: TopicFollower, topic: string): boolean
}

const maxTopicCount = 500
const backoff = { minMs: 200, maxMs: 5000 }

export class TopicFollower {
  readonly subscription: Subscription
  /** Called each time that the access rules refuse the subscription. It keeps trying. */
  onDenied: ((error: Error) => void) | undefined
  readonly #host: FollowerHost
  readonly #deliver: Deliver
  readonly #subscribers = new Map<string, Subscriber>()
  readonly #stopping = new AbortController()
  readonly #listTopics: ReturnType<typeof createTopicLister> | undefined
  #lastProblem = ''

  /** @throws SETTEE_MQ_BAD_OPTION, SETTEE_MQ_UNSUPPORTED. */
  constructor(host: FollowerHost, subscription: Subscription, deliver: Deliver) {
    const { wildcard, component, topic } = subscription
    this.subscription = subscription
    this.#host = host
    this.#deliver = deliver
    // For a wildcard, this only checks the options.
    const subscriber = this.#create(subscription)
    if (wildcard === undefined) this.#subscribers.set(topic, subscriber)
    else
      this.#listTopics = createTopicLister(host.runtime.ctx, component.queueNameOf(wildcard.prefix))
  }

  start(): void {
    for (const subscriber of this.#subscribers.values()) subscriber.start()
    // Only the stop ends the loop.
    if (this.#listTopics !== undefined) this.#follow(this.#listTopics).catch(() => {})
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await Promise.all(Array.from(this.#subscribers.values(), (one) => one.stop()))
  }

  /** Whether the wildcard covers the topic. Its own dead letters would arrive without end. */
  covers(topic: string): boolean {
    const { wildcard, deadLetterTopic, component } = this.subscription
    return (
      wildcard?.matches(topic) === true &&
      topic !== deadLetterTopic &&
      // Topics with these characters belong to other components, to an outbox or to the queue.
      !/\||^%DLQ%/.test(topic.slice(wildcard.prefix.length)) &&
      component.allowsThroughWildcard(topic)
    )
  }

  async #follow(listTopics: (signal: AbortSignal) => Promise<readonly string[]>): Promise<void> {
    const { clock, random } = this.#host.runtime.ctx
    const { signal } = this.#stopping
    const { component, options } = this.subscription
    const shouldRetry = (error: unknown): true => {
      if (!signal.aborted) this.#report(`cannot list the topics: ${messageOf(error)}`)
      return true
    }
    const retryOptions = { backoff, shouldRetry, signal, clock, random }
    // A topic that appears later has only new events.
    for (let from = options.from ?? 'oldest'; !signal.aborted; from = 'oldest') {
      for (const queueName of await retry(() => listTopics(signal), retryOptions)) {
        const topic = component.topicOf(queueName)
        if (signal.aborted || topic === undefined || this.#subscribers.has(topic)) continue
        if (this.covers(topic) && !this.#host.isTaken(this, topic)) this.#add(topic, from)
      }
    }
  }

  #add(topic: string, from: 'oldest' | 'now'): void {
    if (this.#subscribers.size >= maxTopicCount)
      return this.#report(`leaves out all but ${maxTopicCount} topics; narrow its wildcard`)
    const options = { ...this.subscription.options, from }
    const subscriber = this.#create({ ...this.subscription, topic, options })
    this.#subscribers.set(topic, subscriber)
    subscriber.start()
  }

  #create(subscription: Subscription): Subscriber {
    const { runtime, publisher } = this.#host
    return new Subscriber(runtime, publisher, subscription, this.#deliver, (error) => {
      if (isSetteeError(error, 'SETTEE_ACCESS_DENIED')) this.onDenied?.(error)
    })
  }

  #report(problem: string): void {
    if (problem !== this.#lastProblem)
      this.#host.runtime.ctx.log.error(
        `the subscription to "${this.subscription.topic}" ${problem}`,
      )
    this.#lastProblem = problem
  }
}
