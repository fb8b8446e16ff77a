/** Ends half messages, and asks the members of a producer group about those that stay open. */
import { nameOf, type Half } from '@settee/mq/internal/broker'
import { badOption, checkText, mqError, removeSuffix } from '@settee/mq/internal/protocol'
import type { Envelope } from '@settee/mq/internal/protocol'
import { ByteWriter } from '@settee/wire/internal'
import { HalfChecker, type CheckProgress } from '../../server/half-checker.ts'
import { brokerName, requestCodes, responseCodes, sysFlags } from '../protocol/codes.ts'
import { readInteger, readText, type Command, type Frame } from '../protocol/frame.ts'
import { encodeProperty } from '../protocol/properties.ts'
import { encodeStoredMessage, formatOffsetId } from '../protocol/stored-message.ts'
import { noOffset, parsePhysicalOffset, queueOf } from '../queues.ts'
import type { Client, RequestApi } from './client.ts'
import type { ServerContext } from './server-context.ts'

export class TransactionApi implements RequestApi {
  readonly #context: ServerContext
  readonly #checker: HalfChecker<Client>

  readonly handlers = { [requestCodes.endTransaction]: this.#end.bind(this) }

  constructor(context: ServerContext) {
    this.#context = context
    this.#checker = new HalfChecker(context.broker, {
      everyMs: context.config['check-every'],
      createChooser: () => this.#createChooser(),
      send(client, half, message, count) {
        const isSent =
          !client.connection.isCongested && client.notify(createCheck(half, message, count, client))
        if (isSent) context.counts.transactionChecks++
        return isSent
      },
      onError: (error) => context.ctx.log.error(error),
    })
  }

  /** Notes the sender of the half message with this name. */
  onHalf(name: string, sender: Client): void {
    const half = this.#context.broker.state.halves.get(name)
    if (half !== undefined) this.#checker.onSent(half, sender.serial)
  }

  tick(): void {
    this.#checker.tick()
  }

  stop(): void {
    this.#checker.stop()
  }

  /** Only clients from 5.0 on name the topic, so it is taken from the physical offset. */
  async #end({ fields }: Frame, client: Client): Promise<Command> {
    const { broker } = this.#context
    const outcome = readInteger(fields, 'commitOrRollback')
    const id = fields.transactionId || readText(fields, 'msgId')
    checkText('id', id)
    const { topicId = 0 } =
      parsePhysicalOffset(readText(fields, 'commitLogOffset'), broker.state) ?? {}
    const topic = broker.state.topicsById.get(topicId)
    if (topic === undefined) throw mqError('SETTEE_MQ_NOT_FOUND', `there is no half message ${id}`)
    const half = broker.state.halves.get(nameOf(topic, id))
    // The sender may end its half message even if its right has been withdrawn since.
    if (this.#checker.senderOf(half) !== client.serial) client.access.require('send', topic.name)
    if (fields.producerGroup && half?.group !== undefined && fields.producerGroup !== half.group)
      throw mqError('SETTEE_MQ_REFUSED', `half message ${id} belongs to another producer group`)
    this.#checker.onAnswer(half, client)
    if (outcome === sysFlags.commit || outcome === sysFlags.rollback)
      await broker.endHalf(topic.name, id, outcome === sysFlags.commit)
    else if (outcome !== 0) throw badOption(`commitOrRollback must be 0, 8 or 12, not ${outcome}`)
    return { code: responseCodes.SUCCESS }
  }

  /**
   * Any other producer would drop the check silently. The first check goes to the sender, and later
   * ones to the members in turn.
   */
  #createChooser(): (half: Half, progress: CheckProgress) => Client | undefined {
    const cache = new Map<string, { members: Client[]; first: number }>()
    return ({ topic, group = '' }, { sender, turn }) => {
      const producers = this.#context.clients.producersOf(group)
      if (producers.size === 0) return undefined
      const key = `${topic.id} ${sender} ${group}`
      if (!cache.has(key)) {
        const members = [...producers].filter(
          ({ connection, serial, access }) =>
            !connection.isCongested && (serial === sender || !access.check('send', topic.name)),
        )
        const first = members.findIndex(({ serial }) => serial === sender)
        cache.set(key, { members, first: Math.max(first, 0) })
      }
      const { members, first } = cache.get(key)!
      return members[(first + turn) % members.length]
    }
  }
}

function createCheck(
  { topic, id, entry, group = '' }: Half,
  message: Envelope,
  count: number,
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
      encodeProperty('PGROUP', group) + encodeProperty('TRANSACTION_CHECK_TIMES', count),
  })
  const offsetMsgId = formatOffsetId(storeHost, topic.id, noOffset)
  const fields = {
    topic: topic.name,
    bname: brokerName,
    commitLogOffset: BigInt(`0x${offsetMsgId.slice(16)}`).toString(),
    tranStateTableOffset: '0',
    msgId: removeSuffix(id),
    transactionId: id,
    offsetMsgId,
  }
  return { code: requestCodes.checkTransaction, fields, body: writer.bytes() }
}
