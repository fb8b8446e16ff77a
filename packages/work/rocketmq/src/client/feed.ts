/**
 * Receives the messages of one topic for one group. A long poll addresses one broker, so each
 * broker gets its own poll. Messages that arrive when the consumer has no free slot wait here, and
 * their leases are renewed.
 *
 * An ordered group takes one message per poll, and RocketMQ then holds back the rest of that queue.
 * If the group took a batch and the first message failed, RocketMQ would count an attempt for every
 * message in the batch.
 */
import { isSetteeError, messageOf, type Timer } from '@settee/kit/internal'
import { deadLetterTopicOf, defaultMaxAttempts, mqError } from '@settee/mq/internal/protocol'
import { release } from '@settee/mq/internal/protocol'
import type { Delivery, Outcome, ReceiveRequest } from '@settee/mq/internal/protocol'
import type { Cluster, Route } from './cluster.ts'
import { resourceOf, type Role, type Session } from './connection.ts'
import { isReserved, missingTopic, updateGroup } from './refusals.ts'
import { toDelivery } from '../grpc/protocol/mapping.ts'

/**
 * The duration of a long poll, which is the minimum that RocketMQ allows. Polls are kept short
 * because RocketMQ still assigns messages to a poll after its consumer has disconnected.
 */
const pollMs = 5000
/** The maximum number of messages per poll that RocketMQ allows. */
const maxBatchCount = 32
/** The interval of the periodic check, which is also the delay after a failure. */
const tickMs = 1000
/**
 * Buffered leases are renewed at this age, because the consumer assumes a fresh lease when it gets
 * a message.
 */
const maxLeaseAgeMs = 5000
/**
 * On close, wait for polls that are younger than this, because their responses may already be in
 * transit.
 */
const recentPollMs = 250
const repeatWarningMs = 60_000

export class Feed {
  readonly #cluster: Cluster
  readonly #role: Role
  readonly #request: ReceiveRequest
  readonly #signal: AbortSignal
  readonly #buffered: { readonly delivery: Delivery; readonly leasedMs: number }[] = []
  /** Pending requests by broker name. The route query has the empty name. */
  readonly #pendingRequests = new Map<
    string,
    { readonly ended: Promise<void>; readonly startMs: number }
  >()
  readonly #pausedBrokers = new Set<string>()
  readonly #settling = new Set<Promise<void>>()
  readonly #warnedMs = new Map<string, number>()
  #groupMaxAttempts = Infinity
  #onChange: (() => void) | undefined
  #timer: Timer
  #isStopped = false

  /** After `signal` aborts, all buffered and later messages are released. */
  constructor(cluster: Cluster, role: Role, request: ReceiveRequest, signal: AbortSignal) {
    const { clock, log } = cluster.options
    const { topic, group, tags, filter, startsAtEnd } = request
    this.#cluster = cluster
    this.#role = role
    this.#request = request
    this.#signal = signal
    this.#timer = clock.after(tickMs, this.#tick)
    const type = filter === undefined ? 'TAG' : 'SQL'
    role.filters.set(topic, { type, expression: filter ?? (tags.join('||') || '*') })
    signal.addEventListener('abort', this.#stop)
    if (startsAtEnd)
      log.warn(
        `from: 'now' is ignored: RocketMQ decides where group "${group}" starts in topic "${topic}"`,
      )
  }

  /** Never rejects, so that one broker cannot block the others. Failures are logged. */
  async take({ maxCount, waitMs }: ReceiveRequest): Promise<Delivery[]> {
    const { clock } = this.#cluster.options
    const endMs = clock.monotonic() + waitMs
    while (this.#buffered.length === 0 && !this.#isStopped && clock.monotonic() <= endMs) {
      this.#startRequest('', () => this.#pollAll(maxCount))
      await new Promise<void>((resolve) => (this.#onChange = resolve))
    }
    return this.#buffered.splice(0, maxCount).map(({ delivery }) => delivery)
  }

  /**
   * A receipt has the form `ORIGIN,… HANDLE`. It includes the proxy origins because a proxy that
   * runs inside a broker knows only that broker's handles.
   */
  settle({ message, receipt, attempt }: Delivery, { kind, afterMs }: Outcome): Promise<string> {
    const [origins = ''] = receipt.split(' ', 1)
    const entry = { messageId: message.id, receiptHandle: receipt.slice(origins.length + 1) }
    const { options } = this.#cluster
    const groupAndTopic = {
      group: resourceOf(options, this.#role.group),
      topic: resourceOf(options, message.topic),
    }
    return this.#cluster.persist(async () => {
      const session = await this.#cluster.sessionOf(origins.split(','), this.#role)
      if (kind === 'ack') await session.call('AckMessage', { ...groupAndTopic, entries: [entry] })
      // After the last attempt, move the message to the dead-letter queue explicitly. RocketMQ
      // would do so only after the retry delay.
      else if (kind === 'dead' || (kind === 'retry' && attempt >= this.#groupMaxAttempts)) {
        await session.call('ForwardMessageToDeadLetterQueue', {
          ...groupAndTopic,
          ...entry,
          deliveryAttempt: attempt,
          maxDeliveryAttempts: attempt,
        })
      } else {
        const change = { invisibleDuration: afterMs, suspend: kind === 'release' }
        const { receiptHandle } = await session.call('ChangeInvisibleDuration', {
          ...groupAndTopic,
          ...entry,
          ...change,
        })
        return `${origins} ${receiptHandle}`
      }
      return receipt
    })
  }

  /**
   * Waits only for recent polls. Older polls end with the connection, and RocketMQ releases their
   * messages itself.
   */
  async close(): Promise<void> {
    const { clock } = this.#cluster.options
    this.#stop()
    const recentPolls = [...this.#pendingRequests.values()].filter(
      ({ startMs }) => clock.monotonic() - startMs < recentPollMs,
    )
    const deadline = new Promise<void>(
      (resolve) => (this.#timer = clock.after(recentPollMs, resolve)),
    )
    await Promise.race([Promise.all(recentPolls.map(({ ended }) => ended)), deadline])
    this.#timer.cancel()
    while (this.#settling.size > 0) await Promise.all(this.#settling)
  }

  #startRequest(broker: string, work: () => Promise<void>): void {
    if (this.#pendingRequests.has(broker) || this.#pausedBrokers.has(broker) || this.#isStopped)
      return
    const { topic, group } = this.#request
    const ended = work()
      .catch((error: unknown) => {
        this.#pausedBrokers.add(broker)
        this.#warn(
          `${broker}/${isSetteeError(error) ? error.code : ''}`,
          `group "${group}" cannot receive from topic "${topic}"${broker && ` on broker ${broker}`}: ${messageOf(error)}`,
        )
      })
      .finally(() => {
        this.#pendingRequests.delete(broker)
        if (broker !== '') this.#onChange?.()
      })
    this.#pendingRequests.set(broker, { ended, startMs: this.#cluster.options.clock.monotonic() })
  }

  async #pollAll(maxCount: number): Promise<void> {
    const { topic } = this.#request
    const route = await this.#cluster.routeOf(topic).catch((error: unknown) => {
      throw isSetteeError(error, 'SETTEE_MQ_NOT_FOUND') ? missingTopic(topic, 'NORMAL') : error
    })
    const { readable } = route
    if (readable.size === 0)
      throw mqError('SETTEE_MQ_REFUSED', 'no broker allows reading the topic')
    const count = Math.min(Math.ceil(maxCount / readable.size), maxBatchCount)
    for (const broker of readable.keys())
      this.#startRequest(broker, () => this.#poll(route, broker, count))
  }

  async #poll({ readable, types }: Route, broker: string, count: number): Promise<void> {
    const { topic, group, leaseMs } = this.#request
    const origins = readable.get(broker)!
    const session = await this.#cluster.sessionOf(origins, this.#role)
    // Only a real RocketMQ needs these checks: the embedded queue keeps order for every group, and
    // resets the attempt count of a dead letter.
    const isRealRocketMq = broker !== 'settee'
    const keepsOrder = isRealRocketMq && this.#checkGroupSettings(session)
    if (!keepsOrder && types?.join() === 'FIFO')
      throw mqError('SETTEE_MQ_UNSUPPORTED', this.#unorderedGroupProblem)
    if (this.#isStopped) return
    const { options } = this.#cluster
    const request = {
      group: resourceOf(options, group),
      messageQueue: { topic: resourceOf(options, topic), id: -1, broker: { name: broker } },
      filterExpression: this.#role.filters.get(topic),
      batchSize: keepsOrder ? 1 : count,
      invisibleDuration: leaseMs,
      longPollingTimeout: pollMs,
    }
    // After a crash in the last attempt, `onFailure` needs one more delivery.
    const { maxAttempts: allowed } = session.settings.backoffPolicy
    const reserved = this.#request.own?.hasOnFailure === true && allowed > 1 ? 1 : 0
    await session.receive(request, (received) => {
      const { message, receipt, ...rest } = toDelivery(received)
      // Handle the message out of order instead of releasing it. A released message would become a
      // retry, and once the group is configured as ordered, RocketMQ never delivers retries from
      // the time when the group was unordered.
      if (isRealRocketMq && !keepsOrder && message.orderKey !== '' && !this.#isDeadLetterTopic) {
        this.#warn(
          'order',
          `group "${group}" handles topic "${topic}" out of order: ${this.#unorderedGroupProblem}`,
        )
      }
      const properties = message.properties.filter(({ name }) => !isReserved(name))
      this.#buffer({
        ...rest,
        maxAttempts: allowed - reserved || undefined,
        message: { ...message, topic, properties },
        receipt: `${origins.join()} ${receipt}`,
      })
    })
  }

  /** Warns if RocketMQ allows the group too few attempts. Returns whether the group is ordered. */
  #checkGroupSettings({ settings }: Session): boolean {
    const { topic, group, own } = this.#request
    const maxAttempts = this.#request.maxAttempts + (own?.hasOnFailure === true ? 1 : 0)
    const keepsOrder = settings.subscription?.fifo ?? false
    const allowedAttempts = (this.#groupMaxAttempts =
      settings.backoffPolicy.maxAttempts || Infinity)
    const neededAttempts = Math.max(
      maxAttempts,
      this.#isDeadLetterTopic ? 2 * defaultMaxAttempts : 0,
    )
    if (allowedAttempts < neededAttempts) {
      const detail = this.#isDeadLetterTopic
        ? ', including those before it became a dead letter'
        : `, not ${neededAttempts}`
      const fix = updateGroup(group, `-o ${keepsOrder} -r ${neededAttempts - 1}`)
      this.#warn(
        'attempts',
        `RocketMQ allows group "${group}" ${allowedAttempts} attempts for a message of topic "${topic}"${detail}; to allow more, run: ${fix}`,
      )
    }
    return keepsOrder
  }

  get #isDeadLetterTopic(): boolean {
    return this.#request.topic.startsWith(deadLetterTopicOf(''))
  }

  get #unorderedGroupProblem(): string {
    const fix = updateGroup(this.#role.group, `-o true -r ${this.#groupMaxAttempts - 1}`)
    return `the messages have an orderKey, but the group is not configured as ordered; run: ${fix}`
  }

  #buffer(delivery: Delivery): void {
    if (this.#isStopped) this.#settleBuffered(delivery, release)
    else this.#buffered.push({ delivery, leasedMs: this.#cluster.options.clock.monotonic() })
  }

  /** If this fails, the message is redelivered when its lease expires. */
  #settleBuffered(delivery: Delivery, outcome: Outcome): void {
    const settled: Promise<void> = this.settle(delivery, outcome)
      .then(
        (receipt) => (outcome === release ? undefined : this.#buffer({ ...delivery, receipt })),
        this.#cluster.options.log.debug,
      )
      .finally(() => {
        this.#settling.delete(settled)
        this.#onChange?.()
      })
    this.#settling.add(settled)
  }

  readonly #tick = (): void => {
    const { clock } = this.#cluster.options
    this.#timer = clock.after(tickMs, this.#tick)
    // Renew instead of releasing: each release could use up an attempt, and make an untried message
    // a dead letter.
    const renewal: Outcome = { kind: 'renew', afterMs: this.#request.leaseMs, reason: '' }
    while (clock.monotonic() - (this.#buffered[0]?.leasedMs ?? Infinity) >= maxLeaseAgeMs) {
      this.#settleBuffered(this.#buffered.shift()!.delivery, renewal)
    }
    this.#pausedBrokers.clear()
    this.#onChange?.()
  }

  readonly #stop = (): void => {
    this.#isStopped = true
    this.#signal.removeEventListener('abort', this.#stop)
    this.#timer.cancel()
    for (const { delivery } of this.#buffered.splice(0)) this.#settleBuffered(delivery, release)
    this.#onChange?.()
  }

  #warn(subject: string, text: string): void {
    const { clock, log } = this.#cluster.options
    const nowMs = clock.monotonic()
    if (this.#isStopped || nowMs - (this.#warnedMs.get(subject) ?? -Infinity) < repeatWarningMs)
      return
    this.#warnedMs.set(subject, nowMs)
    log.warn(text)
  }
}
