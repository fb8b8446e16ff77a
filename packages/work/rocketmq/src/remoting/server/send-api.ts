/** Stores the messages of producers, in the order in which each connection has sent them. */
import { nameOf, topicOptionsOf, type Topic } from '@settee/mq/internal/broker'
import { badOption, checkText, mqError, producerGroupHeader } from '@settee/mq/internal/protocol'
import { removeSuffix, sentIdOf } from '@settee/mq/internal/protocol'
import type { Envelope } from '@settee/mq/internal/protocol'
import { requestCodes, responseCodes, templateTopic } from '../protocol/codes.ts'
import { parseDelayLevels, type DelayLevels } from '../protocol/delay-levels.ts'
import { maxFrameBytes, readText, type Command, type Frame } from '../protocol/frame.ts'
import { findRequester, isHalfMessage, shardingKeyNames } from '../protocol/properties.ts'
import { decodeRecallHandle, encodeRecallHandle } from '../protocol/recall-handle.ts'
import { checkSent, decodeSend, toEnvelope } from '../protocol/send.ts'
import type { Send, SentMessage } from '../protocol/send.ts'
import { formatOffsetId } from '../protocol/stored-message.ts'
import { groupOfRetryTopic, noOffset, placeMessage, queueCountOf, queueOf } from '../queues.ts'
import type { Client, RequestApi } from './client.ts'
import { MessageIds, type IncomingMessage } from './message-ids.ts'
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
  readonly send: Send
  readonly isHalf: boolean
  /** The offset, or `-1 - row` for a delayed message. */
  readonly location: number
}

/** RocketMQ's own topics, in which a message would have an effect that Settee does not give it. */
const systemTopics: ReadonlySet<string> = new Set([
  templateTopic,
  'SCHEDULE_TOPIC_XXXX',
  'RMQ_SYS_TRANS_HALF_TOPIC',
  'RMQ_SYS_TRANS_OP_HALF_TOPIC',
  'TRANS_CHECK_MAX_TIME_TOPIC',
  'SELF_TEST_TOPIC',
  'OFFSET_MOVED_EVENT',
  'rmq_sys_wheel_timer',
])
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
  readonly #ids: MessageIds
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
    this.#ids = new MessageIds(context.broker.store, context.clients)
    this.#delayLevels = parseDelayLevels(context.config['delay-levels'])
  }

  #send(request: Frame, client: Client): Command | Promise<Command> {
    const { broker, clients } = this.#context
    const send = decodeSend(request)
    if (groupOfRetryTopic(send.topic) !== undefined) return this.#sendToRetry(send, client)
    if (!broker.state.topics.has(send.topic) && isTrace(send)) return this.#refuseTrace()
    if (systemTopics.has(send.topic))
      throw refusal('NO_PERMISSION', `${send.topic} is a system topic; send to another topic`)
    client.access.require('send', send.topic)
    const queueCount = queueCountOf(broker.state, send.topic)
    if (send.queueId >= queueCount)
      throw refusal(
        'INVALID_PARAMETER',
        `the topic has no queue ${send.queueId}, only 0 to ${queueCount - 1}`,
      )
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
    if (broker.isBusy || this.#waiting.has(client) || !this.#ids.isUnused(topic, incoming.message))
      return this.#storeInOrder([incoming], client)
    return this.#confirm([this.#append(topic, incoming, client)], client)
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
    const shardingKey = system.get('__SHARDINGKEY') || system.get('SHARDING_KEY') || ''
    let message = placeMessage(unplaced, {
      queueId: send.queueId,
      queueCount: queueCountOf(this.#context.broker.state, send.topic),
      flag: item.flag,
      shardingKey: this.#context.config['sharding-keys'] ? shardingKey : '',
      isOrderedTopic: this.#isOrdered(send.topic),
    })
    message = keepShardingKey(message, item)
    let checkAfterMs = 0
    if (isHalfMessage(system)) {
      const group = system.get('PGROUP') || send.producerGroup
      if (send.isBatch) throw badOption('a batch cannot contain a half message', 'type')
      if (group === '') throw badOption('a half message needs a producer group', 'group')
      checkText('client', group)
      // As in RocketMQ, a value that is not a number is ignored.
      const immunity = system.get('CHECK_IMMUNITY_TIME_IN_SECONDS') ?? ''
      const immunitySeconds = /^\d{1,19}$/.test(immunity) ? Number(immunity) : 0
      checkAfterMs = Math.max(immunitySeconds * 1000 || this.#context.config['check-after'], 1)
      const trace = [{ name: producerGroupHeader, value: group }, ...message.trace]
      message = { ...message, trace }
    }
    checkSent(send, item, message)
    return { message, send, item, checkAfterMs }
  }

  #isOrdered(topic: string): boolean {
    if (topicOptionsOf(this.#context.broker.state, topic).isOrdered) return true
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
    try {
      for (const incoming of messages) {
        let { message } = incoming
        let topic = broker.openTopic(message.topic)
        let candidates: Envelope[] | undefined
        for (;;) {
          if (broker.isBusy) await broker.store.durable()
          else if (candidates === undefined && !this.#ids.isUnused(topic, message))
            candidates = await this.#ids.readCandidates(topic, incoming)
          else break
          topic = broker.openTopic(message.topic)
        }
        if (candidates !== undefined) message = this.#ids.choose(topic, incoming, candidates)
        appended.push(this.#append(topic, { ...incoming, message }, client))
      }
    } catch (error) {
      this.#expectRepetition(appended)
      throw error
    }
    return appended
  }

  #append(topic: Topic, incoming: IncomingMessage, client: Client): Appended {
    const { broker } = this.#context
    const { message, send, checkAfterMs } = incoming
    const name = nameOf(topic, message.id)
    broker.appendMessage(topic, name, message, checkAfterMs)
    const isHalf = checkAfterMs > 0
    if (isHalf) this.#transactions.onHalf(name, client)
    const location = isHalf ? 0 : broker.state.recent.find(name)!
    return { topic, message, send, isHalf, location }
  }

  async #confirm(appended: readonly Appended[], client: Client): Promise<Command> {
    const { topic, message, send, isHalf, location } = appended[0]!
    let msgId = ''
    for (const one of appended) {
      const offset = one.isHalf || one.location < 0 ? noOffset : one.location
      msgId += (msgId && ',') + formatOffsetId(client.storeHost, topic.id, offset)
    }
    const offset = Math.max(location, 0)
    const fields = {
      msgId,
      queueId: String(queueOf(topic.queues, message, offset)),
      queueOffset: String(offset),
      // The Go client traces a send only with this.
      TRACE_ON: 'true',
      transactionId: isHalf ? message.id : send.isBatch ? undefined : sentIdOf(message),
      recallHandle:
        location < 0 && !send.isBatch
          ? encodeRecallHandle(topic.name, -1 - location, message.id)
          : undefined,
    }
    let isConfirmed = false
    try {
      await this.#context.broker.store.durable()
      isConfirmed = client.isOpen
    } finally {
      if (!isConfirmed) this.#expectRepetition(appended)
    }
    return { code: responseCodes.SUCCESS, fields }
  }

  #expectRepetition(appended: readonly Appended[]): void {
    for (const { topic, message, send } of appended)
      if (!send.isOneWay) this.#ids.onUnconfirmed(topic, message)
  }

  /**
   * Traces are stored only if their topic exists, so that they fill no disk unread. The refusal is not
   * logged, because some clients trace by default.
   */
  #refuseTrace(): Command {
    this.#context.counts.droppedTraces++
    const remark = 'the topic for traces does not exist; create it, or turn enableMsgTrace off'
    return { code: responseCodes.TOPIC_NOT_EXIST, remark }
  }

  async #recall({ fields }: Frame, client: Client): Promise<Command> {
    const topic = readText(fields, 'topic')
    client.access.require('send', topic)
    if (!this.#context.broker.state.topics.has(topic))
      throw refusal('TOPIC_NOT_EXIST', 'the topic does not exist')
    const handle = decodeRecallHandle(readText(fields, 'recallHandle'), topic)
    if (handle === undefined)
      throw refusal('ILLEGAL_OPERATION', `the handle was not issued for topic "${topic}"`)
    const { row, id } = handle
    if (!(await this.#context.broker.recall(topic, `${row}:${id}`)))
      throw refusal('ILLEGAL_OPERATION', `it is too late to recall ${id}`)
    return { code: responseCodes.SUCCESS, fields: { msgId: removeSuffix(id) } }
  }
}

/** Consumers get the order key as `__SHARDINGKEY`. A delayed message has none, and a long key is hashed. */
function keepShardingKey(message: Envelope, { system }: SentMessage): Envelope {
  let { properties } = message
  for (const name of shardingKeyNames) {
    const value = system.get(name)
    const isRestored = name === '__SHARDINGKEY' && value === message.orderKey
    if (value && !isRestored) properties = [...properties, { name, value }]
  }
  return properties === message.properties ? message : { ...message, properties }
}

function isTrace({ topic, producerGroup }: Send): boolean {
  return topic === traceTopic || producerGroup.startsWith(traceGroupPrefix)
}
