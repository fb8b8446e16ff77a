/** A producer that makes each send to both servers. */
import { Client, until, type Fields, type Frame, type Place } from './client.ts'
import { itemAt, type SeedContext } from './context.ts'
import {
  compressions,
  decodeMessages,
  encodeBatch,
  encodeProperties,
  type Outgoing,
  type Properties,
} from './messages.ts'
import { onBoth, pairOf, type Pair, type Side } from './pair.ts'
import { delayMs } from './servers.ts'
import type { Content, Delay, Outcome } from './steps.ts'
import type { Queue } from './topics.ts'

interface Sent {
  readonly id: string
  readonly queue: Queue
  readonly responses: Pair<Frame>
}

const outcomeFlags = { commit: 8, rollback: 12, unknown: 0 } as const
const halfFlag = 4

export class Producer {
  readonly client: Client
  readonly group: string
  readonly #context: SeedContext
  readonly #openHalves: Sent[] = []
  #idCount = 0

  constructor(context: SeedContext) {
    this.#context = context
    this.group = `${context.prefix}-producers`
    this.client = new Client(`127.0.0.1@${context.seed}-producer`, context.servers.brokers)
  }

  async heartbeat(): Promise<void> {
    const body = { clientID: this.client.id, producerDataSet: [{ groupName: this.group }] }
    await onBoth((side) => this.client.call(side, 'heartbeat', {}, body))
  }

  create(
    { sizeBytes = 8, flag = 0, properties, compression }: Content,
    more?: Properties,
  ): Outgoing {
    const id = `7F000001${`${this.#context.seed}`.padStart(16, '0')}${`${++this.#idCount}`.padStart(8, '0')}`
    const body = Buffer.alloc(sizeBytes, Uint8Array.of(this.#idCount, 0, 255, 0xc3))
    return {
      body,
      flag,
      compression,
      properties: { ...properties, ...more, UNIQ_KEY: id, WAIT: 'true' },
    }
  }

  createHalf(content: Content): Outgoing {
    return this.create(content, { TRAN_MSG: 'true', PGROUP: this.group })
  }

  /** The fields and the body of a send. */
  encode({ topic, queueId }: Place, message: Outgoing, more: Fields = {}): [Fields, Buffer] {
    const { body, flag, properties, compression } = message
    const method = compression && compressions[compression]
    const f = (method?.sysFlag ?? 0) | (properties.TRAN_MSG === 'true' ? halfFlag : 0)
    const target = { a: this.group, b: topic, c: 'TBW102', d: 4, e: queueId }
    const content = { f, g: Date.now(), h: flag, i: encodeProperties(properties) }
    return [
      { ...target, ...content, j: 0, k: false, m: false, ...more },
      method?.pack(body) ?? body,
    ]
  }

  encodeBatch(place: Place, messages: readonly Outgoing[]): [Fields, Buffer] {
    return this.encode(place, { ...this.create({}), body: encodeBatch(messages) }, { m: true })
  }

  async send(queue: Queue, message: Outgoing): Promise<void> {
    const sent = await this.#store(queue, message)
    await this.#compareResult(sent.queue, sent.responses, 1)
  }

  /** Asynchronous sends, one for each queue, because RocketMQ may reorder those of one queue. */
  async sendToAll(content: Content): Promise<void> {
    const { queues, times } = this.#context.topics
    const timeCount = times.length
    await Promise.all(queues.map((queue) => this.send(queue, this.create(content))))
    // No time lies between the same two of these sends on both servers.
    times.length = timeCount
  }

  /** Sends a received message on, with its id and what the client has added to it. */
  async forward(queue: Queue, choice: number): Promise<void> {
    const received = this.#context.topics.queues.flatMap(({ log }) =>
      log.map(({ rocketMq }) => rocketMq),
    )
    // Only RocketMQ holds or delays the others again; see the entry "Properties", and the probes.
    const plain = received.filter(
      ({ properties }) =>
        !Object.keys(properties).some((name) => /^(?:TIMER_|REAL_|PGROUP)/.test(name)),
    )
    if (plain.length === 0) return
    const message = itemAt(plain, choice)
    await this.send(queue, {
      ...message,
      properties: { ...message.properties, MIN_OFFSET: '0', MAX_OFFSET: '9' },
    })
  }

  async sendOneWay(queue: Queue, content: Content): Promise<void> {
    const request = this.encode(queue.place, this.create(content))
    pairOf((side) => this.client.oneWay(side, 'send', ...request))
    await this.#context.topics.awaitArrival(queue, 1)
  }

  async sendBatch(queue: Queue, contents: readonly Content[]): Promise<void> {
    const request = this.encodeBatch(
      queue.place,
      contents.map((one) => this.create(one)),
    )
    const responses = await onBoth((side) => this.client.call(side, 'sendBatch', ...request))
    await this.#compareResult(queue, responses, contents.length)
  }

  /** A Java `Message` keeps its id when it is sent again, with the same or another body. */
  async reuse(content: Content, sends: readonly { queue: number; body: string }[]): Promise<void> {
    const message = this.create(content)
    for (const { queue, body } of sends)
      await this.send(itemAt(this.#context.topics.queues, queue), {
        ...message,
        body: Buffer.from(body),
      })
  }

  async sendDelayed(queue: Queue, content: Content, delay: Delay): Promise<void> {
    const dueAt = Date.now() + delayMs
    const value = {
      DELAY: 2,
      TIMER_DELAY_SEC: delayMs / 1000,
      TIMER_DELAY_MS: delayMs,
      TIMER_DELIVER_MS: dueAt,
    }[delay]
    const sent = await this.#store(queue, this.create(content, { [delay]: `${value}` }))
    const [message] = await this.#context.topics.awaitArrival(sent.queue, 1)
    const isEarly = pairOf((side) => message![side].storedAt < dueAt - delayMs / 10)
    this.#context.comparison.check('a delayed message is early', isEarly)
  }

  async sendHalf(queue: Queue, content: Content, outcome: Outcome): Promise<void> {
    const half = await this.#store(queue, this.createHalf(content))
    await this.#end(
      half,
      outcome,
      pairOf((side) => referToHalf(half.responses[side])),
    )
  }

  /** Answers the next check of the oldest open half message. Returns false if there is none. */
  async answerCheck(outcome: Outcome): Promise<boolean> {
    const half = this.#openHalves.shift()
    if (half === undefined) return false
    const findCheck = (side: Side) =>
      this.client
        .takeRequests(side, 'checkTransaction')
        .findLast(({ fields }) => fields.msgId === half.id)
    const checks = await onBoth((side) => until(() => findCheck(side), { what: 'a check comes' }))
    this.#context.comparison.matchMessages(
      'check',
      pairOf((side) => decodeMessages(checks[side].body)),
    )
    const references = pairOf((side) => {
      const {
        commitLogOffset = '',
        tranStateTableOffset = '',
        transactionId = '',
      } = checks[side].fields
      return { commitLogOffset, tranStateTableOffset, transactionId, fromTransactionCheck: true }
    })
    await this.#end(half, outcome, references)
    return true
  }

  endFields(topic: string, msgId: string, outcome: Outcome): Fields {
    return { topic, msgId, producerGroup: this.group, commitOrRollback: outcomeFlags[outcome] }
  }

  async #end(half: Sent, outcome: Outcome, references: Pair<Fields>): Promise<void> {
    const fields = this.endFields(half.queue.place.topic, half.id, outcome)
    pairOf((side) => this.client.oneWay(side, 'endTransaction', { ...fields, ...references[side] }))
    if (outcome === 'unknown') this.#openHalves.push(half)
    await this.#context.topics.awaitArrival(half.queue, Number(outcome === 'commit'))
  }

  /** If a rule lets Settee choose another queue, RocketMQ gets the message in that queue too. */
  async #store({ place }: Queue, message: Outgoing): Promise<Sent> {
    const { comparison, topics } = this.#context
    const [fields, body] = this.encode(place, message)
    const settee = await this.client.call('settee', 'send', fields, body)
    const queueId = Number(settee.fields.queueId)
    comparison.require(
      'queue of a send',
      { rocketMq: place.queueId, settee: queueId },
      { sent: message },
    )
    const rocketMq = await this.client.call('rocketMq', 'send', { ...fields, e: queueId }, body)
    return {
      id: message.properties.UNIQ_KEY!,
      queue: topics.use(place.topic, queueId),
      responses: { rocketMq, settee },
    }
  }

  async #compareResult(queue: Queue, responses: Pair<Frame>, count: number): Promise<void> {
    const messages = await this.#context.topics.awaitArrival(queue, count)
    const results = pairOf((side) => {
      const { queueId, queueOffset, msgId = '' } = responses[side].fields
      const named = msgId
        .split(',')
        .map((id) => messages.findIndex((one) => one[side].physicalOffset === physicalOffsetOf(id)))
      return { queueId, index: queue.indexAt(side, Number(queueOffset)), named }
    })
    this.#context.comparison.check('result of a send', results)
  }
}

/** The fields with which a producer names the half message that got this response. */
export function referToHalf({ fields }: Frame): Fields {
  const { msgId = '', queueOffset = '', transactionId = '' } = fields
  return {
    commitLogOffset: physicalOffsetOf(msgId),
    tranStateTableOffset: queueOffset,
    transactionId,
    fromTransactionCheck: false,
  }
}

function physicalOffsetOf(offsetId: string): string {
  return BigInt(`0x${offsetId.slice(-16)}`).toString()
}
