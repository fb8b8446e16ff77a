/** Stores the messages of producers, in the order in which each connection has sent them. */
import { producerGroupHeader } from '../../core/queue-id.ts'
import { nameOf } from '../../core/state.ts'
import type { Topic } from '../../core/topic.ts'
import { badOption, mqError } from '../../errors.ts'
import { checkEnvelope, checkText, isValid, type Envelope } from '../../protocol/message.ts'
import { isIdTaken } from '../../server/duplicates.ts'
import { requestCodes, responseCodes, templateTopic } from '../protocol/codes.ts'
import { parseDelayLevels, type DelayLevels } from '../protocol/delay-levels.ts'
import { maxFrameBytes, readText, type Command, type Frame } from '../protocol/frame.ts'
import { findRequester, shardingKeyNames } from '../protocol/properties.ts'
import { decodeRecallHandle, encodeRecallHandle } from '../protocol/recall-handle.ts'
import { decodeSend, readNumber, toEnvelope } from '../protocol/send.ts'
import type { Send, SentMessage } from '../protocol/send.ts'
import { formatOffsetId } from '../protocol/stored-message.ts'
import { groupOfRetryTopic, noOffset, placeMessage, queueCountOf, queueOf } from '../queues.ts'
import type { Client, RequestApi } from './client.ts'
import { checkNodesForSend } from './earlier-nodes.ts'
import { chooseId, type IncomingMessage } from './message-ids.ts'
import { refusal } from './refusals.ts'
import type { ServerContext } from './server-context.ts'
import type { TransactionApi } from './transaction-api.ts'

/** Handles a consumer's send to the retry topic of its group. */
export type RetrySender = (send: Send, client: Client) => Command | Promise<Command>

/** The sends of one connection that wait for the disk, or for an earlier send that does. */
interface WaitingSends {
  last: Promise<unknown>
  sizeBytes: number
}

interface Appended {
  readonly topic: Topic
  readonly message: Envelope
  readonly isHalf: boolean
  /** The offset, or `-1 - row` for a delayed message. */
  readonly location: number
}

const traceTopic = 'RMQ_SYS_TRACE_TOPIC'
/** The start of the groups that send a client's own traces, to any topic. */
const traceGroupPrefix = '_INNER_TRACE_PRODUCER'
const maxWaitingBytes = 2 * maxFrameBytes
/** What a waiting message costs beside its body and properties. */
const waitingOverheadBytes = 512

export class SendApi implements RequestApi {
  readonly #context: ServerContext
  readonly #transactions: TransactionApi
  readonly #sendToRetry: RetrySender
  readonly #delayLevels: DelayLevels
  readonly #waiting = new Map<Client, WaitingSends>()
  #orderedTopics = { setting: '', names: [] as string[] }

  readonly handlers = {
    [requestCodes.send]: this.#send.bind(this),
    [requestCodes.sendLongForm]: this.#send.bind(this),
    [requestCodes.sendBatch]: this.#send.bind(this),
    [requestCodes.recall]: this.#recall.bind(this),
  }

  constructor(context: ServerContext, transactions: TransactionApi, sendToRetry: RetrySender) {
    this.#context = context
    this.#transactions = transactions
    this.#sendToRetry = sendToRetry
    this.#delayLevels = parseDelayLevels(context.config['delay-levels'])
  }

  #send(request: Frame, client: Client): Command | Promise<Command> {
    const { broker, ctx, clients } = this.#context
    const send = decodeSend(request)
    if (groupOfRetryTopic(send.topic) !== undefined) return this.#sendToRetry(send, client)
    if (!broker.state.topics.has(send.topic) && isTrace(send)) return this.#dropTrace(client)
    if (send.topic === templateTopic)
      throw refusal('NO_PERMISSION', `${templateTopic} is only a template; send to another topic`)
    client.access.require('send', send.topic)
    checkNodesForSend(ctx.cluster?.peers)
    // After a failover, a producer's first heartbeat may be 30 s away.
    clients.addProducer(client, send.producerGroup)
    const requester = client.id === '' ? findRequester(send.items[0]!.properties) : undefined
    if (requester !== undefined) clients.setReplyId(client, requester)
    if (send.isBatch) {
      const batch = send.items.map((item) => this.#prepare(send, item, client))
      return this.#storeInOrder(batch, client)
    }
    const incoming = this.#prepare(send, send.items[0]!, client)
    const topic = broker.openTopic(send.topic)
    const name = nameOf(topic, incoming.message.id)
    if (broker.isBusy || this.#waiting.has(client) || isIdTaken(broker.state, name))
      return this.#storeInOrder([incoming], client)
    return this.#confirm([this.#append(topic, name, incoming, client)], client)
  }

  /** Validates a message, so that a batch is refused before any of its messages is stored. */
  #prepare(send: Send, item: SentMessage, client: Client): IncomingMessage {
    const { system } = item
    const unplaced = toEnvelope(
      send,
      item,
      client.producerNameOf(send.producerGroup),
      this.#delayLevels,
    )
    let message = placeMessage(unplaced, {
      queueId: send.queueId,
      queueCount: queueCountOf(this.#context.broker.state, send.topic),
      flag: item.flag,
      shardingKey: system.get('__SHARDINGKEY') ?? system.get('SHARDING_KEY') ?? '',
      isOrderedTopic: this.#isOrdered(send.topic),
    })
    message = keepShardingKey(message, item)
    let checkAfterMs = 0
    if (system.get('TRAN_MSG')?.toLowerCase() === 'true') {
      const group = system.get('PGROUP') || send.producerGroup
      if (send.isBatch) throw badOption('a batch cannot contain a half message', 'type')
      if (group === '') throw badOption('a half message needs a producer group', 'group')
      checkText('client', group)
      const immunitySeconds = readNumber(system, 'CHECK_IMMUNITY_TIME_IN_SECONDS') ?? 0
      checkAfterMs = Math.max(immunitySeconds * 1000 || this.#context.config['check-after'], 1)
      const trace = [...message.trace, { name: producerGroupHeader, value: group }]
      message = { ...message, trace }
    }
    checkEnvelope(message)
    return { message, item, checkAfterMs }
  }

  #isOrdered(topic: string): boolean {
    const setting = this.#context.config['ordered-topics']
    if (setting === '') return false
    if (setting !== this.#orderedTopics.setting)
      this.#orderedTopics = { setting, names: setting.split(/[\s,]+/) }
    return this.#orderedTopics.names.some((name) =>
      name.endsWith('*') ? topic.startsWith(name.slice(0, -1)) : name === topic,
    )
  }

  /**
   * Waits for a busy disk instead of refusing, because a one-way sender would not learn of the
   * refusal, and a later message of the same queue could overtake a refused one.
   */
  async #storeInOrder(messages: readonly IncomingMessage[], client: Client): Promise<Command> {
    const waiting = this.#waiting.get(client) ?? { last: Promise.resolve(), sizeBytes: 0 }
    if (waiting.sizeBytes >= maxWaitingBytes) {
      const problem = `${waiting.sizeBytes} bytes of this client are already waiting for the disk`
      throw mqError('SETTEE_MQ_BUSY', problem)
    }
    const sizeBytes = messages.reduce(
      (sum, { item }) => sum + item.body.length + item.propertyText.length + waitingOverheadBytes,
      0,
    )
    const appending = waiting.last.then(() => this.#appendAll(messages, client))
    waiting.sizeBytes += sizeBytes
    waiting.last = appending
      .catch(() => {})
      .then(() => (waiting.sizeBytes -= sizeBytes) === 0 && this.#waiting.delete(client))
    this.#waiting.set(client, waiting)
    return this.#confirm(await appending, client)
  }

  async #appendAll(messages: readonly IncomingMessage[], client: Client): Promise<Appended[]> {
    const { broker } = this.#context
    const appended: Appended[] = []
    for (let incoming of messages) {
      const { topic: topicName, id: senderId } = incoming.message
      let topic = broker.openTopic(topicName)
      let chosenId: string | undefined
      for (;;) {
        if (broker.isBusy) await broker.store.durable()
        else if (chosenId === undefined && isIdTaken(broker.state, nameOf(topic, senderId)))
          chosenId = await chooseId(broker.store, topic, incoming)
        else break
        topic = broker.openTopic(topicName)
      }
      const id = chosenId ?? senderId
      if (id !== senderId) incoming = { ...incoming, message: { ...incoming.message, id } }
      appended.push(this.#append(topic, nameOf(topic, id), incoming, client))
    }
    return appended
  }

  #append(topic: Topic, name: string, incoming: IncomingMessage, client: Client): Appended {
    const { broker } = this.#context
    const { message, checkAfterMs } = incoming
    broker.appendMessage(topic, name, message, checkAfterMs)
    const isHalf = checkAfterMs > 0
    if (isHalf) this.#transactions.onHalf(name, message, client)
    return { topic, message, isHalf, location: isHalf ? 0 : broker.state.recent.find(name)! }
  }

  async #confirm(appended: readonly Appended[], { storeHost }: Client): Promise<Command> {
    const { topic, message, isHalf, location } = appended[0]!
    let msgId = ''
    for (const one of appended) {
      const offset = one.isHalf || one.location < 0 ? noOffset : one.location
      msgId += (msgId && ',') + formatOffsetId(storeHost, topic.id, offset)
    }
    const offset = Math.max(location, 0)
    const fields = {
      msgId,
      queueId: String(queueOf(topic.queues, message, offset)),
      queueOffset: String(offset),
      // The Go client traces a send only with this.
      TRACE_ON: 'true',
      transactionId: isHalf ? message.id : undefined,
      recallHandle:
        location < 0 ? encodeRecallHandle(topic.name, -1 - location, message.id) : undefined,
    }
    await this.#context.broker.store.durable()
    return { code: responseCodes.SUCCESS, fields }
  }

  /** Traces are stored only if their topic exists, so that they fill no disk unread. */
  #dropTrace({ storeHost }: Client): Command {
    this.#context.counts.droppedTraces++
    const msgId = formatOffsetId(storeHost, 0, noOffset)
    return { code: responseCodes.SUCCESS, fields: { msgId, queueId: '0', queueOffset: '0' } }
  }

  async #recall({ fields }: Frame, client: Client): Promise<Command> {
    const topic = readText(fields, 'topic')
    client.access.require('send', topic)
    const { row, id } = decodeRecallHandle(readText(fields, 'recallHandle'))
    if (!(await this.#context.broker.recall(topic, `${row}:${id}`)))
      throw refusal('ILLEGAL_OPERATION', `it is too late to recall ${id}`)
    return { code: responseCodes.SUCCESS, fields: { msgId: id } }
  }
}

/** Consumers get the order key as `__SHARDINGKEY`. A delayed message has none, and a long key is hashed. */
function keepShardingKey(message: Envelope, { system }: SentMessage): Envelope {
  let { properties } = message
  for (const name of shardingKeyNames) {
    const value = system.get(name)
    const isRestored = name === '__SHARDINGKEY' && value === message.orderKey
    if (value && !isRestored && isValid('property', value))
      properties = [...properties, { name, value }]
  }
  return properties === message.properties ? message : { ...message, properties }
}

function isTrace({ topic, producerGroup }: Send): boolean {
  return topic === traceTopic || producerGroup.startsWith(traceGroupPrefix)
}
