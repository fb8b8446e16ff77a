/**
 * Requests at and beyond the limits. They use a topic that no group reads, so that the seed can go
 * on where a rule lets the servers differ.
 */
import { Client, pullFields, type Fields, type Frame, type RequestName } from './client.ts'
import type { SeedContext } from './context.ts'
import type { Outgoing, Properties } from './messages.ts'
import { onBoth, type Side } from './pair.ts'
import { referToHalf, type Producer } from './producer.ts'
import type { Content, Outcome } from './steps.ts'
import { Queue } from './topics.ts'

const hourMs = 3_600_000
const manyProperties = (count: number): Properties =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`p${i}`, 'x']))

/** Makes the requests of a probe to one server. */
class Prober {
  readonly topic: string
  readonly producer: Producer
  readonly #context: SeedContext
  readonly #side: Side
  readonly #queue: Queue

  constructor(context: SeedContext, producer: Producer, side: Side, queue: Queue) {
    this.topic = queue.place.topic
    this.producer = producer
    this.#context = context
    this.#side = side
    this.#queue = queue
  }

  request(name: RequestName, fields: Fields, body?: object): Promise<Frame> {
    const defaults = { ...this.#queue.place, consumerGroup: 'reader' }
    return this.producer.client.request(this.#side, name, { ...defaults, ...fields }, body)
  }

  send(content: Content, fields?: Fields): Promise<Frame> {
    return this.sendMessage(this.producer.create(content), fields)
  }

  sendMessage(message: Outgoing, fields?: Fields): Promise<Frame> {
    return this.producer.client.request(
      this.#side,
      'send',
      ...this.producer.encode(this.#queue.place, message, fields),
    )
  }

  sendBatch(messages: readonly Outgoing[]): Promise<Frame> {
    return this.producer.client.request(
      this.#side,
      'sendBatch',
      ...this.producer.encodeBatch(this.#queue.place, messages),
    )
  }

  pull(fields: Fields): Promise<Frame> {
    return this.request('pull', pullFields({ queueOffset: 0, ...fields }))
  }

  checkFilter(subString: string): Promise<Frame> {
    const subscriptionData = { topic: this.topic, subString, expressionType: 'SQL92' }
    return this.request(
      'checkFilter',
      {},
      { clientId: 'prober', group: 'reader', subscriptionData },
    )
  }

  createTopic(suffix: string, count: number, fields?: Fields): Promise<Frame> {
    return this.#context.topics.requestTopic(this.#side, this.topic + suffix, count, fields)
  }

  findRoute(topic: string): Promise<Frame> {
    return this.#context.topics.nameServer.request(this.#side, 'route', { topic })
  }

  /** Clients send these ends one-way, so only their effect counts. */
  async endHalf(outcomes: readonly Outcome[], fields?: Fields): Promise<Frame> {
    const half = this.producer.createHalf({})
    const response = await this.sendMessage(half)
    for (const outcome of outcomes) {
      const end = this.producer.endFields(this.topic, half.properties.UNIQ_KEY!, outcome)
      await this.request('endTransaction', { ...end, ...referToHalf(response), ...fields })
    }
    return response
  }

  async forwardCommitted(): Promise<Frame> {
    await this.endHalf(['commit'])
    const [message] = await this.#context.topics.read(this.#side, this.#queue, 1)
    const properties = { ...message!.properties, MAX_OFFSET: '9' }
    return this.sendMessage({ ...message!, properties }, { a: 'forwarders' })
  }

  /** Java repeats an asynchronous send unchanged if the connection closes before the response. */
  async repeatSend(): Promise<Frame> {
    const request = this.producer.encode(this.#queue.place, this.producer.create({}))
    const client = new Client('repeating', this.#context.servers.brokers)
    try {
      await client.reconnect()
      await client.call(this.#side, 'send', ...request)
      await client.reconnect()
      // Closing a connection takes the server several turns of its event loop.
      for (let i = 0; i < 4; i++)
        await client.findOffset(this.#side, 'lastOffset', { ...this.#queue.place })
      return await client.request(this.#side, 'send', ...request)
    } finally {
      await client.close()
    }
  }

  /** Counts the new messages before a marker, so it needs no wait for one that does not come. */
  async countDelivered(): Promise<number> {
    await this.send({ properties: { TAGS: 'marker' } })
    for (let count = -1; ;) {
      const messages = await this.#context.topics.read(this.#side, this.#queue, 1)
      count += messages.length
      if (messages.at(-1)!.properties.TAGS === 'marker') return count
    }
  }
}

const probes: Readonly<Record<string, (prober: Prober) => Promise<Frame>>> = {
  'a body of 4 MiB': (p) => p.send({ sizeBytes: 4 * 2 ** 20, compression: 'zstd' }),
  'a body above 4 MiB': (p) => p.send({ sizeBytes: 4 * 2 ** 20 + 1 }),
  'a compressed body above 4 MiB': (p) =>
    p.send({ sizeBytes: 4 * 2 ** 20 + 1, compression: 'zstd' }),
  'a damaged compressed body': (p) => p.send({}, { f: 0x301, e: 1 }),
  '200 properties': (p) => p.send({ properties: manyProperties(200) }),
  'properties of 30,000 bytes': (p) => p.send({ properties: { text: 'x'.repeat(30_000) } }),
  'properties of 32,400 bytes': (p) => p.send({ properties: { text: 'x'.repeat(32_400) } }),
  'properties above 32 KiB': (p) => p.send({ properties: { text: 'x'.repeat(33_000) } }),
  'a send to a missing queue': (p) => p.send({}, { e: 2 }),
  'a send to an invalid topic': (p) => p.send({}, { b: 'no topic' }),
  'a send to a topic with a long name': (p) => p.send({}, { b: 't'.repeat(128) }),
  'a send to a system topic': (p) => p.send({}, { b: 'SCHEDULE_TOPIC_XXXX' }),
  'a send to a new topic': (p) => p.send({}, { b: `${p.topic}-new` }),
  'a new message for a retry topic': (p) => p.send({}, { b: `%RETRY%${p.topic}` }),
  'the delay level 0': (p) => p.send({ properties: { DELAY: '0' } }),
  'the delay level 99': (p) => p.send({ properties: { DELAY: '99' } }, { e: 1 }),
  'a timer in the past': (p) => p.send({ properties: { TIMER_DELIVER_MS: '1000' } }),
  'a timer that is no number': (p) => p.send({ properties: { TIMER_DELAY_MS: 'soon' } }),
  'a timer of 40 days': (p) => p.send({ properties: { TIMER_DELAY_MS: `${960 * hourMs}` } }),
  async 'a recall'(p) {
    const { fields } = await p.send({ properties: { TIMER_DELAY_MS: `${hourMs}` } })
    return p.request('recall', {
      producerGroup: p.producer.group,
      recallHandle: fields.recallHandle!,
    })
  },
  'a recall with an invalid handle': (p) =>
    p.request('recall', { producerGroup: p.producer.group, recallHandle: 'none' }),
  'one object twice in a batch'(p) {
    const message = p.producer.create({})
    return p.sendBatch([message, message])
  },
  async 'one object twice in a millisecond'(p) {
    const [message, g] = [p.producer.create({}), Date.now()]
    await p.sendMessage(message, { g })
    return p.sendMessage(message, { g })
  },
  'a send that is repeated on a new connection': (p) => p.repeatSend(),
  'a half message with a timer': (p) =>
    p.sendMessage(p.producer.createHalf({ properties: { TIMER_DELAY_MS: `${hourMs}` } })),
  'a committed message that is sent on': (p) => p.forwardCommitted(),
  'a send to the template topic': (p) => p.send({}, { b: 'TBW102' }),
  'a trace message': (p) => p.send({}, { b: 'RMQ_SYS_TRACE_TOPIC' }),
  'two commits of a half message': (p) => p.endHalf(['commit', 'commit']),
  'a commit after a rollback': (p) => p.endHalf(['rollback', 'commit']),
  'a rollback after a commit': (p) => p.endHalf(['commit', 'rollback']),
  'a commit by another producer group': (p) => p.endHalf(['commit'], { producerGroup: 'other' }),
  'a pull of a missing queue': (p) => p.pull({ queueId: 2 }),
  'a pull of a missing topic': (p) => p.pull({ topic: `${p.topic}-pulled` }),
  'a pull beyond the end': (p) => p.pull({ queueOffset: 1_000_000 }),
  'a pull before a heartbeat': (p) => p.pull({ sysFlag: 0, consumerGroup: 'silent' }),
  'a pull with invalid SQL': (p) => p.pull({ expressionType: 'SQL92', subscription: '((' }),
  'a check of invalid SQL': (p) => p.checkFilter('(('),
  'a check of SQL with text after it': (p) => p.checkFilter("a LIKE 'x%'"),
  'a commit for a missing topic': (p) =>
    p.request('writeOffset', { topic: `${p.topic}-committed`, commitOffset: 0 }),
  async 'a commit beyond the end'(p) {
    const consumerGroup = `${p.topic}-group`
    await p.pull({ consumerGroup })
    return p.request('writeOffset', { consumerGroup, commitOffset: 1_000_000 })
  },
  'a send-back of no message': (p) =>
    p.request('sendBack', { group: 'reader', offset: `${2n ** 62n}`, delayLevel: 0 }),
  'the members of a missing group': (p) => p.request('members', { consumerGroup: 'nobody' }),
  'a reset of a missing group': (p) =>
    p.request('resetByTime', { group: 'nobody', timestamp: 1, isForce: true, queueId: -1 }),
  'the route of a missing topic': (p) => p.findRoute(`${p.topic}-missing`),
  'a topic with an invalid name': (p) => p.createTopic(' x', 4),
  'a topic with 257 queues': (p) => p.createTopic('-wide', 257),
  'a read-only topic': (p) => p.createTopic('-read', 4, { perm: 4 }),
  'a topic with fewer write queues': (p) => p.createTopic('-uneven', 4, { writeQueueNums: 2 }),
  async 'fewer queues for a topic with messages'(p) {
    await p.createTopic('-shrunk', 4)
    await p.send({}, { b: `${p.topic}-shrunk` })
    return p.createTopic('-shrunk', 2)
  },
  'an unknown request': (p) => p.request('unknown', {}),
}

export const probeNames: readonly string[] = Object.keys(probes)

/** Returns a function that runs a probe, and compares its code and the number of its deliveries. */
export async function prepareProbes(
  context: SeedContext,
  producer: Producer,
): Promise<(name: string) => Promise<void>> {
  const queue = new Queue(`${context.prefix}-probes`, 0)
  await onBoth(async (side) => {
    await context.topics.requestTopic(side, queue.place.topic, 2)
    await new Prober(context, producer, side, queue).countDelivered()
  })
  return async (name) => {
    const results = await onBoth(async (side) => {
      const prober = new Prober(context, producer, side, queue)
      const { code } = await probes[name]!(prober)
      return { code, delivered: await prober.countDelivered() }
    })
    context.comparison.check(name, results)
  }
}
