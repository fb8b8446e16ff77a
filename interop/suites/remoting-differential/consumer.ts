/** One consumer process, which keeps its offsets as the Java client does, once for each server. */
import assert from 'node:assert/strict'
import {
  brokerNames,
  Client,
  parseBody,
  pullFlags,
  type Fields,
  type Place,
  type Pulled,
} from './client.ts'
import type { SeedContext } from './context.ts'
import { everything, passesClient, toSubscription, type Filter } from './filters.ts'
import type { Received } from './messages.ts'
import { onBoth, pairOf, type Pair, type Side } from './pair.ts'
import type { GroupPlan } from './steps.ts'
import type { Queue } from './topics.ts'

export interface Subscription extends GroupPlan {
  readonly group: string
  readonly topics: readonly string[]
  readonly version: number
}

/** A queue that a consumer owns. */
export class Assignment {
  readonly queue: Queue
  /** Where the next pull begins. */
  next: Pair<number>
  /** The offsets in the client's memory, which it commits from time to time. */
  consumed: Pair<number>
  /** The messages that the application has not finished. */
  held: Pair<Received>[] = []
  /** The offsets after the last received message. */
  receivedEnd: Pair<number>

  constructor(queue: Queue, start: Pair<number>) {
    this.queue = queue
    this.next = { ...start }
    this.consumed = { ...start }
    this.receivedEnd = { ...start }
  }

  finish(messages: readonly Pair<Received>[]): void {
    this.held = this.held.filter((one) => !messages.includes(one))
    this.consumed = pairOf((side) => {
      const lowest = Math.min(this.receivedEnd[side], ...this.held.map((one) => one[side].offset))
      return Math.max(this.consumed[side], lowest)
    })
  }
}

export interface PullOptions {
  readonly maxCount?: number
  /** Of the first pull. */
  readonly waitMs?: number
}

const noOffsetCode = 22

export class Consumer {
  readonly client: Client
  readonly subscription: Subscription
  readonly assignments = new Map<Queue, Assignment>()
  readonly startedAt: number = Date.now()

  constructor({ seed, servers }: SeedContext, subscription: Subscription, name: string) {
    this.subscription = subscription
    this.client = new Client(`127.0.0.1@${seed}-${name}`, servers.brokers)
  }

  async connect(): Promise<void> {
    await this.client.reconnect()
    await this.heartbeat()
  }

  async heartbeat(): Promise<void> {
    const { group, kind, from, topics, version } = this.subscription
    const all = hasRetries(this.subscription) ? [...topics, `%RETRY%${group}`] : topics
    const consumer = {
      groupName: group,
      consumeType: kind === 'pull' ? 'CONSUME_ACTIVELY' : 'CONSUME_PASSIVELY',
      messageModel: kind === 'broadcast' ? 'BROADCASTING' : 'CLUSTERING',
      consumeFromWhere: `CONSUME_FROM_${from}_OFFSET`,
      subscriptionDataSet: all.map((topic) =>
        toSubscription(topic, this.#filterOf(topic), version),
      ),
    }
    const body = { clientID: this.client.id, consumerDataSet: [consumer] }
    await onBoth((side) => this.client.call(side, 'heartbeat', {}, body))
  }

  async shutDown(): Promise<void> {
    for (const assignment of this.assignments.values()) await this.release(assignment)
    const fields = { clientID: this.client.id, consumerGroup: this.subscription.group }
    await onBoth((side) => this.client.call(side, 'leave', fields))
    await this.client.close()
  }

  async listMembers(side: Side): Promise<string[]> {
    const response = await this.client.call(side, 'members', {
      consumerGroup: this.subscription.group,
    })
    return parseBody<{ consumerIdList: string[] }>(response).consumerIdList.toSorted()
  }

  /** Returns undefined if the group has no offset. */
  async readOffset(side: Side, queue: Queue): Promise<number | undefined> {
    const { code, fields, remark } = await this.client.request(
      side,
      'readOffset',
      this.#fieldsOf(queue),
    )
    assert.ok(code === 0 || code === noOffsetCode, `readOffset got code ${code}: ${remark}`)
    return code === 0 ? Number(fields.offset) : undefined
  }

  /**
   * Clients commit one-way. Settee handles a connection's requests in order, so the next response
   * shows that the commit has arrived. RocketMQ does not, but treats both forms alike.
   */
  async writeOffset(side: Side, queue: Queue, commitOffset: number, waits = false): Promise<void> {
    if (this.subscription.kind === 'broadcast') return
    const fields = { ...this.#fieldsOf(queue), commitOffset }
    if (waits || side === 'rocketMq') {
      await this.client.call(side, 'writeOffset', fields)
      return
    }
    this.client.oneWay(side, 'writeOffset', fields)
    await this.client.call(side, 'clusterInfo', {})
  }

  async findStart(side: Side, queue: Queue): Promise<number> {
    const { kind, from, topics } = this.subscription
    const stored = kind === 'broadcast' ? undefined : await this.readOffset(side, queue)
    if (stored !== undefined || from === 'FIRST' || !topics.includes(queue.place.topic))
      return stored ?? 0
    return this.client.findOffset(side, 'lastOffset', { ...queue.place })
  }

  async commit({ queue, consumed }: Assignment, waits = false): Promise<void> {
    await onBoth((side) => this.writeOffset(side, queue, consumed[side], waits))
  }

  async commitAll(waits: boolean): Promise<void> {
    await Promise.all(this.assignments.values().map((one) => this.commit(one, waits)))
  }

  async release(assignment: Assignment): Promise<void> {
    await this.commit(assignment)
    this.assignments.delete(assignment.queue)
    if (this.subscription.kind === 'orderly') await this.unlock(assignment.queue)
  }

  lock({ place }: Queue, clientId: string = this.client.id): Promise<Pair<boolean>> {
    return onBoth(async (side) => {
      const response = await this.client.call(
        side,
        'lock',
        {},
        this.#lockBody(side, place, clientId),
      )
      return parseBody<{ lockOKMQSet: unknown[] }>(response).lockOKMQSet.length === 1
    })
  }

  async unlock({ place }: Queue, clientId: string = this.client.id): Promise<void> {
    await onBoth((side) =>
      this.client.call(side, 'unlock', {}, this.#lockBody(side, place, clientId)),
    )
  }

  /** One pull at the assignment's position, which it does not change. */
  async pull(
    side: Side,
    { queue, next, consumed }: Assignment,
    { maxCount = 32, waitMs = 0 }: PullOptions = {},
  ): Promise<Pulled> {
    const { kind, version } = this.subscription
    const filter = this.#filterOf(queue.place.topic)
    const commits = hasRetries(this.subscription) && consumed[side] > 0
    const fields = {
      ...this.#fieldsOf(queue),
      queueOffset: next[side],
      maxMsgNums: maxCount,
      sysFlag:
        (commits ? pullFlags.commit : 0) |
        (waitMs > 0 ? pullFlags.wait : 0) |
        (kind === 'pull' ? pullFlags.hasFilter : 0),
      commitOffset: commits ? consumed[side] : 0,
      suspendTimeoutMillis: waitMs,
      subscription: filter.subString,
      expressionType: filter.expressionType,
      subVersion: version,
    }
    const pulled = await this.client.pull(side, fields, kind === 'pull' ? 'litePull' : 'pull')
    assert.ok(pulled.messages.length <= maxCount, `a pull for ${maxCount} messages got more`)
    return pulled
  }

  /** Pulls to the end of the queue, because the servers may divide messages differently among pulls. */
  async drain(side: Side, assignment: Assignment, options: PullOptions = {}): Promise<Received[]> {
    const { queue, next, consumed, receivedEnd } = assignment
    const filter = this.#filterOf(queue.place.topic)
    const messages: Received[] = []
    for (let count = 0; count < 1000; count++) {
      const pulled = await this.pull(
        side,
        assignment,
        count === 0 ? options : { ...options, waitMs: 0 },
      )
      messages.push(...pulled.messages.filter((one) => passesClient(filter, one)))
      next[side] = pulled.next
      const isIdle = messages.length === 0 && consumed[side] >= receivedEnd[side]
      if (pulled.status === 'no match' && isIdle && hasRetries(this.subscription))
        consumed[side] = pulled.next
      if (pulled.status === 'moved') await this.#follow(side, assignment)
      if (pulled.status !== 'nothing') continue
      if (messages.length > 0) receivedEnd[side] = messages.at(-1)!.offset + 1
      return messages
    }
    throw new Error(`the pulls of queue ${queue.place.queueId} reach no end`)
  }

  /** After "offset moved", a push consumer commits that offset, drops the queue and takes it again. */
  async #follow(side: Side, { queue, next, consumed, receivedEnd }: Assignment): Promise<void> {
    if (hasRetries(this.subscription)) {
      await this.writeOffset(side, queue, next[side])
      next[side] = await this.findStart(side, queue)
    }
    consumed[side] = receivedEnd[side] = next[side]
  }

  #filterOf(topic: string): Filter {
    return this.subscription.topics.includes(topic) ? this.subscription.filter : everything
  }

  #fieldsOf({ place }: Queue): Fields {
    return { ...place, consumerGroup: this.subscription.group }
  }

  #lockBody(side: Side, place: Place, clientId: string): object {
    const mqSet = [{ ...place, brokerName: brokerNames[side] }]
    return { consumerGroup: this.subscription.group, clientId, mqSet }
  }
}

/** Whether its consumers are push consumers that share the queues. */
export function hasRetries({ kind }: GroupPlan): boolean {
  return kind === 'concurrent' || kind === 'orderly'
}
