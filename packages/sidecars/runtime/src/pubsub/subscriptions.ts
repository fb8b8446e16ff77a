/** Finds, starts and stops the subscriptions of the application. */
import type { GrpcStream } from '@settee/grpc/internal'
import { messageOf, retry } from '@settee/kit/internal'
import type { SubscriptionStatus } from '../block.ts'
import type { ComponentMap } from '../config/components.ts'
import { badOption, badRequest, runtimeError } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import { Callbacks } from './callbacks.ts'
import type { PubsubComponent } from './component.ts'
import type { Deliver } from './delivery.ts'
import { EventStream } from './event-stream.ts'
import type { Dialect } from './grpc-event.ts'
import { streamRequest, streamResponse } from './messages.ts'
import type { Publisher } from './publisher.ts'
import { readSubscription, type SubscriptionSource } from './subscription.ts'
import { TopicFollower } from './topic-follower.ts'

const listBackoff = { minMs: 200, maxMs: 5000 }

export class Subscriptions {
  readonly #runtime: BlockHost
  readonly #components: ComponentMap<PubsubComponent>
  readonly #publisher: Publisher
  readonly #callbacks: Callbacks | undefined
  readonly #declared: TopicFollower[] = []
  readonly #running = new Set<TopicFollower>()
  readonly #closing = new AbortController()
  /** Each ends one stream. */
  readonly #streamEnds = new Set<() => void>()

  constructor(runtime: BlockHost, components: ComponentMap<PubsubComponent>, publisher: Publisher) {
    this.#runtime = runtime
    this.#components = components
    this.#publisher = publisher
    this.#callbacks = runtime.app && new Callbacks(runtime.app)
    for (const { kind, apiVersion, name, spec, path } of runtime.config.resources) {
      if (kind !== 'Subscription') continue
      const origin = `"${name}" in ${path}`
      if (!/^dapr\.io\/v[12]alpha1$/.test(apiVersion))
        runtime.ctx.log.error(
          `subscription ${origin} is skipped; it needs the apiVersion dapr.io/v2alpha1 or v1alpha1`,
        )
      // Files without scopes are often shared with applications that only publish.
      else if (runtime.app === undefined)
        runtime.ctx.log.warn(`subscription ${origin} is not started, because --app-port is not set`)
      else this.#addTo(this.#declared, spec, 'DECLARATIVE', `(${origin})`)
    }
  }

  status(): SubscriptionStatus[] {
    return Array.from(this.#running, ({ subscription }) => {
      const { pubsubName, topic, rules, deadLetterTopic, type } = subscription
      return { pubsubName, topic, rules, deadLetterTopic, type }
    })
  }

  /**
   * Keeps asking until the application's list can be read. Until then the runtime is not ready and
   * accepts no invocations, because it does not know which routes to reserve.
   */
  async open(): Promise<void> {
    const callbacks = this.#callbacks
    if (callbacks === undefined || this.#components.values.length === 0) return
    const { log, clock, random } = this.#runtime.ctx
    const signal = AbortSignal.any([this.#closing.signal, this.#runtime.closing])
    const shouldRetry = (error: unknown): true => {
      const problem = `the runtime is not ready until the application lists its subscriptions, or responds with 404 or UNIMPLEMENTED; it will ask again: ${messageOf(error)}; check that --app-protocol ${this.#runtime.config.app?.protocol} is correct`
      if (!signal.aborted) log.error(problem)
      this.#startDeclared()
      return true
    }
    const options = { backoff: listBackoff, shouldRetry, signal, clock, random }
    // Only the stop ends the attempts.
    const list = await retry(() => callbacks.listSubscriptions(log.warn), options).catch(() => [])
    if (signal.aborted) return
    this.#startDeclared()
    this.#startListed(list)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all(Array.from(this.#running, (follower) => this.#stop(follower)))
    for (const end of this.#streamEnds) end()
  }

  /** Serves a streaming subscription until the application or the runtime ends it. */
  async stream(stream: GrpcStream, dialect: Dialect): Promise<void> {
    const requests = stream[Symbol.asyncIterator]()
    const first = await requests.next()
    const { initial } = streamRequest.decode(first.done ? Buffer.alloc(0) : first.value)
    if (initial === undefined) throw badRequest('the first message must be the initial request')
    const events = new EventStream(stream, dialect)
    const source = { type: 'STREAMING', origin: 'of a stream', mayLackRoute: true } as const
    const follower = this.#create(initial, source, events.deliver)
    const rival = findRival([...this.#declared, ...this.#running], follower)
    if (rival !== undefined && rival.subscription.type !== 'STREAMING') throw duplicate(follower)
    const { promise: closed, resolve: end } = Promise.withResolvers<void>()
    let denial: Error | undefined
    if (!this.#closing.signal.aborted) {
      this.#streamEnds.add(end)
      void stream.send(streamResponse.encode({ initial: {} }))
      follower.onDenied = (error) => {
        denial = error
        end()
      }
      this.#start(follower)
      await Promise.race([events.readResponses(requests), closed]).finally(() => {
        this.#streamEnds.delete(end)
        return this.#stop(follower)
      })
    }
    if (denial !== undefined) throw denial
    if (!this.#closing.signal.aborted) return
    throw runtimeError('SETTEE_RUNTIME_NOT_READY', 'the runtime is stopping', { status: 503 })
  }

  /** They do not wait for a list that cannot be read. */
  #startDeclared(): void {
    for (const one of this.#declared) if (!this.#running.has(one)) this.#start(one)
  }

  #startListed(list: readonly unknown[]): void {
    const listed: TopicFollower[] = []
    for (const input of list) this.#addTo(listed, input, 'PROGRAMMATIC', 'of the application')
    for (const follower of listed) {
      const message = `a file replaces the application's subscription to "${follower.subscription.topic}"`
      if (findRival(this.#declared, follower)) this.#runtime.ctx.log.warn(message)
      else this.#start(follower)
    }
  }

  /** A subscription that cannot be served is skipped, so that the others work. */
  #addTo(
    list: TopicFollower[],
    input: unknown,
    type: SubscriptionStatus['type'],
    origin: string,
  ): void {
    const { app, ctx } = this.#runtime
    let follower: TopicFollower
    try {
      follower = this.#create(input, {
        type,
        origin,
        mayLackRoute: app!.address.protocol === 'grpc',
      })
    } catch (error) {
      return ctx.log.error(`a subscription is skipped, and gets no events: ${messageOf(error)}`)
    }
    const rival = findRival(list, follower)
    if (rival === undefined) return void list.push(follower)
    // As in Dapr, the first file applies, but the last entry of the application's list.
    const isReplaced = type === 'PROGRAMMATIC'
    if (isReplaced) list[list.indexOf(rival)] = follower
    ctx.log.warn(
      `only the ${isReplaced ? 'last' : 'first'} one applies: ${duplicate(follower).message}`,
    )
  }

  #create(input: unknown, source: SubscriptionSource, deliver?: Deliver): TopicFollower {
    const subscription = readSubscription(input, source, this.#components, this.#runtime)
    const host = { runtime: this.#runtime, publisher: this.#publisher, isTaken: this.#isTaken }
    return new TopicFollower(
      host,
      subscription,
      deliver ?? this.#callbacks!.deliverFor(subscription),
    )
  }

  /** A subscription that names a topic comes before all wildcards, and an earlier wildcard next. */
  readonly #isTaken = (follower: TopicFollower, topic: string): boolean => {
    const { component, options } = follower.subscription
    const group = [...this.#running].filter(
      ({ subscription: one }) =>
        one.component.topicPrefix === component.topicPrefix && one.options.group === options.group,
    )
    const isNamed = group.some(({ subscription: one }) => !one.wildcard && one.topic === topic)
    // Streams with the same wildcard share its events, as those with the same topic do.
    const first = group.find((one) => one.covers(topic))
    return isNamed || first?.subscription.topic !== follower.subscription.topic
  }

  #start(follower: TopicFollower): void {
    if (this.#closing.signal.aborted) return
    const { app, blocks } = this.#runtime
    // Another application could otherwise forge a message by invoking its route.
    for (const { path } of app?.address.protocol === 'http' ? follower.subscription.rules : [])
      if (path !== '') blocks.invocation.reservePath(path, 'POST')
    this.#running.add(follower)
    follower.start()
  }

  async #stop(follower: TopicFollower): Promise<void> {
    if (!this.#running.delete(follower)) return
    await follower.stop()
  }
}

/** Finds a follower that would take a part of the same messages. */
function findRival(
  list: readonly TopicFollower[],
  { subscription }: TopicFollower,
): TopicFollower | undefined {
  const { topic, options, component } = subscription
  return list.find(
    ({ subscription: other }) =>
      other.component.queueNameOf(other.topic) === component.queueNameOf(topic) &&
      other.options.group === options.group,
  )
}

function duplicate({ subscription: { topic, options } }: TopicFollower): Error {
  return badOption(
    `group "${options.group}" subscribes to topic "${topic}" twice; use routing rules in one subscription, or another consumerID`,
  )
}
