/** Ends half messages, and asks the members of a producer group about those that stay open. */
import { ByteWriter } from '@settee/wire/internal'
import { producerGroupOf } from '../../core/queue-id.ts'
import { nameOf, type Half } from '../../core/state.ts'
import { badOption, mqError } from '../../errors.ts'
import { checkText, type Envelope } from '../../protocol/message.ts'
import { brokerName, requestCodes, responseCodes, sysFlags } from '../protocol/codes.ts'
import { readInteger, readText, type Command, type Frame } from '../protocol/frame.ts'
import { encodeProperty, senderIdOf } from '../protocol/properties.ts'
import { encodeStoredMessage, formatOffsetId } from '../protocol/stored-message.ts'
import { noOffset, parsePhysicalOffset, queueOf } from '../queues.ts'
import type { Client, RequestApi } from './client.ts'
import type { ServerContext } from './server-context.ts'

/** The progress of the checks of one half message. It is not persisted. */
interface CheckProgress {
  /** Undefined for a message of a gRPC producer, which its own listener checks. */
  readonly group: string | undefined
  readonly sender: Client | undefined
  count: number
  /** In queue time. */
  nextMs: number
}

export class TransactionApi implements RequestApi {
  readonly #context: ServerContext
  readonly #progress = new WeakMap<Half, CheckProgress>()
  /** When to try again to read a message that could not be read, in queue time. */
  readonly #retryMs = new WeakMap<Half, number>()
  #isChecking = false
  #isStopped = false

  readonly handlers = { [requestCodes.endTransaction]: this.#end.bind(this) }

  constructor(context: ServerContext) {
    this.#context = context
  }

  /** Notes the sender of the half message with this name. */
  onHalf(name: string, message: Envelope, sender: Client): void {
    const half = this.#context.broker.state.halves.get(name)
    if (half === undefined) return
    this.#progress.set(half, { group: producerGroupOf(message), sender, count: 0, nextMs: 0 })
  }

  tick(): void {
    if (this.#isChecking) return
    this.#isChecking = true
    void this.#checkDueHalves().finally(() => (this.#isChecking = false))
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Only clients from 5.0 on name the topic, so it is taken from the physical offset. */
  async #end({ fields }: Frame, client: Client): Promise<Command> {
    const { broker } = this.#context
    const outcome = readInteger(fields, 'commitOrRollback')
    const id = fields.transactionId || readText(fields, 'msgId')
    checkText('id', id)
    const { topicId = 0 } = parsePhysicalOffset(readText(fields, 'commitLogOffset')) ?? {}
    const topic = broker.state.topicsById.get(topicId)
    if (topic === undefined) throw mqError('SETTEE_MQ_NOT_FOUND', `there is no half message ${id}`)
    const half = broker.state.halves.get(nameOf(topic, id))
    // The sender may end its half message even if its right has been withdrawn since.
    if (half === undefined || this.#progress.get(half)?.sender !== client)
      client.access.require('send', topic.name)
    if (outcome === sysFlags.commit || outcome === sysFlags.rollback)
      await broker.endHalf(topic.name, id, outcome === sysFlags.commit)
    else if (outcome !== 0) throw badOption(`commitOrRollback must be 0, 8 or 12, not ${outcome}`)
    return { code: responseCodes.SUCCESS }
  }

  /** The number of checks per message is not limited. One body is in memory at a time. */
  async #checkDueHalves(): Promise<void> {
    const { broker, ctx, config } = this.#context
    const nowMs = broker.store.steadyMs
    const dueHalves = broker.state.halves
      .values()
      .filter((half) => Math.max(half.checkAtMs, this.#progress.get(half)?.nextMs ?? 0) <= nowMs)
      .filter((half) => (this.#retryMs.get(half) ?? 0) <= nowMs)
      .toArray()
    let failure: unknown
    for (const half of dueHalves) {
      if (this.#isStopped) return
      try {
        await this.#check(half)
      } catch (error) {
        failure = error
        this.#retryMs.set(half, nowMs + config['check-every'])
      }
    }
    if (failure !== undefined && !this.#isStopped) ctx.log.error(failure)
  }

  async #check(half: Half): Promise<void> {
    const { broker, config, counts } = this.#context
    let progress = this.#progress.get(half)
    if (progress !== undefined && this.#chooseProducer(half, progress) === undefined) return
    const message = await this.#read(half)
    if (message === undefined) return
    if (progress === undefined) {
      const group = producerGroupOf(message)
      progress = { group, sender: undefined, count: 0, nextMs: group === undefined ? Infinity : 0 }
      this.#progress.set(half, progress)
    }
    const client = this.#chooseProducer(half, progress)
    if (!client?.notify(createCheck(half, message, progress, client))) return
    counts.transactionChecks++
    progress.count++
    progress.nextMs = broker.store.steadyMs + config['check-every']
  }

  /** Returns undefined if the message has ended meanwhile. */
  async #read(half: Half): Promise<Envelope | undefined> {
    const { state, store } = this.#context.broker
    const isOpen = (): boolean => state.halves.get(nameOf(half.topic, half.id)) === half
    await store.durable()
    if (!isOpen()) return undefined
    const [content] = await store.read([half.entry])
    if (!isOpen()) return undefined
    if (content instanceof Error) throw content
    return content!.message
  }

  /**
   * Any other producer would drop the check silently. The first check goes to the sender, and later
   * ones to the members in turn.
   */
  #chooseProducer({ topic }: Half, { group, sender, count }: CheckProgress): Client | undefined {
    const members = [...this.#context.clients.producersOf(group ?? '')].filter(
      (one) =>
        !one.connection.isCongested && (one === sender || !one.access.check('send', topic.name)),
    )
    const first = sender === undefined ? 0 : Math.max(members.indexOf(sender), 0)
    return members[(first + count) % members.length]
  }
}

function createCheck(
  { topic, id, entry }: Half,
  message: Envelope,
  { group = '', count }: CheckProgress,
  { storeHost }: Client,
): Command {
  const writer = new ByteWriter()
  encodeStoredMessage(writer, {
    message,
    topicId: topic.id,
    offset: noOffset,
    topic: topic.name,
    queueId: queueOf(topic.queues, message, 0),
    queueOffset: 0,
    storedAt: entry.at,
    storeHost,
    reconsumeTimes: 0,
    extraProperties:
      encodeProperty('TRAN_MSG', 'true') +
      encodeProperty('PGROUP', group) +
      encodeProperty('TRANSACTION_CHECK_TIMES', count + 1),
  })
  const offsetMsgId = formatOffsetId(storeHost, topic.id, noOffset)
  const fields = {
    topic: topic.name,
    bname: brokerName,
    commitLogOffset: BigInt(`0x${offsetMsgId.slice(16)}`).toString(),
    tranStateTableOffset: '0',
    msgId: senderIdOf(id),
    transactionId: id,
    offsetMsgId,
  }
  return { code: requestCodes.checkTransaction, fields, body: writer.bytes() }
}
