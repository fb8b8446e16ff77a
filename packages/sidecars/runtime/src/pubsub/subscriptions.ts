/** Finds, starts and stops the subscriptions of the application. */
import type { GrpcStream } from '@settee/grpc/internal'
import { messageOf, retry } from '@settee/kit/internal'
import type { SubscriptionStatus } from '../block.ts'
import type { ComponentMap } from '../config/components.ts'
import { badOption, badRequest, runtimeError } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import { Callbacks, type Dialect } from './callbacks.ts'
import type { PubsubComponent } from './component.ts'
import { EventStream } from './event-stream.ts'
import { streamRequest, streamResponse } from './messages.ts'
import type { Publisher } from './publisher.ts'
import { Subscriber, type Deliver } from './subscriber.ts'
import { readSubscription, type SubscriptionSource } from './subscription.ts'

const listBackoff = { minMs: 200, maxMs: 5000 }

export class Subscriptions {
  readonly #runtime: BlockHost
  readonly #components: ComponentMap<PubsubComponent>
  readonly #publisher: Publisher
  readonly #callbacks: Callbacks | undefined
  readonly #declared: Subscriber[] = []
  readonly #running = new Set<Subscriber>()
  readonly #closing = new AbortController()
  /** Each ends one stream. */
  readonly #streamEnds = new Set<() => void>()

  /** @throws SETTEE_RUNTIME_BAD_OPTION for a `Subscription` resource. */
  constructor(runtime: BlockHost, components: ComponentMap<PubsubComponent>, publisher: Publisher) {
    this.#runtime = runtime
    this.#components = components
    this.#publisher = publisher
    this.#callbacks = runtime.app && new Callbacks(runtime.app)
    for (const { kind, apiVersion, name, spec, path } of runtime.config.resources) {
      if (kind !== 'Subscription') continue
      const origin = `"${name}" in ${path}`
      if (!/^dapr\.io\/v[12]alpha1$/.test(apiVersion))
        throw badOption(`subscription ${origin} needs the apiVersion dapr.io/v2alpha1 or v1alpha1`)
      // Files without scopes are often shared with applications that only publish.
      if (runtime.app === undefined)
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
   * @throws SETTEE_RUNTIME_BAD_OPTION for a subscription in the list.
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
    this.#startListed(list)
    this.#startDeclared()
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all(Array.from(this.#running, (subscriber) => this.#stop(subscriber)))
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
    const subscriber = this.#create(initial, source, events.deliver)
    const rival = findRival([...this.#declared, ...this.#running], subscriber)
    if (rival !== undefined && rival.subscription.type !== 'STREAMING') throw duplicate(subscriber)
    const { promise: closed, resolve: end } = Promise.withResolvers<void>()
    let denial: Error | undefined
    if (!this.#closing.signal.aborted) {
      this.#streamEnds.add(end)
      void stream.send(streamResponse.encode({ initial: {} }))
      subscriber.onDenied = (error) => {
        denial = error
        end()
      }
      this.#start(subscriber)
      await Promise.race([events.readResponses(requests), closed]).finally(() => {
        this.#streamEnds.delete(end)
        return this.#stop(subscriber)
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
    const listed: Subscriber[] = []
    for (const input of list) this.#addTo(listed, input, 'PROGRAMMATIC', 'of the application')
    for (const subscriber of listed) {
      const message = `a file replaces the application's subscription to "${subscriber.subscription.topic}"`
      if (findRival(this.#declared, subscriber)) this.#runtime.ctx.log.warn(message)
      else this.#start(subscriber)
    }
  }

  #addTo(
    list: Subscriber[],
    input: unknown,
    type: SubscriptionStatus['type'],
    origin: string,
  ): void {
    const mayLackRoute = this.#runtime.app!.address.protocol === 'grpc'
    const subscriber = this.#create(input, { type, origin, mayLackRoute }, this.#callbacks!.deliver)
    if (findRival(list, subscriber)) throw duplicate(subscriber)
    list.push(subscriber)
  }

  #create(input: unknown, source: SubscriptionSource, deliver: Deliver): Subscriber {
    const subscription = readSubscription(input, source, this.#components, this.#runtime.appId)
    return new Subscriber(this.#runtime, this.#publisher, subscription, deliver)
  }

  #start(subscriber: Subscriber): void {
    if (this.#closing.signal.aborted) return
    const { app, blocks } = this.#runtime
    // Another application could otherwise forge a message by invoking its route.
    for (const { path } of app?.address.protocol === 'http' ? subscriber.subscription.rules : [])
      if (path !== '') blocks.invocation.reservePath(path)
    this.#running.add(subscriber)
    subscriber.relay.start()
  }

  async #stop(subscriber: Subscriber): Promise<void> {
    if (!this.#running.delete(subscriber)) return
    await subscriber.relay.stop(this.#runtime.config.limits.drainTimeoutMs)
  }
}

/** Finds a subscriber that would take a part of the same messages. */
function findRival(
  list: readonly Subscriber[],
  { subscription }: Subscriber,
): Subscriber | undefined {
  const { topic, options, component } = subscription
  return list.find(
    ({ subscription: other }) =>
      other.component.queueNameOf(other.topic) === component.queueNameOf(topic) &&
      other.options.group === options.group,
  )
}

function duplicate({ subscription: { topic, options } }: Subscriber): Error {
  return badOption(
    `group "${options.group}" subscribes to topic "${topic}" twice; use routing rules in one subscription, or another consumerID`,
  )
}
