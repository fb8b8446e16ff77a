/**
 * A model of one process with the Java client's push consumer: it rebalances, locks, pulls, drops
 * what its tags do not match, sends failed messages back, and commits the lowest offset it holds.
 */
import { PullFilter, retryTopicOf } from '../../../../rocketmq/test/support/internals.ts'
import type { Member, PulledMessage } from '../../../../rocketmq/test/support/internals.ts'
import type { PullResult } from '../../../../rocketmq/test/support/internals.ts'
import { mqError } from '../../../src/errors.ts'
import type { Machine } from '../machine.ts'
import type { World } from '../world.ts'
import { Connection, type Listener } from './connection.ts'
import type { PulledGroup } from './pulled-group.ts'

/** The client's state of a queue that it owns. */
interface OwnedQueue {
  readonly topic: string
  readonly queue: number
  /** By queue offset. */
  readonly held: Map<number, PulledMessage>
  readonly received: PulledMessage[]
  /** The offset after the highest message that it has received. */
  end: number
  committed: number
  lockedUntilMs: number
  isConsuming: boolean
  isDropped: boolean
}

/** The Java client trusts a lock for this long. */
const lockTrustMs = 30_000
const maxRetries = 1
const retryKey = -1
/** Longer than any lease of a consumer that is silent. */
const longJobMs = 18_000

export class PushConsumer {
  /** When the queue first served one of its pulls. */
  servedMs = Infinity
  readonly #world: World
  readonly #group: PulledGroup
  readonly #id: string
  readonly #tags: readonly string[]
  readonly #connection: Connection
  readonly #filters: ReadonlyMap<string, PullFilter>
  /** By queue, or {@link retryKey}. */
  readonly #owned = new Map<number, OwnedQueue>()
  #isDead = false
  #hasHadLongJob = false

  constructor(world: World, machine: Machine, group: PulledGroup, id: string, tags: string[]) {
    this.#world = world
    this.#group = group
    this.#id = id
    this.#tags = tags
    this.#connection = new Connection(world, machine, id, group.name)
    this.#filters = new Map([
      [group.topic.name, new PullFilter({ tags })],
      [retryTopicOf(group.name), new PullFilter({ tags: [] })],
    ])
  }

  /** Runs until the process is killed, or until `isStopping` makes it shut down. */
  async run(isStopping: () => boolean): Promise<void> {
    const world = this.#world
    while (!isStopping() && !world.strikes('dying consumers', 0.05)) {
      if (world.strikes('lost answers', 0.05)) this.#connection.break()
      await this.#rebalance()
      await world.pause(world.isCalm ? 4000 : 1500)
    }
    if (isStopping()) for (const key of this.#owned.keys()) await this.#drop(key)
    for (const owned of this.#owned.values()) this.#forgetLock(owned)
    world.trace.add('', `${this.#id} has ended`)
    this.#isDead = true
    this.#connection.close()
  }

  async #rebalance(): Promise<void> {
    const answer = await this.#connection.call(async ({ groups, members }, member) => {
      const filters = this.#filters
      groups.announce(member, { isBroadcast: false, isPush: true, startsAtTime: false, filters })
      const others = [...members.add(member)].filter(({ group }) => group === member.group)
      const { count } = groups.broker.topicOf(this.#group.topic.name).queues
      return { count, ids: others.map(({ client }) => client.id).toSorted() }
    })
    if (answer === undefined) return
    const { ids, count } = answer.value
    const balance = async (key: number): Promise<void> => {
      const owned = this.#owned.get(key)
      if (ids[Math.max(key, 0) % ids.length] !== this.#id || owned?.isDropped)
        return this.#drop(key)
      if (owned === undefined) return this.#add(key)
      await this.#lock(owned)
      await this.#persist(owned)
    }
    await Promise.all(
      Array.from({ length: count + 1 }, (_, key) => balance(key < count ? key : retryKey)),
    )
  }

  async #add(key: number): Promise<void> {
    const { name, topic } = this.#group
    const owned: OwnedQueue = {
      topic: key === retryKey ? retryTopicOf(name) : topic.name,
      queue: Math.max(key, 0),
      held: new Map(),
      received: [],
      end: 0,
      committed: 0,
      lockedUntilMs: 0,
      isConsuming: false,
      isDropped: false,
    }
    if (!(await this.#lock(owned))) return
    const answer = await this.#callQueue(owned, ({ groups }, member) =>
      groups.readOffset(member, owned.topic, owned.queue),
    )
    if (answer?.value === undefined) return this.#forgetLock(owned)
    owned.committed = owned.end = answer.value
    this.#note(owned, `is taken at ${answer.value}`)
    this.#owned.set(key, owned)
    this.#world.spawn(this.#pullAll(owned, answer.value))
  }

  async #drop(key: number): Promise<void> {
    const owned = this.#owned.get(key)
    if (owned === undefined) return
    owned.isDropped = true
    while (owned.isConsuming) await this.#world.pause(100)
    await this.#persist(owned)
    this.#owned.delete(key)
    this.#forgetLock(owned)
    if (!this.#group.isOrderly) return
    await this.#connection.call(async ({ groups }) =>
      groups.unlock(this.#group.name, owned.topic, owned.queue, this.#id),
    )
  }

  async #lock(owned: OwnedQueue): Promise<boolean> {
    if (!this.#group.isOrderly) return true
    const askedMs = this.#world.nowMs
    const answer = await this.#callQueue(owned, async ({ groups }) => {
      const isLocked = groups.locks.lock(this.#group.name, owned.topic, owned.queue, this.#id)
      await groups.broker.store.durable()
      return isLocked
    })
    if (answer?.value === false) this.#forgetLock(owned)
    if (answer?.value !== true) return false
    owned.lockedUntilMs = askedMs + lockTrustMs
    if (this.#isMain(owned)) this.#group.onLocked(owned.queue, this.#id, owned.lockedUntilMs)
    return true
  }

  #forgetLock(owned: OwnedQueue): void {
    owned.lockedUntilMs = 0
    if (this.#isMain(owned)) this.#group.onUnlocked(owned.queue, this.#id)
  }

  async #persist(owned: OwnedQueue): Promise<void> {
    const { topic, queue, committed } = owned
    const onAnswer = this.#isMain(owned) ? this.#group.onCommit(queue, committed) : undefined
    const answer = await this.#callQueue(owned, async ({ groups }, member) => {
      const subscription = groups.broker.subscriptionOf(this.#group.topic.name, member.group)
      this.#group.checkCommits(subscription)
      await groups.commit(member, topic, queue, committed)
    })
    if (answer === undefined) return
    onAnswer?.()
    for (const one of this.#isMain(owned) ? [] : owned.received)
      if (one.queueOffset < committed) this.#group.onRetryCommitted(one)
  }

  /** The listener refuses a queue that does not exist, as after a crash during the topic's growth. */
  #callQueue<Value>(
    { queue }: OwnedQueue,
    work: (listener: Listener, member: Member) => Promise<Value>,
  ): Promise<{ value: Value } | undefined> {
    return this.#connection.call((listener, member) => {
      const { queues } = listener.groups.broker.topicOf(this.#group.topic.name)
      this.#group.queues = queues
      return queue < queues.count
        ? work(listener, member)
        : Promise.reject(mqError('SETTEE_MQ_NOT_FOUND', `there is no queue ${queue}`))
    })
  }

  async #pullAll(owned: OwnedQueue, start: number): Promise<void> {
    for (let offset = start; this.#isActive(owned);) {
      if (this.#world.hasLongJobs && !this.#isMain(owned) && owned.held.size > 0) {
        await this.#world.pause(1000)
        continue
      }
      const askedMs = this.#world.nowMs
      const answer = await this.#callQueue(owned, (listener, member) =>
        this.#pull(listener, member, owned, offset),
      )
      if (!this.#isActive(owned)) return
      if (answer?.value === undefined) {
        await this.#world.pause(1000)
        continue
      }
      const { status, messages, next } = answer.value
      if (this.#isMain(owned)) this.servedMs = Math.min(this.servedMs, this.#world.nowMs)
      offset = next
      if (status === 'moved') {
        this.#world.check(this.#isMain(owned), 'an offset of the retry queue stays valid', this.#id)
        this.#world.count('moved pullers')
        this.#note(owned, `is moved to ${next}`)
        Object.assign(owned, { committed: next, isDropped: true })
      } else if (status === 'found') this.#accept(owned, messages, askedMs)
      else if (owned.held.size === 0) owned.committed = Math.max(owned.committed, next)
    }
  }

  async #pull(
    { groups }: Listener,
    member: Member,
    { topic, queue, committed }: OwnedQueue,
    offset: number,
  ): Promise<PullResult | undefined> {
    if (member.announcement === undefined) return undefined
    return groups.pull(member, {
      topic,
      queue,
      offset,
      maxCount: this.#world.chance.pick([1, 32]),
      maxBytes: Infinity,
      waitMs: this.servedMs === Infinity ? 0 : 6000,
      commitOffset: committed > 0 ? committed : undefined,
      filter: this.#filters.get(topic)!,
      followsSeek: false,
    })
  }

  #accept(owned: OwnedQueue, messages: readonly PulledMessage[], askedMs: number): void {
    const tags = this.#isMain(owned) ? this.#tags : []
    for (const one of messages) {
      this.#group.onDelivery(one, this.#id, this.#tags)
      if (this.#isMain(owned)) this.#group.onPulledFrom(owned.queue, one.offset)
      else this.#group.onRetry(one, owned.received, askedMs)
      owned.received.push(one)
      if (tags.length > 0 && !tags.includes(one.message.tag)) continue
      owned.held.set(one.queueOffset, one)
      owned.end = one.queueOffset + 1
      if (!this.#group.isOrderly) this.#world.spawn(this.#consume(owned, one))
    }
    if (this.#group.isOrderly && !owned.isConsuming) this.#world.spawn(this.#consumeInOrder(owned))
  }

  async #consume(owned: OwnedQueue, one: PulledMessage): Promise<void> {
    const world = this.#world
    if (world.hasLongJobs && one.retryCount > 0 && !this.#hasHadLongJob) {
      this.#hasHadLongJob = true
      world.count('long jobs')
      await new Promise<void>((resolve) => world.queue.after(longJobMs, resolve))
    }
    for (let isDone = false; !isDone;) {
      await world.pause(world.strikes('slow consumers', 0.1) ? 5000 : 100)
      if (!this.#isActive(owned)) return
      isDone = world.isCalm || world.chance.happens(0.7)
      if (isDone) this.#group.onHandled(one)
      else isDone = await this.#sendBack(one, world.chance.pick([1, 1, 1, 0, -1]))
    }
    this.#remove(owned, one)
  }

  async #consumeInOrder(owned: OwnedQueue): Promise<void> {
    const world = this.#world
    owned.isConsuming = true
    while (owned.held.size > 0 && this.#isActive(owned)) {
      await world.pause(world.strikes('slow consumers', 0.1) ? 3000 : 300)
      if (!this.#isActive(owned) || world.nowMs >= owned.lockedUntilMs) continue
      const one = owned.held.get(Math.min(...owned.held.keys()))!
      if (!world.isCalm && world.chance.happens(0.2)) continue
      this.#group.onHandled(one)
      this.#remove(owned, one)
    }
    owned.isConsuming = false
  }

  async #sendBack({ offset }: PulledMessage, delayLevel: number): Promise<boolean> {
    const { topic } = this.#group
    this.#group.onSendBack(offset)
    const answer = await this.#connection.call(({ groups }, member) =>
      groups.sendBack(member, topic.name, { offset, delayLevel, maxRetries }),
    )
    return answer !== undefined
  }

  #remove(owned: OwnedQueue, { queueOffset }: PulledMessage): void {
    owned.held.delete(queueOffset)
    if (!owned.isDropped)
      owned.committed = Math.max(owned.committed, Math.min(owned.end, ...owned.held.keys()))
  }

  #isActive(owned: OwnedQueue): boolean {
    return !this.#isDead && !owned.isDropped
  }

  #isMain({ topic }: OwnedQueue): boolean {
    return topic === this.#group.topic.name
  }

  #note({ topic, queue }: OwnedQueue, text: string): void {
    this.#world.trace.add('', `${this.#id}: queue ${queue} of ${topic} ${text}`)
  }
}
