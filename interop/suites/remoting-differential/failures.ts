/**
 * The retries and dead letters of one group. Their order depends on timers on both servers, so they
 * are compared as sets, once RocketMQ has stored one for each message that was sent back.
 */
import { until } from './client.ts'
import { Assignment, Consumer, type Subscription } from './consumer.ts'
import type { SeedContext } from './context.ts'
import { everything } from './filters.ts'
import { encodeProperties, nameOf, type Received } from './messages.ts'
import { onBoth, pairOf, type Pair, type Side } from './pair.ts'
import type { Failure } from './steps.ts'
import { Queue } from './topics.ts'

const delayLevels = { retry: 0, 'retry at level 1': 1, reject: -1 } as const

export class Failures {
  readonly retryQueue: Queue
  readonly #context: SeedContext
  readonly #subscription: Subscription
  readonly #deadLetterTopic: string
  /** By {@link attemptOf}. */
  readonly #failedAttempts = new Map<string, Received>()
  /** The names of the failed messages that a reset has delivered again from their own queue. */
  readonly #resetNames = new Set<string>()

  constructor(context: SeedContext, subscription: Subscription) {
    this.#context = context
    this.#subscription = subscription
    this.retryQueue = new Queue(`%RETRY%${subscription.group}`, 0)
    this.#deadLetterTopic = `%DLQ%${subscription.group}`
  }

  wasSentBack(message: Received): boolean {
    return this.#failedAttempts.has(attemptOf(message))
  }

  onReset(topic: string, time: number): void {
    for (const message of this.#failedAttempts.values())
      if (message.topic === topic && message.storedAt >= time) this.#resetNames.add(nameOf(message))
  }

  /** An attempt fails only once. If it comes again, as after a reset, it succeeds. */
  async sendBack({ client }: Consumer, message: Pair<Received>, failure: Failure): Promise<void> {
    if (this.wasSentBack(message.rocketMq)) return
    this.#failedAttempts.set(attemptOf(message.rocketMq), message.rocketMq)
    const { group, kind, maxRetries } = this.#subscription
    const bornAt = Date.now()
    await onBoth((side) => {
      const { physicalOffset, properties, topic, flag, body, reconsumeTimes } = message[side]
      const origin = {
        originMsgId: properties.UNIQ_KEY!,
        originTopic: properties.RETRY_TOPIC ?? topic,
      }
      if (kind !== 'orderly' && failure !== 'send a copy') {
        const limits = { delayLevel: delayLevels[failure], maxReconsumeTimes: maxRetries }
        return client.call(side, 'sendBack', {
          group,
          offset: physicalOffset,
          ...origin,
          ...limits,
        })
      }
      // An orderly consumer has made its retries in place.
      const retryCount = kind === 'orderly' ? maxRetries : reconsumeTimes
      const { TRAN_MSG: _, ...kept } = properties
      const i = encodeProperties({
        ORIGIN_MESSAGE_ID: origin.originMsgId,
        ...kept,
        RETRY_TOPIC: origin.originTopic,
        DELAY: `${3 + retryCount}`,
      })
      const target = {
        a: 'CLIENT_INNER_PRODUCER',
        b: this.retryQueue.place.topic,
        c: 'TBW102',
        d: 4,
        e: 0,
      }
      return client.call(
        side,
        'send',
        { ...target, f: 0, g: bornAt, h: flag, i, j: retryCount + 1, l: maxRetries },
        body,
      )
    })
    if (kind === 'orderly' || failure === 'send a copy')
      this.#context.comparison.copyTimes.add(bornAt)
  }

  async pullRetries(consumer: Consumer, assignment: Assignment): Promise<void> {
    const { comparison } = this.#context
    await this.#awaitRocketMq()
    const rocketMq = (await consumer.drain('rocketMq', assignment)).filter((message) => {
      const wasSentBack = this.wasSentBack(message)
      if (wasSentBack)
        comparison.require(
          'a message comes again',
          { rocketMq: true, settee: false },
          { wasSentBack },
        )
      return !wasSentBack
    })
    assignment.held.push(
      ...(await this.#match('retry', rocketMq, () => consumer.drain('settee', assignment))),
    )
  }

  /** Another group reads all dead letters so far. */
  async compareDeadLetters(): Promise<void> {
    const { comparison, topics } = this.#context
    const topic = this.#deadLetterTopic
    if (this.#failedAttempts.size === 0) return
    await this.#awaitRocketMq()
    if ((await this.#countInRocketMq(topic)) === 0) return
    const plan = { kind: 'pull', from: 'FIRST', filter: everything, topics: [topic] } as const
    const group = `${this.#subscription.group}-dead`
    const reader = new Consumer(this.#context, { ...this.#subscription, ...plan, group }, 'dead')
    await using stack = new AsyncDisposableStack()
    stack.defer(() => reader.client.close())
    await reader.connect()
    const counts = await onBoth(async (side) => (await topics.findRoute(side, topic)).readQueueNums)
    comparison.check('queues of a dead letter topic', counts)
    const assignments = await onBoth((side) =>
      Promise.all(
        Array.from({ length: counts[side] }, async (_, queueId) => {
          const queue = new Queue(topic, queueId)
          const start = await reader.findStart(side, queue)
          return new Assignment(
            queue,
            pairOf(() => start),
          )
        }),
      ),
    )
    const drain = async (side: Side) =>
      (await Promise.all(assignments[side].map((one) => reader.drain(side, one)))).flat()
    await this.#match('dead letter', await drain('rocketMq'), () => drain('settee'))
  }

  /** Pulls from Settee until it has given what RocketMQ has. */
  async #match(
    source: 'retry' | 'dead letter',
    expected: readonly Received[],
    pull: () => Promise<Received[]>,
  ): Promise<Pair<Received>[]> {
    const { comparison } = this.#context
    const settee: Received[] = []
    const hasCome = (message: Received) => settee.some((one) => nameOf(one) === nameOf(message))
    const listMissing = () =>
      expected.filter((one) => !hasCome(one) && !this.#resetNames.has(nameOf(one)))
    async function hasAll(): Promise<boolean> {
      settee.push(...(await pull()))
      return listMissing().length === 0
    }
    await until(hasAll, {
      what: `Settee delivers each ${source}`,
      explain: () => `Missing: ${listMissing().map(attemptOf).join()}`,
    })
    const rocketMq = expected.filter(hasCome)
    comparison.require('failures that remain after a reset', {
      rocketMq: expected.length,
      settee: rocketMq.length,
    })
    return comparison.matchMessages(source, sortBoth({ rocketMq, settee }))
  }

  async #awaitRocketMq(): Promise<void> {
    const count = async () =>
      (await this.#countInRocketMq(this.retryQueue.place.topic)) +
      (await this.#countInRocketMq(this.#deadLetterTopic))
    const { size } = this.#failedAttempts
    await until(async () => size === 0 || (await count()) >= size, {
      what: 'RocketMQ stores the retries',
    })
  }

  #countInRocketMq(topic: string): Promise<number> {
    return this.#context.topics.reader.findOffset('rocketMq', 'lastOffset', { topic, queueId: 0 })
  }
}

function attemptOf(message: Received): string {
  return `${nameOf(message)}#${message.reconsumeTimes}`
}

function sortBoth(lists: Pair<Received[]>): Pair<Received[]> {
  return pairOf((side) => lists[side].toSorted((a, b) => attemptOf(a).localeCompare(attemptOf(b))))
}
