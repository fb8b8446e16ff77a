/**
 * RocketMQ 5 as the queue of an application, over the gRPC of its proxies.
 *
 *     engine ─► feed, for each topic and group ─┐
 *        └─ send, recall ───────────────────────┴─► cluster: routes, attempts ─► connection, session
 */
import { hash32, isSetteeError, messageOf, Queue } from '@settee/kit/internal'
import { badOption, mqError } from '@settee/mq/internal/protocol'
import type { Delivery, Engine, Envelope, Outcome } from '@settee/mq/internal/protocol'
import type { ReceiveRequest, Stored } from '@settee/mq/internal/protocol'
import { Cluster, producerRole, type ClusterOptions, type Route } from './cluster.ts'
import { resourceOf, type Role } from './connection.ts'
import { Feed } from './feed.ts'
import { checkRules, adaptMessage, missingTopic, unsupported } from './refusals.ts'
import { toMessage, typeOf } from '../grpc/protocol/mapping.ts'

/**
 * The limits on concurrent sends. Each send uses one stream, and all streams of a connection share
 * 64 MiB.
 */
const maxSendCount = 512
const maxSendBytes = 16 * 2 ** 20
/**
 * Node writes requests at the end of a turn of the event loop. If one turn started all sends, the
 * server would be idle during that turn, and the client while the server works.
 */
const maxSendsPerTurn = 64
const maxWaitingCount = 100_000
const closeLimitMs = 3000

/** The caller that loads this engine supplies `renewEveryMs`. */
export class RocketMqEngine implements Omit<Engine, 'renewEveryMs'> {
  readonly #cluster: Cluster
  readonly #roles = new Map<string, Role>()
  readonly #feeds = new Map<string, Feed>()
  /** The completion of the last send for each topic and order key. */
  readonly #lastSends = new Map<string, Promise<void>>()
  readonly #waitingSends = new Queue<() => void>()
  #acceptedCount = 0
  /** How many more bytes may be in flight. */
  #remainingBytes = maxSendBytes
  /** How many more sends may start before the event loop gets a turn. */
  #remainingStarts = maxSendsPerTurn

  constructor(options: ClusterOptions) {
    this.#cluster = new Cluster(options)
  }

  async check(message: Envelope): Promise<void> {
    adaptMessage(message, this.#cluster.options.clock.now())
    await this.#cluster.persist(() => this.#routeFor(message))
  }

  /**
   * RocketMQ stores concurrent calls in any order, so messages with one order key are sent
   * sequentially.
   */
  async send(envelope: Envelope): Promise<Stored> {
    const { clock } = this.#cluster.options
    const startMs = clock.monotonic()
    const message = adaptMessage(envelope, clock.now())
    if (this.#acceptedCount >= maxWaitingCount) {
      throw mqError(
        'SETTEE_MQ_BUSY',
        `${maxWaitingCount} messages are waiting to be sent; await some sends before starting more`,
      )
    }
    this.#acceptedCount++
    if (message.orderKey === '') return this.#sendWithinLimits(message, startMs)
    const key = `${message.topic}/${message.orderKey}`
    const stored = Promise.resolve(this.#lastSends.get(key)).then(() =>
      this.#sendWithinLimits(message, startMs),
    )
    const forget = (): void => {
      if (this.#lastSends.get(key) === completion) this.#lastSends.delete(key)
    }
    const completion = stored.then(forget, forget)
    this.#lastSends.set(key, completion)
    return stored
  }

  recall(topic: string, recallHandle: string): Promise<boolean> {
    // The handle is `v1 TOPIC BROKER TIME ID`. A proxy inside a broker can recall only that
    // broker's messages.
    const [, , broker = ''] = Buffer.from(recallHandle, 'base64url').toString().split(' ')
    const attempt = async (): Promise<boolean> => {
      const { readable } = await this.#cluster.routeOf(topic)
      const origins = readable.get(broker) ?? [...readable.values()].flat()
      if (origins.length === 0) throw noBrokerError(topic)
      const session = await this.#cluster.sessionOf(origins, producerRole)
      await session
        .call('RecallMessage', { topic: resourceOf(this.#cluster.options, topic), recallHandle })
        .catch(throwRecallError)
      return true
    }
    return this.#cluster.persist(attempt).catch((error: unknown) => {
      if (isSetteeError(error, 'SETTEE_MQ_NOT_FOUND')) return false
      throw error
    })
  }

  /**
   * Supports one consumer for each topic and group. Its tags and signal must not change between
   * calls.
   */
  async receive(request: ReceiveRequest, signal: AbortSignal): Promise<readonly Delivery[]> {
    if (signal.aborted) return []
    const { topic, group } = request
    const key = `${topic}/${group}`
    if (!this.#roles.has(group)) this.#roles.set(group, { group, filters: new Map() })
    if (!this.#feeds.has(key))
      this.#feeds.set(key, new Feed(this.#cluster, this.#roles.get(group)!, request, signal))
    return this.#feeds.get(key)!.take(request)
  }

  settle(group: string, delivery: Delivery, outcome: Outcome): Promise<string> {
    return this.#feeds.get(`${delivery.message.topic}/${group}`)!.settle(delivery, outcome)
  }

  async close(): Promise<void> {
    const cluster = this.#cluster
    const timer = cluster.options.clock.after(closeLimitMs, () => cluster.close())
    await Promise.all(Array.from(this.#feeds.values(), (feed) => feed.close()))
    await cluster.leave()
    timer.cancel()
    cluster.close()
  }

  async #sendWithinLimits(message: Envelope, startMs: number): Promise<Stored> {
    const { clock, timeoutMs } = this.#cluster.options
    const chargedBytes = Math.max(message.body.length, maxSendBytes / maxSendCount)
    if (this.#mayStart) this.#countStart(chargedBytes)
    else
      await new Promise<void>((resolve) =>
        this.#waitingSends.push(() => resolve(this.#countStart(chargedBytes))),
      )
    try {
      if (clock.monotonic() - startMs < timeoutMs)
        return await this.#cluster.persist(() => this.#attempt(message), startMs)
      throw mqError(
        'SETTEE_MQ_UNREACHABLE',
        'RocketMQ did not accept the earlier messages in time, so this message was not sent',
      )
    } finally {
      this.#acceptedCount--
      this.#remainingBytes += chargedBytes
      this.#startWaitingSends()
    }
  }

  get #mayStart(): boolean {
    return this.#remainingBytes > 0 && this.#remainingStarts > 0
  }

  #countStart(chargedBytes: number): void {
    this.#remainingBytes -= chargedBytes
    if (--this.#remainingStarts > 0) return
    setImmediate(() => {
      this.#remainingStarts = maxSendsPerTurn
      this.#startWaitingSends()
    })
  }

  #startWaitingSends(): void {
    while (this.#mayStart && this.#waitingSends.length > 0) this.#waitingSends.shift()!()
  }

  async #attempt(message: Envelope): Promise<Stored> {
    const { topic, orderKey } = message
    const brokers = [...(await this.#routeFor(message)).writable.values()]
    if (brokers.length === 0) throw noBrokerError(topic)
    // Choose the proxy so that an order key always reaches the same broker. A proxy that runs
    // inside a broker stores the message in that broker, and a proxy in front of several brokers
    // chooses the broker itself.
    const origins =
      orderKey === '' ? brokers.flat() : brokers[(hash32(orderKey, 1) >>> 0) % brokers.length]!
    const session = await this.#cluster.sessionOf(origins, producerRole)
    const messages = [toMessage(message, this.#cluster.options.namespace)]
    const { entries } = await session.call('SendMessage', { messages })
    const { offset = 0, recallHandle = '' } = entries[0] ?? {}
    return { offset: message.deliverAt > 0 ? 0 : offset, recallHandle }
  }

  async #routeFor(message: Envelope): Promise<Route> {
    try {
      const route = await this.#cluster.routeOf(message.topic)
      checkRules(message, route)
      return route
    } catch (error) {
      throw isSetteeError(error, 'SETTEE_MQ_NOT_FOUND')
        ? missingTopic(message.topic, typeOf(message))
        : error
    }
  }
}

function noBrokerError(topic: string): Error {
  return mqError('SETTEE_MQ_UNREACHABLE', `no RocketMQ broker is available for topic "${topic}"`)
}

/**
 * RocketMQ reports all recall failures as internal errors, so they can be distinguished only by
 * their text.
 */
function throwRecallError(error: unknown): never {
  const text = messageOf(error)
  if (/timestamp invalid|too late/.test(text))
    throw mqError('SETTEE_MQ_NOT_FOUND', 'it is too late to recall the message')
  if (/handle is invalid|topic not match/.test(text))
    throw badOption('the recallHandle is not valid for this topic', 'recallHandle')
  if (!text.includes('operation is forbidden')) throw error
  throw unsupported(
    'recall',
    'cannot recall messages unless its brokers have recallMessageEnable=true',
  )
}
