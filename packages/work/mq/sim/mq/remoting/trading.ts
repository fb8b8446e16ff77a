/**
 * Remoting consumers of the topic `trades`, which shares the log with the other topics.
 *
 *     journal     orderly; its second process comes and goes
 *     clearing    concurrent, with retries and dead letters. A consumer of another protocol may have
 *                 it first, a version with more tags replaces the first, and an operator replays it.
 */
import { defaultQueueCount } from '../../../src/core/queue-id.ts'
import { ack, release } from '../../../src/protocol/engine.ts'
import type { Envelope } from '../../../src/protocol/message.ts'
import { setQueueCount } from '../../../src/server/topic-queues.ts'
import type { Machine } from '../machine.ts'
import { Producer } from '../producer.ts'
import { TopicModel } from '../topic-model.ts'
import type { World } from '../world.ts'
import { refuseExpected } from './connection.ts'
import { PulledGroup } from './pulled-group.ts'
import { PushConsumer } from './push-consumer.ts'

const oldTags = ['paid']
const newTags = ['paid', 'sent']

export class Trading {
  readonly topic: TopicModel
  readonly #world: World
  readonly #machine: Machine
  readonly #journal: PulledGroup
  readonly #clearing: PulledGroup
  /** The offset from which `clearing` must get the new tag. */
  #newTagFrom = Infinity

  constructor(world: World, machine: Machine) {
    const now = (): number => machine.process.clock.now()
    this.#world = world
    this.#machine = machine
    this.topic = new TopicModel(world, 'trades')
    this.#journal = new PulledGroup(world, this.topic, 'journal', true, now)
    this.#clearing = new PulledGroup(world, this.topic, 'clearing', false, now)
  }

  /** Resolves when everything is sent. The consumers and the operator keep running. */
  async run(): Promise<void> {
    const world = this.#world
    const { name } = this.topic
    if (world.queueCounts[0] !== defaultQueueCount) await this.#setQueueCount(world.queueCounts[0]!)
    await this.#machine.retryUntilDone((broker) => broker.admin.subscribe(name, 'journal', {}))
    await this.#machine.retryUntilDone((broker) =>
      broker.admin.subscribe(name, 'clearing', { tags: oldTags }),
    )
    const secondLeavesMs = world.chance.pick([6000, Infinity])
    world.spawn(this.#supervise(this.#journal, 'b', [], () => false))
    world.spawn(this.#supervise(this.#journal, 'a', [], () => world.nowMs > secondLeavesMs))
    world.spawn(this.#runOperator())
    const producer = new Producer(world, this.#machine, this.topic, [0, 1, 2])
    await Promise.all([producer.run('t'), this.#deploy(), this.#replay(), this.#grow()])
  }

  checkEnd(end: number): void {
    this.topic.checkEnd(end)
    this.#journal.checkEnd(() => true)
    this.#clearing.checkEnd(this.#isOwed)
  }

  readonly #isOwed = ({ tag }: Envelope, offset: number): boolean =>
    (offset >= this.#newTagFrom ? newTags : oldTags).includes(tag)

  async #grow(): Promise<void> {
    for (const count of this.#world.queueCounts.slice(1)) {
      await this.#world.pause(5000)
      await this.#setQueueCount(count)
      this.#world.count('grown topics')
    }
  }

  async #setQueueCount(count: number): Promise<void> {
    const { name } = this.topic
    await this.#machine.retryUntilDone((broker) =>
      setQueueCount(broker, name, count).catch(refuseExpected),
    )
    this.#world.trace.add('', `${name} has ${count} queues`)
  }

  async #deploy(): Promise<void> {
    const world = this.#world
    if (world.chance.happens(0.4)) await this.#leaseSome()
    const old = this.#supervise(this.#clearing, 'm', oldTags, () => world.isCalm)
    await world.pause(5000)
    let latest: PushConsumer | undefined
    const id = world.chance.pick(['l', 'n'])
    world.spawn(
      this.#supervise(
        this.#clearing,
        id,
        newTags,
        () => false,
        (one) => (latest = one),
      ),
    )
    while (latest?.servedMs === Infinity) await world.pause(300)
    const { name } = this.topic
    this.#newTagFrom = await this.#machine.retryUntilDone(async (broker) => {
      const { end } = broker.topicOf(name)
      await broker.store.durable()
      return end
    })
    await old
  }

  /** A consumer of Settee's own protocol, which leaves finished and unfinished messages behind. */
  async #leaseSome(): Promise<void> {
    const world = this.#world
    const { name: topic } = this.topic
    const terms = { topic, group: 'clearing', tags: oldTags, maxAttempts: 0, startsAtEnd: false }
    const request = { ...terms, maxCount: 8, leaseMs: 1000, waitMs: 0 }
    await world.pause(8000)
    const answer = await this.#machine.call((broker) =>
      broker.receive(request, { consumer: 'ts', graceMs: 200 }, new AbortController().signal),
    )
    for (const one of answer.kind === 'done' ? answer.value : []) {
      const outcome = world.chance.pick([ack, release])
      world.count('leases before pulls')
      this.#clearing.onDelivery({ ...one, retryCount: 0 }, 'ts', oldTags)
      if (outcome === ack) this.#clearing.onHandled(one)
      await this.#machine.call((broker) => broker.settle(topic, 'clearing', one.receipt, outcome))
    }
    this.#machine.broker?.leave('ts')
  }

  /** A restarted process has a new id, as in the Java client. */
  async #supervise(
    group: PulledGroup,
    name: string,
    tags: string[],
    isStopping: () => boolean,
    onStart?: (consumer: PushConsumer) => void,
  ): Promise<void> {
    for (let generation = 1; !isStopping(); generation++) {
      const id = `${name}${generation}`
      const consumer = new PushConsumer(this.#world, this.#machine, group, id, tags)
      onStart?.(consumer)
      await consumer.run(isStopping)
      await this.#world.pause(500)
    }
  }

  /** Every retained message from the replayed offset on must be handled again. */
  async #replay(): Promise<void> {
    const world = this.#world
    if (world.chance.happens(0.5)) return
    await world.pause(12_000)
    const offset = world.chance.integer(0, this.topic.log.length)
    const { name } = this.topic
    const { done } = this.#clearing
    this.#clearing.isReplayed = true
    // Retention may have removed a message before it was replayed.
    const mayBeGone = new Set<number>()
    const kept = await this.#machine.retryUntilDone(async (broker) => {
      const topic = broker.topicOf(name)
      const seek = broker.admin.seek(name, 'clearing', 'replayed', offset)
      const offsets = [...done].filter((one) => one >= offset)
      for (const one of offsets) done.delete(one)
      world.trace.add('', `clearing is replayed from ${offset}`)
      for (const one of offsets) mayBeGone.add(one)
      await seek.catch(refuseExpected)
      const entries = await broker.store.entriesAt(topic, offsets).catch(refuseExpected)
      return offsets.filter((_, i) => entries[i] !== undefined)
    })
    for (const one of kept) mayBeGone.delete(one)
    for (const one of mayBeGone) done.add(one)
  }

  /** Never ends. */
  async #runOperator(): Promise<void> {
    const { name } = this.topic
    for (;;) {
      await this.#world.pause(2000)
      await this.#machine.call(async (broker) => {
        const { lag, leases } = broker.subscriptionOf(name, 'clearing')
        this.#journal.checkLag(broker.subscriptionOf(name, 'journal').lag, () => true)
        this.#clearing.checkLag(lag + leases.dead.size, this.#isOwed)
        if (leases.dead.size === 0) return
        const how = this.#world.chance.pick(['revived', 'revived', 'discarded'] as const)
        for (const offset of leases.dead.keys()) {
          this.#world.trace.add(`${offset} of clearing`, `is a dead letter, and is ${how}`)
          if (how === 'discarded') this.#clearing.done.add(offset)
        }
        await broker.admin.endDead(name, 'clearing', how)
      })
    }
  }
}
