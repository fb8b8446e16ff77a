/**
 * The topics of one seed. After each send, a reader without a group waits for the message on both
 * servers. So no later step depends on timing, and an offset can be translated into its message.
 */
import { Client, parseBody, until, type Fields, type Frame, type Place } from './client.ts'
import type { Comparison } from './comparison.ts'
import type { Received } from './messages.ts'
import { onBoth, pairOf, type Pair, type Side } from './pair.ts'
import type { Servers } from './servers.ts'

interface Route {
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
}

export class Queue {
  readonly place: Place
  readonly log: Pair<Received>[] = []
  /** Where the reader goes on. */
  readonly next: Pair<number> = pairOf(() => 0)

  constructor(topic: string, queueId: number) {
    this.place = { topic, queueId }
  }

  /** The number of messages before the offset. */
  indexAt(side: Side, offset: number): number {
    return this.log.filter((message) => message[side].offset < offset).length
  }

  indexesAt(offsets: Pair<number>): Pair<number> {
    return pairOf((side) => this.indexAt(side, offsets[side]))
  }

  /** The offsets of a message, or those after the last one. */
  offsetsOf(index: number): Pair<number> {
    return pairOf(
      (side) => this.log[index]?.[side].offset ?? (this.log.at(-1)?.[side].offset ?? -1) + 1,
    )
  }
}

export class Topics {
  readonly reader: Client
  readonly nameServer: Client
  readonly queueCounts = new Map<string, number>()
  /** The queues that the seed uses. The others must stay empty. */
  readonly queues: Queue[] = []
  /** Times between two sends, by each server's clock. */
  readonly times: Pair<number>[] = [pairOf(() => 1)]
  readonly #comparison: Comparison

  constructor(servers: Servers, comparison: Comparison) {
    this.reader = new Client('reader', servers.brokers)
    this.nameServer = new Client('routes', servers.nameServers)
    this.#comparison = comparison
  }

  /** The servers close a connection that is silent for two minutes. */
  async keepAlive(): Promise<void> {
    const { place } = this.queues[0]!
    await onBoth((side) => this.nameServer.call(side, 'clusterInfo', {}))
    await onBoth((side) => this.reader.findOffset(side, 'lastOffset', { ...place }))
  }

  requestTopic(side: Side, topic: string, count: number, fields: Fields = {}): Promise<Frame> {
    const queues = { readQueueNums: count, writeQueueNums: count, perm: 6 }
    const rest = {
      defaultTopic: 'TBW102',
      topicFilterType: 'SINGLE_TAG',
      topicSysFlag: 0,
      order: false,
    }
    return this.reader.request(side, 'createTopic', { topic, ...queues, ...rest, ...fields })
  }

  /** Creates or grows a topic, and uses its first, middle and last queue from now on. */
  async setQueueCount(topic: string, count: number): Promise<void> {
    const responses = await onBoth((side) => this.requestTopic(side, topic, count))
    this.#comparison.require(
      'creation of a topic',
      pairOf((side) => responses[side].code),
    )
    this.queueCounts.set(topic, count)
    await this.compareRoute(topic)
    for (const queueId of [0, count >> 1, count - 1]) this.use(topic, queueId)
  }

  async compareRoute(topic: string): Promise<void> {
    this.#comparison.require('route', await onBoth((side) => this.findRoute(side, topic)))
  }

  /** It asks RocketMQ's broker, because the name server can miss one of many concurrent changes. */
  async findRoute(side: Side, topic: string): Promise<Route> {
    const { readQueueNums, writeQueueNums, perm } =
      side === 'rocketMq'
        ? parseBody<Route>(await this.reader.call(side, 'topicConfig', { topic }))
        : parseBody<{ queueDatas: Route[] }>(await this.nameServer.call(side, 'route', { topic }))
            .queueDatas[0]!
    return { readQueueNums, writeQueueNums, perm }
  }

  use(topic: string, queueId: number): Queue {
    let queue = this.queues.find(({ place }) => place.topic === topic && place.queueId === queueId)
    if (queue === undefined) this.queues.push((queue = new Queue(topic, queueId)))
    return queue
  }

  /** Returns the new messages of a queue, once there are at least `count`. */
  async read(
    side: Side,
    { place, next }: Queue,
    count: number,
    maxMsgNums = 32,
  ): Promise<Received[]> {
    const messages: Received[] = []
    const hasAll = async (): Promise<boolean> => {
      for (;;) {
        const pulled = await this.reader.pull(side, {
          ...place,
          consumerGroup: 'reader',
          queueOffset: next[side],
          maxMsgNums,
        })
        messages.push(...pulled.messages)
        next[side] = pulled.next
        if (pulled.status === 'nothing') return messages.length >= count
      }
    }
    await until(hasAll, { what: `${count} confirmed messages arrive in queue ${place.queueId}` })
    return messages
  }

  async awaitArrival(queue: Queue, count: number): Promise<Pair<Received>[]> {
    const lists = await onBoth((side) => this.read(side, queue, count))
    const messages = this.#comparison.matchMessages('topic', lists)
    queue.log.push(...messages)
    if (messages.length === 0) return messages
    this.times.push(pairOf((side) => messages.at(-1)![side].storedAt + 1))
    const arrivedAt = Date.now()
    await until(() => Date.now() > arrivedAt + 1)
    return messages
  }

  async compareOffsets(queue: Queue, time: Pair<number>): Promise<void> {
    for (const name of ['firstOffset', 'lastOffset', 'offsetByTime'] as const) {
      const offsets = await onBoth((side) =>
        this.reader.findOffset(side, name, { ...queue.place, timestamp: time[side] }),
      )
      this.#comparison.check(name, queue.indexesAt(offsets))
    }
    const last = queue.log.at(-1)
    if (last !== undefined)
      this.#comparison.check(
        'offset of a message',
        pairOf((side) => last[side].offset),
      )
  }

  /** Reads every queue from its start, in pulls so small that Settee treats it as a backlog. */
  async compareAll(): Promise<void> {
    for (const [topic, count] of this.queueCounts) {
      await this.compareRoute(topic)
      const queues = Array.from({ length: count }, (_, queueId) => new Queue(topic, queueId))
      const lists = await onBoth(async (side) =>
        (await Promise.all(queues.map((queue) => this.read(side, queue, 0, 1)))).flat(),
      )
      this.#comparison.matchMessages('topic', lists)
    }
  }
}
