/**
 * Consumes one subscription: turns each message into a CloudEvent, chooses its route, and turns the
 * application's response into the message's outcome.
 */
import { isSetteeError, messageOf, sleep } from '@settee/kit/internal'
import type { Message } from '@settee/mq/internal'
import { createRelay, OutcomeError, toPlainJson } from '@settee/mq/internal/relay'
import type { Relay, RelayedBody } from '@settee/mq/internal/relay'
import { writeContext } from '../api/context.ts'
import { downPauseMs } from '../application/channel.ts'
import { metrics } from '../metrics.ts'
import { asJsonText, splitJsonObject } from '../protocol/json.ts'
import type { BlockHost } from '../block-host.ts'
import { binaryType, formatEvent, isEventProperty, jsonType, loadEvent } from './cloud-event.ts'
import { parseEvent, setText, textOf, toBuffer, type CloudEvent } from './cloud-event.ts'
import { parseExactly } from './match.ts'
import type { Publisher } from './publisher.ts'
import type { Subscription } from './subscription.ts'

export interface Delivery {
  readonly event: CloudEvent
  readonly path: string
  /** The properties of the message, with its idempotency key and attempt number. */
  readonly metadata: Readonly<Record<string, string>>
  readonly signal: AbortSignal
}

export interface Verdict {
  /** `DOWN` means that the application has not received the event. */
  readonly status: 'SUCCESS' | 'RETRY' | 'DROP' | 'DOWN'
  readonly reason: string
}

/** If it rejects, the attempt fails, but the event does not go to the dead-letter topic. */
export type Deliver = (delivery: Delivery) => Promise<Verdict>

/** The transport reports a timeout first, so that the event can go to the dead-letter topic. */
const timeoutMarginMs = 15_000

export class Subscriber {
  readonly subscription: Subscription
  readonly relay: Relay
  /** Called each time that the access rules refuse the subscription. It keeps trying. */
  onDenied: ((error: Error) => void) | undefined
  readonly #runtime: BlockHost
  readonly #publisher: Publisher
  readonly #deliver: Deliver
  #isDown = false

  /** @throws SETTEE_MQ_BAD_OPTION. */
  constructor(
    runtime: BlockHost,
    publisher: Publisher,
    subscription: Subscription,
    deliver: Deliver,
  ) {
    const { ctx, config } = runtime
    const timeoutMs = config.limits.appTimeoutMs + timeoutMarginMs
    const options = { ...subscription.options, timeoutMs }
    this.subscription = subscription
    this.#runtime = runtime
    this.#publisher = publisher
    this.#deliver = deliver
    this.relay = createRelay(
      ctx,
      subscription.component.queueNameOf(subscription.topic),
      options,
      this.#handle,
      (error) => {
        if (isSetteeError(error, 'SETTEE_ACCESS_DENIED')) this.onDenied?.(error)
      },
    )
  }

  readonly #handle = async (body: RelayedBody, message: Message): Promise<void> => {
    const { clock, log } = this.#runtime.ctx
    const { topic, deadLetterTopic, lastAttempt } = this.subscription
    const { stored, event } = this.#readEvent(body, message)
    const properties = Object.fromEntries(
      Object.entries(message.properties).filter(
        ([name]) => !isEventProperty(name) && !/^tx[-_]xid$/i.test(name),
      ),
    )
    const hasExpired = Date.parse(textOf(stored, 'expiration')) <= clock.now()
    const { status, reason } = hasExpired
      ? { status: 'DROP', reason: 'the event has expired' }
      : await this.#route(event, properties, message)
    if (status === 'DOWN') {
      if (!this.#isDown) log.warn(`events of topic "${topic}" wait in the queue: ${reason}`)
      this.#isDown = true
      await sleep(downPauseMs, clock)
      throw new OutcomeError('release', reason)
    }
    this.#isDown = false
    if (status === 'SUCCESS') return
    if (status === 'RETRY' && (deadLetterTopic === '' || message.attempt < lastAttempt))
      throw new Error(reason)
    if (deadLetterTopic !== '')
      await this.#publisher.forward(
        this.subscription.component.queueNameOf(deadLetterTopic),
        stored,
        properties,
        message.idempotencyKey,
      )
    const cause = hasExpired ? 'expired' : status === 'DROP' ? 'dropped' : 'failed'
    const { meter } = this.#runtime.ctx
    metrics.bind(meter, 'settee_runtime_undelivered_events_total', { topic, cause }).add(1)
    if (deadLetterTopic === '' && !hasExpired) throw new OutcomeError('dead', reason)
    const action = deadLetterTopic === '' ? 'discarded' : `sent to topic "${deadLetterTopic}"`
    log.warn(`an event was ${action}: ${reason}`, { topic, messageId: message.id })
  }

  async #route(event: CloudEvent, properties: object, message: Message): Promise<Verdict> {
    const { rules, matches } = this.subscription
    const fields = matches[0] && parseExactly(formatEvent(event))
    for (const [at, { match, path }] of rules.entries()) {
      const isMatch = matches[at] === undefined || matches[at](fields)
      if (isMatch === false) continue
      if (isMatch !== true)
        return {
          status: 'DROP',
          reason: `a field of the rule ${match} is missing or has another type`,
        }
      const metadata = {
        ...properties,
        'settee-idempotency-key': message.idempotencyKey,
        'settee-attempt': String(message.attempt),
      }
      return this.#deliver({ event, path, metadata, signal: message.signal })
    }
    return { status: 'DROP', reason: 'no routing rule matches the event; add a default route' }
  }

  /** Returns the event as it was published, and as this subscription receives it. */
  #readEvent({ bytes, producer }: RelayedBody, message: Message) {
    const { pubsubName, topic, isRaw } = this.subscription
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
    const data = isWrapped ? Buffer.from(formatEvent(event)) : stored.data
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
