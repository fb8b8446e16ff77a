/**
 * Consumes one subscription: turns each message into a CloudEvent, chooses its route, and turns the
 * application's response into the message's outcome.
 */
import { isSetteeError, longestTimerMs, messageOf, sleep } from '@settee/kit/internal'
import type { Message } from '@settee/mq/internal'
import { createRelay, OutcomeError, toPlainJson } from '@settee/mq/internal/relay'
import type { Relay, RelayedBody } from '@settee/mq/internal/relay'
import { writeContext } from '../api/context.ts'
import { downPauseMs } from '../application/channel.ts'
import { metrics } from '../metrics.ts'
import { asJsonText, splitJsonObject } from '../protocol/json.ts'
import type { BlockHost } from '../block-host.ts'
import { Batcher } from './batcher.ts'
import { binaryType, formatEvent, isEventProperty, jsonType, loadEvent } from './cloud-event.ts'
import {
  parseEvent,
  setText,
  textOf,
  toBrokerBytes,
  toBuffer,
  type CloudEvent,
} from './cloud-event.ts'
import type { Deliver, Delivery, Verdict } from './delivery.ts'
import { parseExactly } from './match.ts'
import type { Publisher } from './publisher.ts'
import type { Subscription } from './subscription.ts'

/** The transport reports a timeout first, so that the event can go to the dead-letter topic. */
const timeoutMarginMs = 15_000

export class Subscriber {
  readonly #subscription: Subscription
  readonly #relay: Relay
  readonly #runtime: BlockHost
  readonly #publisher: Publisher
  readonly #deliver: Deliver
  readonly #batcher: Batcher | undefined
  #isDown = false
  #hasDiscarded = false

  /** @throws SETTEE_MQ_BAD_OPTION. */
  constructor(
    runtime: BlockHost,
    publisher: Publisher,
    subscription: Subscription,
    deliver: Deliver,
    onReceiveError: (error: unknown) => void,
  ) {
    const { ctx, config } = runtime
    const { component, topic, bulk } = subscription
    const { appTimeoutMs, maxBodyBytes: maxBytes } = config.limits
    const handlingMs = (component.inbound.timeoutMs ?? appTimeoutMs) + (bulk?.maxWaitMs ?? 0)
    const timeoutMs = Math.min(handlingMs + timeoutMarginMs, longestTimerMs)
    const options = { ...subscription.options, timeoutMs }
    this.#subscription = subscription
    this.#runtime = runtime
    this.#publisher = publisher
    this.#deliver = deliver
    this.#batcher = bulk && new Batcher({ ...bulk, maxBytes }, ctx.clock, (all) => this.#send(all))
    const queueTopic = component.queueNameOf(topic)
    this.#relay = createRelay(ctx, queueTopic, options, this.#handle, onReceiveError)
  }

  start(): void {
    this.#relay.start()
  }

  stop(): Promise<void> {
    const stopped = this.#relay.stop(this.#runtime.config.limits.drainTimeoutMs)
    this.#batcher?.flushAll()
    return stopped
  }

  readonly #handle = async (body: RelayedBody, message: Message): Promise<void> => {
    const { clock, log } = this.#runtime.ctx
    const { topic, deadLetterTopic, lastAttempt, component } = this.#subscription
    const { stored, event } = this.#readEvent(body, message)
    const properties = Object.fromEntries(
      Object.entries(message.properties).filter(
        ([name]) => !isEventProperty(name) && !/^tx[-_]xid$/i.test(name),
      ),
    )
    const target = deadLetterTopic && component.queueNameOf(deadLetterTopic)
    const { idempotencyKey: key, attempt } = message
    // An earlier attempt may have forwarded the event, and ended before its acknowledgement.
    if (target && attempt > lastAttempt && (await this.#publisher.hasForwarded(target, key))) return
    const hasExpired = Date.parse(textOf(stored, 'expiration')) <= clock.now()
    const verdict: Verdict = hasExpired
      ? { status: 'DROP', reason: 'the event has expired' }
      : await this.#route(event, properties, message)
    const { status, reason } = verdict
    if (status === 'DOWN') {
      if (!this.#isDown) log.warn(`events of topic "${topic}" wait in the queue: ${reason}`)
      this.#isDown = true
      await sleep(downPauseMs, clock)
      throw new OutcomeError('release', reason)
    }
    this.#isDown = false
    if (status === 'SUCCESS') return
    this.#throwUnlessFinal(verdict, message)
    if (target) await this.#publisher.forward(target, stored, properties, key)
    this.#giveUp(verdict, hasExpired, message)
  }

  /** Throws if the event will be delivered again, and so must not also become a dead letter. */
  #throwUnlessFinal({ status, reason, failedStatus, isCutOff }: Verdict, message: Message): void {
    const { deadLetterTopic, lastAttempt, component } = this.#subscription
    // After an abort the queue has the event back. In a stop, the application may have ended first.
    if (message.signal.aborted || (isCutOff && this.#runtime.closing.aborted))
      throw new OutcomeError('release', reason)
    if (status !== 'RETRY') return
    const isRetried =
      failedStatus === undefined || (component.inbound.retry?.matches(failedStatus) ?? true)
    if (isRetried && (deadLetterTopic === '' || message.attempt < lastAttempt))
      throw new Error(reason)
  }

  #giveUp(
    { status, reason, isUnrouted }: Verdict,
    hasExpired: boolean,
    { id: messageId }: Message,
  ): void {
    const { meter, log } = this.#runtime.ctx
    const { topic, deadLetterTopic } = this.#subscription
    const cause = hasExpired ? 'expired' : status === 'RETRY' ? 'failed' : 'dropped'
    metrics.bind(meter, 'settee_runtime_undelivered_events_total', { topic, cause }).add(1)
    if (deadLetterTopic === '' && status !== 'DROP') throw new OutcomeError('dead', reason)
    // A rule may leave out most events of a topic.
    const isRoutine = deadLetterTopic === '' && isUnrouted === true
    if (isRoutine && this.#hasDiscarded) return
    this.#hasDiscarded ||= isRoutine
    const action = deadLetterTopic === '' ? 'discarded' : `sent to topic "${deadLetterTopic}"`
    const rest = isRoutine ? '; further such events are only counted' : ''
    log.warn(`an event was ${action}: ${reason}${rest}`, { topic, messageId })
  }

  async #route(event: CloudEvent, properties: object, message: Message): Promise<Verdict> {
    const { rules, matches, pubsubName } = this.#subscription
    const fields = matches.some(Boolean) && parseExactly(formatEvent(event))
    for (const [at, { match, path }] of rules.entries()) {
      const isMatch = matches[at] === undefined || matches[at](fields)
      if (isMatch === false) continue
      if (isMatch !== true)
        return {
          status: 'UNDELIVERABLE',
          reason: `a field of the rule ${match} is missing or has another type`,
        }
      const metadata = {
        ...properties,
        pubsubname: pubsubName,
        'settee-idempotency-key': message.idempotencyKey,
        'settee-attempt': String(message.attempt),
      }
      const delivery = { event, path, metadata, signal: message.signal }
      if (this.#batcher === undefined) return (await this.#send([delivery]))[0]!
      return this.#batcher.add(delivery, message.orderKey !== '' || this.#runtime.closing.aborted)
    }
    return { status: 'DROP', reason: 'no routing rule matches it', isUnrouted: true }
  }

  /** Applies the timeout and the circuit breaker of the component. The queue makes the retries. */
  async #send(deliveries: readonly Delivery[]): Promise<readonly Verdict[]> {
    try {
      return await this.#subscription.component.inbound.attempt(
        (limit) => this.#deliver(deliveries, limit),
        (verdicts) => verdicts.some(({ status }) => status === 'RETRY' || status === 'DOWN'),
      )
    } catch (error) {
      const isOpen = isSetteeError(error, 'SETTEE_RUNTIME_CIRCUIT_OPEN')
      if (!isOpen && !isSetteeError(error, 'SETTEE_RUNTIME_POLICY_TIMEOUT')) throw error
      return deliveries.map(() => ({ status: isOpen ? 'DOWN' : 'RETRY', reason: messageOf(error) }))
    }
  }

  /** Returns the event as it was published, and as this subscription receives it. */
  #readEvent({ bytes, producer }: RelayedBody, message: Message) {
    const { pubsubName, topic, isRaw } = this.#subscription
    const loaded = loadEvent(toBuffer(bytes), message.properties)
    const isWrapped = loaded.attributes.has('source')
    const stored = isWrapped || isRaw ? loaded : wrapPlainBody(loaded)
    const { traceparent = '', tracestate = '' } = writeContext('http')
    const defaults = {
      specversion: '1.0',
      id: message.id,
      source: producer.split('@', 1)[0] || 'Dapr',
      type: 'com.dapr.event.sent',
      time: message.sentAt.toISOString(),
    }
    const complete = (event: CloudEvent, values: object): CloudEvent => {
      for (const [name, value] of Object.entries(values))
        if (!event.attributes.has(name)) setText(event, name, value as string)
      return event
    }
    complete(stored, defaults)
    const trace = textOf(stored, 'traceparent') || textOf(stored, 'traceid') || traceparent
    const route = { topic, pubsubname: pubsubName, traceid: trace, traceparent: trace, tracestate }
    const event = complete({ ...stored, attributes: new Map(stored.attributes) }, route)
    if (!isRaw) return { stored, event }
    // As in Dapr, a raw subscription gets everything that the publisher has sent, as bytes.
    const data = isWrapped ? toBrokerBytes(event) : stored.data
    const attributes = { ...defaults, ...route, datacontenttype: binaryType }
    return { stored, event: complete({ attributes: new Map(), data }, attributes) }
  }
}

/** Makes an event of a body that was published raw, or by a TypeScript or RocketMQ producer. */
function wrapPlainBody(event: CloudEvent): CloudEvent {
  const hasType = event.attributes.has('datacontenttype')
  try {
    const data = hasType ? event.data : toBuffer(toPlainJson(event.data))
    const json = asJsonText(data)
    const fields = json?.includes('"specversion"') ? splitJsonObject(json) : undefined
    if (fields?.has('specversion') && fields.has('type')) {
      const inner = parseEvent(data)
      const expiration = textOf(event, 'expiration')
      if (expiration !== '') setText(inner, 'expiration', expiration)
      return inner
    }
    if (!hasType) setText(event, 'datacontenttype', json === undefined ? binaryType : jsonType)
    return { ...event, data }
  } catch (error) {
    throw new OutcomeError('dead', `the body cannot be made a CloudEvent: ${messageOf(error)}`)
  }
}
