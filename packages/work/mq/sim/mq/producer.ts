/** A simulated producer of all kinds of messages. It retries every send that gets no response. */
import { ByteWriter } from '@settee/wire/internal'
import { placeMessage } from '../../../rocketmq/test/support/internals.ts'
import type { Stored } from '../../src/protocol/engine.ts'
import { blankEnvelope, envelope, type Envelope } from '../../src/protocol/message.ts'
import type { Broker } from '../../src/server/broker.ts'
import { storeCarriedMessage } from '../../src/server/carried-messages.ts'
import type { Machine } from './machine.ts'
import type { Sent, TopicModel } from './topic-model.ts'
import type { World } from './world.ts'

const maxMessageCount = 20

/** Omits `isDuplicate`, which differs for a retried send. */
function describe(answer: unknown): string | undefined {
  return JSON.stringify(answer, ['offset', 'recallHandle'])
}

export class Producer {
  readonly #world: World
  readonly #machine: Machine
  readonly #topic: TopicModel
  readonly #queues: readonly number[]

  /** @param queues the queues from which it chooses, as a remoting producer does. */
  constructor(world: World, machine: Machine, topic: TopicModel, queues: readonly number[] = []) {
    this.#queues = queues
    this.#world = world
    this.#machine = machine
    this.#topic = topic
  }

  /** Resolves when the outcome of all its messages is known. */
  async run(name: string): Promise<void> {
    const world = this.#world
    const { chance } = world
    const endings: Promise<void>[] = []
    let lastOffset = -1
    for (let i = 0; i < maxMessageCount && !world.isCalm; i++) {
      await world.pause(chance.pick([0, 0, 100, 3000]))
      const kind = chance.pick(['plain', 'ordered', 'ordered', 'delayed', 'half', 'carried'])
      const now = this.#machine.process.clock.now()
      const message = this.#draw(`${name}-${i}`, kind, now)
      const sent = this.#topic.add(message, kind === 'half' ? 'held' : 'owed', now)
      if (kind === 'carried') {
        await this.#handOver(message)
        continue
      }
      const stored = await this.#send(sent)
      if (stored === undefined) sent.fate = 'void'
      else if (kind === 'half') endings.push(this.#endHalf(sent))
      else if (stored.recallHandle !== '') endings.push(this.#recall(sent, stored.recallHandle))
      else {
        this.#topic.place(sent, stored.offset)
        world.check(stored.offset > lastOffset, 'offsets rise', message.id)
        lastOffset = stored.offset
      }
    }
    await Promise.all(endings)
  }

  #draw(id: string, kind: string, now: number): Envelope {
    const { chance } = this.#world
    const delayMs = chance.integer(1, chance.pick([300, 9000]))
    const message = {
      ...blankEnvelope,
      topic: this.#topic.name,
      id,
      tag: chance.pick(['', 'paid', 'sent']),
      body: Buffer.alloc(chance.integer(1, chance.pick([20, 200, 1200])), chance.pick([id, '\0'])),
      ...(kind === 'carried' && { xid: `10.0.0.1:8091:${id}` }),
      ...(kind === 'ordered' && { orderKey: chance.pick(['a', 'b']) }),
      ...(kind === 'delayed' && chance.pick([{ delayMs }, { deliverAt: now + delayMs }])),
    }
    if (this.#queues.length === 0 || kind === 'ordered') return message
    const queueId = chance.pick(this.#queues)
    return placeMessage(message, {
      queueId,
      queueCount: this.#world.queueCounts[0]!,
      flag: 0,
      shardingKey: '',
      isOrderedTopic: false,
    })
  }

  /** Returns undefined if it gave up, which it does only after a definite rejection. */
  async #send({ message, fate }: Sent): Promise<Stored | undefined> {
    const send = (broker: Broker) => broker.send(message, fate === 'held' ? 1000 : 0)
    const first = this.#machine.call(send)
    // Sometimes it retries while the first send is still waiting for its flush.
    if (this.#world.strikes('lost answers', 0.1)) return this.#ask(message.id, send)
    const answer = await first
    if (answer.kind === 'refused' && this.#world.chance.happens(0.3)) return undefined
    return answer.kind === 'done'
      ? this.#doubt(message.id, send, answer.value)
      : this.#ask(message.id, send)
  }

  /** The coordinator passes on a committed message. After a failure, its producer sends it. */
  async #handOver(message: Envelope): Promise<void> {
    const writer = new ByteWriter()
    envelope.write(writer, message)
    const context = { message: writer.bytes().toString('base64') }
    const branch = { xid: message.xid, right: ['send', message.topic], context } as const
    this.#world.count('hand-overs')
    const answer = await this.#machine.call((broker) => storeCarriedMessage(broker, branch))
    if (answer.kind !== 'done') await this.#ask(message.id, (broker) => broker.send(message))
    // A crash of the coordinator loses the record of the branch's end.
    else if (this.#world.strikes('lost answers', 0.2)) await this.#handOver(message)
  }

  async #endHalf(sent: Sent): Promise<void> {
    const { topic, id } = sent.message
    await this.#world.pause(8000)
    const isCommit = this.#world.chance.happens(0.7)
    sent.fate = isCommit ? 'owed' : 'void'
    await this.#ask(id, (broker) => broker.endHalf(topic, id, isCommit))
  }

  async #recall(sent: Sent, handle: string): Promise<void> {
    const { topic, id } = sent.message
    if (this.#world.chance.happens(0.5)) return
    await this.#world.pause(4000)
    if (await this.#ask(id, (broker) => broker.recall(topic, handle))) sent.fate = 'void'
  }

  async #ask<Value>(id: string, work: (broker: Broker) => Promise<Value>): Promise<Value> {
    return this.#doubt(id, work, await this.#machine.retryUntilDone(work))
  }

  /** The response `first` may be lost in transit. */
  async #doubt<Value>(
    id: string,
    work: (broker: Broker) => Promise<Value>,
    first: Value,
  ): Promise<Value> {
    const world = this.#world
    const response = describe(first)
    world.trace.add(id, `its producer receives ${response ?? 'the confirmation that it has ended'}`)
    if (!world.strikes('lost answers', 0.2)) return first
    await world.pause(1000)
    const again = await this.#ask(id, work)
    world.check(describe(again) === response, 'a repeated call gets the same response', id)
    return again
  }
}
