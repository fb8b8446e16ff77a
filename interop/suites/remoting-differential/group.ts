/** A consumer group: its members, how they divide the queues, and what its application does. */
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { until } from './client.ts'
import {
  Assignment,
  Consumer,
  hasRetries,
  type PullOptions,
  type Subscription,
} from './consumer.ts'
import { itemAt, type SeedContext } from './context.ts'
import { Failures } from './failures.ts'
import { passesClient, type Filter } from './filters.ts'
import type { Received } from './messages.ts'
import { onBoth, pairOf, type Pair } from './pair.ts'
import type { Facts } from './rules.ts'
import type { GroupPlan, Handling } from './steps.ts'
import type { Queue } from './topics.ts'

const maxMemberCount = 3

export class Group {
  /** In the order of their ids. */
  readonly members: Consumer[] = []
  readonly failures: Failures
  readonly #context: SeedContext
  readonly #name: string
  #subscription: Subscription
  #startCount = 0
  #hasNewFilter = false
  /** The topics that were reset by time, with the queues that the group has pulled right after. */
  readonly #resets = new Map<string, readonly Queue[]>()

  constructor(context: SeedContext, plan: GroupPlan, name: string) {
    const topics = [...context.topics.queueCounts.keys()]
    this.#context = context
    this.#name = name
    this.#subscription = {
      ...plan,
      group: `${context.prefix}-${name}`,
      topics,
      version: Date.now(),
    }
    this.failures = new Failures(context, this.#subscription)
  }

  // ---- members ---------------------------------------------------------------------------------

  async join(): Promise<void> {
    if (this.members.length === maxMemberCount) return
    // The new id may sort before or after the others.
    const name = `${this.#name}-${(++this.#startCount * 7) % 10}-${this.#startCount}`
    const consumer = new Consumer(this.#context, this.#subscription, name)
    await this.#changeMembers(() => {
      this.members.push(consumer)
      this.members.sort((a, b) => (a.client.id < b.client.id ? -1 : 1))
      return consumer.connect()
    })
  }

  /** A consumer that crashes commits nothing. Unlocking stands for the minute until its locks end. */
  async leave(choice: number, isCrash: boolean): Promise<void> {
    if (this.members.length === 0) return
    const consumer = this.members.splice(choice % this.members.length, 1)[0]!
    await this.#changeMembers(async () => {
      if (!isCrash) return consumer.shutDown()
      if (this.#subscription.kind === 'orderly')
        for (const queue of consumer.assignments.keys()) await consumer.unlock(queue)
      await consumer.client.close()
    })
  }

  /** The consumers keep their queues, offsets and unfinished messages. */
  async reconnect(): Promise<void> {
    for (const consumer of this.members) await consumer.connect()
    await this.#awaitMembers()
  }

  /** A new release of the application, which starts when the old one has finished everything. */
  async changeFilter(filter: Filter): Promise<void> {
    await this.finishAll()
    await this.stop()
    this.#subscription = { ...this.#subscription, filter, version: Date.now() }
    this.#hasNewFilter = true
    await this.join()
    this.#hasNewFilter = false
    await this.commit()
  }

  async stop(): Promise<void> {
    for (const consumer of this.members.splice(0)) await consumer.shutDown()
  }

  async #changeMembers(change: () => Promise<void>): Promise<void> {
    const others = this.#subscription.kind === 'broadcast' ? [] : [...this.members]
    for (const { client } of others) pairOf((side) => client.takeRequests(side, 'membersChanged'))
    await change()
    for (const { client } of others)
      await onBoth((side) => until(() => client.takeRequests(side, 'membersChanged').length))
    await this.#awaitMembers()
    await this.#rebalance()
  }

  async #awaitMembers(): Promise<void> {
    const ids = this.members.map(({ client }) => client.id)
    if (this.#subscription.kind === 'broadcast') return
    for (const consumer of this.members)
      await onBoth((side) =>
        until(async () => isDeepStrictEqual(await consumer.listMembers(side), ids)),
      )
  }

  /** Divides the queues as `AllocateMessageQueueAveragelyByCircle` does. */
  async #rebalance(): Promise<void> {
    const { queues } = this.#context.topics
    const owns = (consumer: Consumer, { place }: Queue): boolean =>
      this.#subscription.kind === 'broadcast' || itemAt(this.members, place.queueId) === consumer
    for (const [consumer, assignment] of this.#assignments)
      if (!owns(consumer, assignment.queue)) await consumer.release(assignment)
    for (const queue of hasRetries(this.#subscription)
      ? [...queues, this.failures.retryQueue]
      : queues) {
      for (const consumer of this.members)
        if (owns(consumer, queue) && !consumer.assignments.has(queue))
          await this.#take(consumer, queue)
    }
  }

  async #take(consumer: Consumer, queue: Queue): Promise<void> {
    await this.#renewLock(consumer, queue)
    const start = await onBoth((side) => consumer.findStart(side, queue))
    const { kind, from } = this.#subscription
    if (kind === 'broadcast') {
      const indexes = queue.indexesAt(start)
      const log = queue.log.slice(indexes.settee)
      const isAfterHeartbeat =
        from === 'LAST' && log.every(({ settee }) => settee.storedAt >= consumer.startedAt)
      this.#context.comparison.require('start of a broadcast consumer', indexes, {
        isAfterHeartbeat,
      })
      start.rocketMq = indexes.settee
    } else
      await this.#compareOffsets(queue, start, {
        isNewPullFilter: this.#hasNewFilter && kind === 'pull',
      })
    consumer.assignments.set(queue, new Assignment(queue, start))
  }

  get #assignments(): [Consumer, Assignment][] {
    return this.members.flatMap((consumer) =>
      Array.from(consumer.assignments.values(), (one): [Consumer, Assignment] => [consumer, one]),
    )
  }

  async #prepare(): Promise<[Consumer, Assignment][]> {
    await (this.members.length === 0 ? this.join() : this.#rebalance())
    return this.#assignments
  }

  async #ownerOf(queue: Queue): Promise<[Consumer, Assignment]> {
    return (await this.#prepare()).find(([, one]) => one.queue === queue)!
  }

  // ---- messages --------------------------------------------------------------------------------

  async pull(options: PullOptions = {}): Promise<void> {
    await Promise.all(
      (await this.#prepare()).map(([consumer, one]) => this.#pull(consumer, one, options)),
    )
  }

  /** The servers hold a pull while `send` runs. */
  async pullDuring(queue: Queue, send: () => Promise<void>): Promise<void> {
    const [consumer, assignment] = await this.#ownerOf(queue)
    await this.#pull(consumer, assignment)
    const [early] = await Promise.all([
      onBoth((side) => consumer.drain(side, assignment, { waitMs: 2000 })),
      send(),
    ])
    this.#receive(
      assignment,
      await onBoth(async (side) => [...early[side], ...(await consumer.drain(side, assignment))]),
    )
  }

  async #pull(consumer: Consumer, assignment: Assignment, options?: PullOptions): Promise<void> {
    if (assignment.queue === this.failures.retryQueue)
      return this.failures.pullRetries(consumer, assignment)
    this.#receive(assignment, await onBoth((side) => consumer.drain(side, assignment, options)))
  }

  /** If a rule lets only RocketMQ repeat a message, the application skips the repetition. */
  #receive(assignment: Assignment, lists: Pair<Received[]>): void {
    const { comparison } = this.#context
    const { queue } = assignment
    const inSettee = new Set(lists.settee.map(({ offset }) => queue.indexAt('settee', offset)))
    const rocketMq = lists.rocketMq.filter((message) => {
      const wasSentBack = this.failures.wasSentBack(message)
      if (inSettee.has(message.offset) || !wasSentBack) return true
      comparison.require(
        'a message comes again',
        { rocketMq: true, settee: false },
        { wasSentBack },
      )
      return false
    })
    assignment.held.push(...comparison.matchMessages('group', { ...lists, rocketMq }))
    // A push consumer that holds nothing moves its offset past what the filter has left out.
    if (assignment.held.length === 0 && this.#subscription.kind !== 'pull')
      assignment.consumed = { ...assignment.next }
  }

  /** Applies the pattern to the unfinished messages. Retries have no order, so none is kept. */
  async handle(pattern: readonly Handling[]): Promise<void> {
    let count = 0
    for (const [consumer, assignment] of this.#assignments) {
      const finished: Pair<Received>[] = []
      for (const message of assignment.held) {
        await this.#context.keepAlive()
        const handling = itemAt(pattern, count++)
        if (handling === 'keep' && assignment.queue !== this.failures.retryQueue) {
          if (this.#subscription.kind === 'concurrent') continue
          break
        }
        if (handling !== 'keep' && handling !== 'finish' && hasRetries(this.#subscription))
          await this.failures.sendBack(consumer, message, handling)
        finished.push(message)
      }
      if (finished.length > 0) assignment.finish(finished)
    }
  }

  async finishAll(): Promise<void> {
    await this.pull()
    await this.handle(['finish'])
    await this.pull()
    await this.commit()
  }

  // ---- offsets ---------------------------------------------------------------------------------

  async commit(waits = false): Promise<void> {
    for (const consumer of this.members) await consumer.commitAll(waits)
  }

  /** Two offsets are the same if the group's filter selects no message between them. */
  async #compareOffsets(queue: Queue, offsets: Pair<number>, facts?: Facts): Promise<void> {
    const indexes = queue.indexesAt(offsets)
    const between = await this.#listWanted(
      queue,
      Math.min(indexes.rocketMq, indexes.settee),
      Math.max(indexes.rocketMq, indexes.settee),
    )
    if (between.length === 0) return
    const wasSentBack = between.every((one) => this.failures.wasSentBack(one))
    this.#context.comparison.require('committed offset', indexes, { ...facts, wasSentBack })
    // A rule has accepted it, so both go on from Settee's position.
    offsets.rocketMq = indexes.settee
  }

  /** Lets RocketMQ apply the group's filter. Its offsets are the indexes of the log. */
  async #listWanted({ place }: Queue, start: number, end: number): Promise<Received[]> {
    const { filter } = this.#subscription
    const fields = {
      ...place,
      consumerGroup: 'reader',
      subscription: filter.subString,
      expressionType: filter.expressionType,
    }
    const wanted: Received[] = []
    for (let queueOffset = start; queueOffset < end;) {
      const { messages, next } = await this.#context.topics.reader.pull('rocketMq', {
        ...fields,
        queueOffset,
      })
      wanted.push(...messages.filter((one) => one.offset < end && passesClient(filter, one)))
      queueOffset = next
    }
    return wanted
  }

  async seek(queue: Queue, choice: number): Promise<void> {
    if (this.#subscription.kind !== 'pull') return
    const [consumer] = await this.#ownerOf(queue)
    for (const name of ['firstOffset', 'lastOffset'] as const) {
      const offsets = await onBoth((side) =>
        consumer.client.findOffset(side, name, { ...queue.place }),
      )
      this.#context.comparison.check(name, queue.indexesAt(offsets))
    }
    const assignment = new Assignment(queue, queue.offsetsOf(choice % (queue.log.length + 1)))
    consumer.assignments.set(queue, assignment)
    await this.#pull(consumer, assignment)
  }

  /** With all consumers stopped, a script calls `updateConsumeOffset` of a pull consumer. */
  async resetByScript(queue: Queue, choice: number, waits: boolean): Promise<void> {
    if (this.#subscription.kind === 'broadcast') return
    await this.stop()
    const script = new Consumer(this.#context, { ...this.#subscription, kind: 'pull' }, 'script')
    this.members.push(script)
    await this.reconnect()
    const target = new Assignment(queue, queue.offsetsOf(choice % (queue.log.length + 1)))
    await (this.#resets.has(queue.place.topic)
      ? this.#commitAfterReset(script, target, waits)
      : script.commit(target, waits))
    await this.stop()
  }

  /** If a rule lets Settee refuse the commit, RocketMQ does not get it. */
  async #commitAfterReset(
    script: Consumer,
    { queue, consumed }: Assignment,
    waits: boolean,
  ): Promise<void> {
    const { topics, comparison } = this.#context
    const fields = { ...queue.place, consumerGroup: this.#subscription.group }
    const read = async () =>
      queue.indexAt('settee', await topics.reader.findOffset('settee', 'readOffset', fields))
    const before = await read()
    const isForward = consumed.rocketMq > before
    const isFollowed = this.#resets.get(queue.place.topic)!.includes(queue)
    const mayUndoReset = !isFollowed || isForward
    let counts: boolean
    if (waits) {
      const response = await script.client.request('settee', 'writeOffset', {
        ...fields,
        commitOffset: consumed.settee,
      })
      counts = response.code === 0
    } else {
      await script.writeOffset('settee', queue, consumed.settee)
      counts = !mayUndoReset || consumed.rocketMq === before || (await read()) !== before
    }
    comparison.require('a commit counts', { rocketMq: true, settee: counts }, { mayUndoReset })
    if (counts) await script.writeOffset('rocketMq', queue, consumed.rocketMq)
  }

  /** After a restart, Settee may send a consumer back to its commit. It then starts there on both. */
  async resumeResets(): Promise<void> {
    for (const [consumer, assignment] of this.#assignments) {
      if (!this.#resets.has(assignment.queue.place.topic)) continue
      const isMoved = await onBoth(
        async (side) => (await consumer.pull(side, assignment)).status === 'moved',
      )
      this.#context.comparison.require('offset moved after a reset and a restart', isMoved)
      if (isMoved.settee) await this.#take(consumer, assignment.queue)
    }
  }

  /** `mqadmin resetOffsetByTime`. */
  async resetByTime(topic: string, time: Pair<number>, isRunning: boolean): Promise<void> {
    const { group, kind } = this.#subscription
    if (kind === 'broadcast') return
    await this.#prepare()
    await this.handle(['finish'])
    await (isRunning ? this.commit() : this.stop())
    const fields = { topic, group, isForce: true, queueId: -1, offset: -1 }
    await onBoth((side) =>
      this.#context.topics.reader.call(side, 'resetByTime', { ...fields, timestamp: time[side] }),
    )
    this.#resets.set(topic, [...this.#context.topics.queues])
    this.failures.onReset(topic, time.rocketMq)
    // The application of a pull consumer commits the new position. An older one would undo the reset.
    for (const [, assignment] of kind === 'pull' ? this.#assignments : []) {
      const { queue } = assignment
      const passed = queue.log.filter(({ rocketMq }) => rocketMq.storedAt < time.rocketMq)
      if (queue.place.topic === topic) assignment.consumed = queue.offsetsOf(passed.length)
    }
    await this.pull()
    await this.commit()
  }

  /** In a rebalance, a queue's new owner finishes its messages before the old owner has noticed. */
  async overlap(queue: Queue): Promise<void> {
    if (this.#subscription.kind !== 'concurrent') return
    while (this.members.length < 2) await this.join()
    const [previous, stale] = await this.#ownerOf(queue)
    await this.#pull(previous, stale)
    const owner = this.members.find((one) => one !== previous)!
    await this.#take(owner, queue)
    const assignment = owner.assignments.get(queue)!
    await this.#pull(owner, assignment)
    assignment.finish(assignment.held)
    await owner.commit(assignment)
    await previous.release(stale)
    const offsets = await onBoth((side) => owner.findStart(side, queue))
    const keepsNewerCommit =
      offsets.settee >= assignment.consumed.settee && offsets.rocketMq === stale.consumed.rocketMq
    await this.#compareOffsets(queue, offsets, { keepsNewerCommit })
    await owner.release(assignment)
  }

  // ---- locks -----------------------------------------------------------------------------------

  async renewLocks(): Promise<void> {
    await Promise.all(
      this.#assignments.map(([consumer, { queue }]) => this.#renewLock(consumer, queue)),
    )
  }

  async #renewLock(consumer: Consumer, queue: Queue): Promise<void> {
    if (this.#subscription.kind === 'orderly')
      assert.deepEqual(await consumer.lock(queue), { rocketMq: true, settee: true })
  }

  /** Another client tries to unlock and to lock each queue that a member holds. */
  async contestLocks(isAfterRestart: boolean): Promise<void> {
    if (this.#subscription.kind !== 'orderly') return
    for (const [consumer, { queue }] of this.#assignments) {
      if (!isAfterRestart) await this.#renewLock(consumer, queue)
      await consumer.unlock(queue, 'rival')
      const subject =
        queue === this.failures.retryQueue ? 'lock of a held retry queue' : 'lock of a held queue'
      this.#context.comparison.check(subject, await consumer.lock(queue, 'rival'), {
        isAfterRestart,
      })
      await consumer.unlock(queue, 'rival')
      await this.#renewLock(consumer, queue)
    }
  }
}
