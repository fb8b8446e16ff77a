/** What a handler learns of its message, and what Settee derives its keys and ids from. */
import { AttemptLog, bindWork, currentWork, handlerInfo } from '@settee/kit/internal'
import type {
  Clock,
  HandlerContext,
  HandlerInfo,
  Logger,
  RequestContext,
} from '@settee/kit/internal'
import type { Delivery } from '../protocol/engine.ts'

/** The metadata that a handler receives with the body. */
export interface Message extends HandlerContext {
  /** The same in every attempt and replay. */
  readonly id: string
  /** As it was given to `topic()`. */
  readonly topic: string
  readonly group: string
  /** For a dead letter in `%DLQ%GROUP`, the topic to which it was first sent. Otherwise empty. */
  readonly originTopic: string
  /**
   * Identifies this message for this group, or with `broadcast` for this instance. A barrier uses it
   * to detect repeated deliveries.
   */
  readonly idempotencyKey: string
  /** Empty if the message has no tag. The same applies to `orderKey`. */
  readonly tag: string
  readonly orderKey: string
  readonly keys: readonly string[]
  readonly properties: Readonly<Record<string, string>>
  /** When the message was sent, by the producer's clock. */
  readonly sentAt: Date
  /**
   * Aborts when the handler times out, the lease is lost, or the drain limit is reached at
   * shutdown.
   */
  readonly signal: AbortSignal
}

/** One attempt to handle a message. */
export interface Attempt {
  delivery: Delivery
  readonly context: RequestContext
  /** Created on first use of the signal. */
  controller: AbortController | undefined
  hasSucceeded: boolean
  /** Created on first use. */
  notes: AttemptLog | undefined
}

/** What all messages of one consumer share. */
export interface Reception {
  readonly topic: string
  readonly group: string
  /** What tells the instances of a broadcast consumer apart; otherwise empty. */
  readonly instance: string
  readonly clock: Clock
  readonly log: Logger
}

export class HandledMessage implements Message {
  readonly id: string
  readonly topic: string
  readonly group: string
  readonly originTopic: string
  readonly idempotencyKey: string
  readonly tag: string
  readonly orderKey: string
  readonly keys: readonly string[]
  readonly properties: Readonly<Record<string, string>>
  readonly attempt: number
  readonly isLastAttempt: boolean
  readonly sentAt: Date
  readonly #attempt: Attempt
  readonly #reception: Reception

  constructor(own: Attempt, reception: Reception, isLastAttempt: boolean) {
    const { topic, group, instance } = (this.#reception = reception)
    const { message, attempt, failure } = own.delivery
    this.id = message.id
    this.topic = topic
    this.group = group
    this.originTopic = message.originTopic
    // An id is unique only within the topic to which the message was first sent.
    const origin = message.originTopic && `:${message.originTopic}`
    // What `onFailure` does is no repetition of what the handler has done.
    const purpose = failure === undefined ? '' : '!failure'
    this.idempotencyKey = `${message.topic}${origin}/${group}${instance}${purpose}/${message.id}`
    this.tag = message.tag
    this.orderKey = message.orderKey
    this.keys = message.keys
    this.properties = Object.fromEntries(message.properties.map(({ name, value }) => [name, value]))
    this.attempt = attempt
    this.isLastAttempt = isLastAttempt
    this.sentAt = new Date(message.bornAt)
    this.#attempt = own
    bindWork(own.context, this)
  }

  get [currentWork](): this {
    return this
  }

  get [handlerInfo](): HandlerInfo {
    const { delivery, hasSucceeded } = this.#attempt
    return { kind: 'consumer', createdAtMs: delivery.message.bornAt, mayRepeat: !hasSucceeded }
  }

  get signal(): AbortSignal {
    return (this.#attempt.controller ??= new AbortController()).signal
  }

  /** A getter, so that it can be destructured and costs other messages nothing. */
  get log(): Message['log'] {
    return (text, fields) => {
      const { topic, group, clock, log } = this.#reception
      log.info(text, { topic, group, messageId: this.id, attempt: this.attempt, ...fields })
      this.#notes.write(clock.now(), text, fields)
    }
  }

  get progress(): Message['progress'] {
    return (done, total) => this.#notes.progress(done, total)
  }

  get #notes(): AttemptLog {
    return (this.#attempt.notes ??= new AttemptLog())
  }
}
