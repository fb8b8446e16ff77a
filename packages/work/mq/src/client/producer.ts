/**
 * Sends messages. Inside a global transaction, the coordinator stores the message as the context of
 * a branch, and the branch's confirm sends it:
 *
 *     send ─► register the branch ─► … ─► commit ─► confirm: send, with the same id each time
 *                                         rollback ─► nothing was sent, nothing to do
 *
 * In the process of `tx.run`, the commit usually registers the branch, and the coordinator passes the
 * message to the embedded queue itself (server/carried-messages.ts).
 */
import { randomBytes } from 'node:crypto'
import { checkContext, type AppContext } from '@settee/boot/internal'
import {
  checkOptionNames,
  currentBusinessKey,
  currentContext,
  idConflict,
  isFirstUseInRequest,
  isSameContent,
  isSetteeError,
} from '@settee/kit/internal'
import { trackWork, writeTrace } from '@settee/kit/internal'
import type { Effect, OptionNames, RequestContext } from '@settee/kit/internal'
import { transactions } from '@settee/tx/internal/client'
import { createCarriedJoin, defineBranch, type JoinOptions } from '@settee/tx/internal/resource'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { identifyMessage, toContentHeader } from '../core/id-use.ts'
import { badOption, mqError } from '../errors.ts'
import type { Stored } from '../protocol/engine.ts'
import {
  checkEnvelope,
  checkSize,
  envelope,
  isValid,
  maxBodyBytes,
  type Envelope,
  type Property,
} from '../protocol/message.ts'
import { linkOf, type Link } from './link.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'
import { describeMessage } from './spans.ts'
import { checkBody, checkTopic, encodeBody, type Topic } from './topic.ts'

/** Options of {@link Producer.send}. */
export interface SendOptions {
  /** Search keys, such as `order-42`. The business key of the current request is added. */
  readonly keys?: readonly string[]
  /** A tag by which consumer groups can filter. */
  readonly tag?: string
  /**
   * Messages with the same order key are handled one at a time, in the order in which the queue
   * stored them; for transactions, that is the order of their commits. A dead letter blocks the
   * later messages of its key. At most 63 characters.
   */
  readonly orderKey?: string
  /** Delays delivery by this many ms. In a transaction, the delay starts at the commit. */
  readonly delayMs?: number
  /** Delays delivery until this time, by the queue's clock. */
  readonly deliverAt?: Date
  /** At most 16 KiB together with the keys and the trace headers. */
  readonly properties?: Readonly<Record<string, string>>
  /**
   * The embedded queue stores an id once, until 72 hours after its last use; see
   * {@link Sent.isDuplicate}. It refuses the id with another body, tag, order key or properties. A
   * recall frees the id. Up to 128 ASCII characters. Default: in a step, job or consumer, an id that
   * is the same in every attempt; otherwise a random one.
   */
  readonly id?: string
}

/** The result of {@link Producer.send}. */
export interface Sent {
  readonly id: string
  /**
   * The handle for {@link Producer.recall}. Empty unless the message is delayed and was sent
   * outside a transaction.
   */
  readonly recallHandle: string
  /**
   * Set if the queue already had this message under its id. The first delivery time stays. The first
   * send may have been this same call, if the client had to retry the request.
   * Never set with RocketMQ, which stores every send.
   */
  readonly isDuplicate?: true
}

/** Returned by {@link producer}. Its functions can be destructured. */
export interface Producer {
  /**
   * Sends a message, and resolves when the queue has it on disk. A body is limited to 4 MiB. Inside
   * `tx.run`, the message is sent if and only if the transaction commits. Seata's coordinator
   * stores only about 44 KiB of it.
   *
   * @throws SETTEE_MQ_BAD_OPTION, _BAD_BODY, _TOO_LARGE, _UNSUPPORTED, _FULL, _BUSY, _UNREACHABLE,
   *   SETTEE_ACCESS_DENIED, SETTEE_ID_CONFLICT: the message was not sent. SETTEE_MQ_UNCONFIRMED: it
   *   may have been stored; send it again with `details.id` as its `id`. In a transaction, also the
   *   errors of branch registration; let them roll the transaction back.
   */
  readonly send: <Body>(
    topic: Topic<Body>,
    body: NoInfer<Body>,
    options?: SendOptions,
  ) => Promise<Sent>
  /**
   * Cancels a delayed message. Returns false if it is already due, or belongs to another topic.
   * @throws SETTEE_MQ_UNSUPPORTED inside a transaction, because a rollback could not undo the
   *   recall.
   */
  readonly recall: (topic: Topic<unknown>, recallHandle: string) => Promise<boolean>
}

export const retryId: unique symbol = Symbol('retry id')
export const comparedProperties: unique symbol = Symbol('compared properties')

/** The options of `send` with those that only a relay needs. */
export interface RelaySendOptions extends SendOptions {
  /** A random id, which the relay repeats only within seconds. */
  readonly [retryId]?: string
  /** The properties that are the same in every repetition. Default: all. */
  readonly [comparedProperties]?: SendOptions['properties']
}

const optionNames: OptionNames<SendOptions> = {
  keys: true,
  tag: true,
  orderKey: true,
  delayMs: true,
  deliverAt: true,
  properties: true,
  id: true,
}

const maxClaimedIds = 10_000
const producerKey = Symbol('producer')

/**
 * Returns the application's producer. Call it at startup, not in a handler: after a restart, the
 * producer sends the messages of transactions that committed earlier.
 *
 * ```ts
 * serve(orderContract, fromContext((ctx) => {
 *   const tx = transactions(ctx)
 *   const { send } = producer(ctx)
 *   return {
 *     pay: (order) => tx.run({ name: 'pay' }, async () => {
 *       await debit(order)
 *       await send(orders, order, { orderKey: order.user })
 *     }),
 *   }
 * }))
 * ```
 */
export function producer(ctx: AppContext): Producer {
  checkContext('producer()', ctx)
  return ctx.share(producerKey, () => ({ value: new Sender(ctx), instance: {} }))
}

class Sender implements Producer {
  readonly #ctx: Pick<AppContext, 'clock' | 'tracer'>
  readonly #queueConnection: Link
  readonly #joinTransaction: (
    context: { message: string },
    options: JoinOptions,
  ) => Promise<unknown>
  /** With the counter appended, an id has 34 hex digits, like RocketMQ's. */
  readonly #idPrefix = `01${randomBytes(10).toString('hex').toUpperCase()}`
  /** The content hashes of the ids that callers gave in recent transactions, by xid, topic and id. */
  readonly #claimedIds = new Map<string, number>()
  #idCounter = 0
  readonly #isLate = isFirstUseInRequest()

  constructor(ctx: AppContext) {
    this.#ctx = { clock: ctx.clock, tracer: ctx.tracer }
    this.#queueConnection = linkOf(ctx)
    const [host, name] = [transactions(ctx), `mq:${ctx.identity.name}`]
    const join = defineBranch<{ message: string }>(host, {
      name,
      confirm: ({ message }) =>
        this.#queueConnection.engine.send(
          envelope.read(new ByteReader(Buffer.from(message, 'base64'))),
        ),
    })
    const isEmbedded = this.#queueConnection.system === 'settee'
    this.#joinTransaction = isEmbedded ? createCarriedJoin(host, name) : join
  }

  readonly send: Producer['send'] = (topic, body, options = {}) => {
    const context = currentContext()
    return trackWork('a send of a message', this.#send(topic, body, options, context), context)
  }

  readonly recall: Producer['recall'] = async (topic, recallHandle) => {
    const topicName = checkTopic(topic)
    if (currentContext().xid !== undefined) {
      throw mqError(
        'SETTEE_MQ_UNSUPPORTED',
        'a recall cannot be rolled back; call recall() after tx.run',
      )
    }
    if (typeof recallHandle !== 'string' || recallHandle === '' || recallHandle.length > 1000) {
      throw badOption(
        'recall() needs the recallHandle of a delayed message that was sent outside tx.run',
      )
    }
    return this.#queueConnection.engine.recall(topicName, recallHandle)
  }

  async #send(
    topic: Topic<unknown>,
    body: unknown,
    options: RelaySendOptions,
    context: RequestContext,
  ): Promise<Sent> {
    const topicName = checkTopic(topic)
    checkOptionNames<SendOptions>('send()', options, optionNames, badOption)
    const bytes = encodeBody(topic, body)
    checkSize('body', bytes.length, maxBodyBytes, 'bytes')
    const { tag, orderKey, [comparedProperties]: properties = options.properties } = options
    const effect = identifyMessage(topicName, body, { tag, orderKey, properties }, options.id)
    const id = effect === undefined ? (options[retryId] ?? this.#createId()) : effect.id
    const span = this.#ctx.tracer.open(
      'producer',
      `send ${toWrittenTopic(topicName)}`,
      context.span,
    )
    describeMessage(span, this.#queueConnection.system, topicName, id)
    try {
      const messageContext = span === undefined ? context : { ...context, span }
      let message = this.#createEnvelope(topicName, id, bytes, options, messageContext)
      if (effect !== undefined && this.#queueConnection.system === 'settee')
        message = { ...message, trace: [...message.trace, toContentHeader(effect)] }
      checkEnvelope(message)
      if (topic.schema !== undefined) await checkBody(topic, body)
      const stored = await (message.xid === ''
        ? this.#queueConnection.engine.send(message)
        : this.#addToTransaction(message, effect))
      span?.end()
      const sent = { id, recallHandle: stored.recallHandle }
      // A random id can be a duplicate only because of our own retry, so that is not reported.
      return effect !== undefined && stored.isDuplicate ? { ...sent, isDuplicate: true } : sent
    } catch (cause) {
      span?.end(cause)
      effect?.release()
      if (effect !== undefined && isSetteeError(cause, 'SETTEE_MQ_CONFLICT'))
        throw idConflict(effect, `a message of topic "${topic.name}"`)
      if (!isSetteeError(cause, 'SETTEE_MQ_UNCONFIRMED')) throw cause
      const message = `${cause.message}; the message may have been stored, so send it again with the id ${id}`
      throw mqError('SETTEE_MQ_UNCONFIRMED', message, { details: { id } })
    }
  }

  #createId(): string {
    return this.#idPrefix + (this.#idCounter++).toString(16).toUpperCase().padStart(12, '0')
  }

  #createEnvelope(
    topic: string,
    id: string,
    body: Uint8Array,
    options: SendOptions,
    context: RequestContext,
  ): Envelope {
    const { keys = [], tag = '', orderKey = '', delayMs = 0, deliverAt, properties = {} } = options
    if (typeof keys !== 'object') throw badOption('keys must be an array of strings', 'key')
    if (typeof delayMs !== 'number') throw badOption('delayMs must be a number of milliseconds')
    if (properties instanceof Map || properties instanceof Headers)
      throw badOption('properties must be a plain object; use Object.fromEntries', 'property')
    const businessKey = currentBusinessKey(context)
    const isNewKey = isValid('key', businessKey) && !keys.includes(businessKey!)
    const isTraced = context.span !== undefined || context.baggage !== undefined
    return {
      topic,
      id,
      tag,
      keys: isNewKey ? [...keys, businessKey!] : [...keys],
      orderKey,
      deliverAt: deliverAt === undefined ? 0 : Math.max(Number(deliverAt), 1),
      // A negative delay, such as the time left until a past deadline, means no delay.
      delayMs: Math.max(Math.ceil(delayMs), 0),
      properties: toProperties(properties),
      trace: isTraced ? toProperties(writeTrace(context, 'message')) : [],
      xid: context.xid ?? '',
      producer: this.#queueConnection.client,
      bornAt: Math.floor(this.#ctx.clock.now()),
      originTopic: '',
      isGzip: false,
      body,
    }
  }

  async #addToTransaction(
    message: Envelope,
    effect: Effect | undefined,
  ): Promise<Omit<Stored, 'offset'>> {
    if (this.#isLate) {
      throw mqError(
        'SETTEE_MQ_UNSUPPORTED',
        'producer(ctx) was first called within a request, so after a restart nothing would send the ' +
          'messages of committed transactions; call producer(ctx) once when the application starts',
      )
    }
    const writer = new ByteWriter()
    envelope.write(writer, message)
    const { engine, system } = this.#queueConnection
    await engine.check?.(message)
    const claimKey =
      effect !== undefined && engine.hasId ? `${message.xid} ${message.topic} ${message.id}` : ''
    // Query the queue first and claim the id afterwards, so that two concurrent sends with the same
    // id cannot both pass this check.
    if (
      claimKey !== '' &&
      ((await engine.hasId!(message.topic, message.id, effect!.contentHash)) ||
        !this.#claim(claimKey, effect!))
    )
      return { recallHandle: '', isDuplicate: true }
    const summary = `send ${message.id} to ${toWrittenTopic(message.topic)}`
    const orderKey = message.orderKey === '' ? undefined : `mq:${message.topic}/${message.orderKey}`
    // The access rules do not apply to RocketMQ.
    const requiredRight = system === 'settee' ? (['send', message.topic] as const) : undefined
    try {
      await this.#joinTransaction(
        { message: writer.bytes().toString('base64') },
        { summary, orderKey, lane: message.topic, requiredRight },
      )
    } catch (error) {
      this.#claimedIds.delete(claimKey)
      throw error
    }
    return { recallHandle: '' }
  }

  /** Returns false if the id was already claimed. Throws SETTEE_MQ_CONFLICT for other content. */
  #claim(claimKey: string, { contentHash }: Effect): boolean {
    const claimedIds = this.#claimedIds
    const claimedHash = claimedIds.get(claimKey)
    if (!isSameContent(claimedHash, contentHash))
      throw mqError('SETTEE_MQ_CONFLICT', 'the transaction has a different message with this id')
    if (claimedHash !== undefined) return false
    claimedIds.set(claimKey, contentHash)
    if (claimedIds.size > maxClaimedIds) claimedIds.delete(claimedIds.keys().next().value!)
    return true
  }
}

function toProperties(texts: Readonly<Record<string, string>>): Property[] {
  return Object.entries(texts).map(([name, value]) => ({ name, value }))
}
