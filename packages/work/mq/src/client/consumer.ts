/**
 * The consumer loop, shared by all engines. It requests only as many messages as it has free slots,
 * so no message waits here while another process could handle it.
 *
 *     receive ─► handler ─► returns: ack
 *                  │        throws or times out: retry after a delay, finally a dead letter
 *                  └ the lease is renewed meanwhile; if it is lost, the signal aborts
 *
 * A handler cannot be killed. A message with an order key therefore stays leased until its handler
 * has ended, however late, and no other message with that key starts before then.
 */
import type { AppContext, HandlerWrappers } from '@settee/boot/internal'
import {
  backoffMs,
  HandlerQueue,
  isSetteeError,
  judgeFailure,
  messageOf,
} from '@settee/kit/internal'
import { runRequest, sleep, throwReturnedFailure } from '@settee/kit/internal'
import type { BackoffOptions, Timer } from '@settee/kit/internal'
import { lossReason } from '../core/suspects.ts'
import { mqError } from '../errors.ts'
import { metrics } from '../metrics.ts'
import { ack, overdueReason, release } from '../protocol/engine.ts'
import type { Delivery, Engine, Outcome, ReceiveRequest } from '../protocol/engine.ts'
import type { Envelope } from '../protocol/message.ts'
import { toStoredTopic } from '../protocol/topic-name.ts'
import { contextOf } from './spans.ts'
import { decodeBody } from './decode-body.ts'
import { HandledMessage, type Attempt, type Message, type Reception } from './handled-message.ts'
import type { Limiter } from './limiter.ts'
import { callsOnFailure, decideOutcome, lastAttemptOf, OutcomeError } from './outcomes.ts'
import type { RetryRules, Stage } from './outcomes.ts'
import { checkBody, type Topic } from './topic.ts'

/**
 * Handles a message. The message is acknowledged when the handler returns or its promise resolves.
 */
export type Handler<Body> = (body: Body, message: Message) => unknown

/** The option `onFailure` of `consume`. The message of `error` is the dead letter's reason. */
export type FailureHandler<Body> = (body: Body, message: Message, error: Error) => unknown

/** What only the consumers of `consume` have. */
export interface Hooks<Body> {
  readonly wrappers?: HandlerWrappers
  readonly onFailure?: FailureHandler<Body> | undefined
  readonly limiter?: Limiter<Body> | undefined
}

export interface Plan extends Pick<
  ReceiveRequest,
  'group' | 'tags' | 'filter' | 'maxAttempts' | 'startsAtEnd' | 'own'
> {
  readonly concurrency: number
  readonly timeoutMs: number
  readonly backoff: BackoffOptions
}

/** The queue from which a consumer receives. */
export interface Source {
  readonly engine: Pick<
    Engine,
    'receive' | 'settle' | 'note' | 'flush' | 'renewEveryMs' | 'lacksIsolation'
  >
  readonly system: string
  /** Set for a broadcast consumer, whose idempotency keys must differ from other instances'. */
  readonly instance?: string
  /**
   * If set, decodes each body in place of the decoder for the topic's format. Throws
   * SETTEE_MQ_BAD_BODY.
   */
  readonly decode?: (message: Envelope) => unknown
  readonly onReceiveError?: ((error: unknown) => void) | undefined
}

type ConsumerContext = Pick<AppContext, 'clock' | 'random' | 'log' | 'tracer' | 'guard' | 'meter'>

interface Job extends Attempt {
  /** When the job started; undefined while it is queued. */
  startMs: number | undefined
  /**
   * When the last confirmed lease renewal was sent. `renewalSentMs` is when the last renewal was
   * sent, whether or not it was confirmed.
   */
  renewedMs: number
  renewalSentMs: number
  renewal: Promise<void> | undefined
  /** While it waits for a permit, it cannot time out. */
  awaitsPermit: boolean
  hasBegun: boolean
  /**
   * Jobs in the same lane run one at a time. The lane is empty if the job has no such restriction.
   * `next` is the following job in the lane.
   */
  readonly lane: string
  next: Job | undefined
  /** Set for an aborted job with an order key: the outcome to report when its handler has ended. */
  pendingOutcome: { readonly outcome: Outcome; readonly reason: Error } | undefined
}

const leaseMs = 30_000
const renewal: Outcome = { kind: 'renew', afterMs: leaseMs, reason: '' }
const overdueRenewal: Outcome = { ...renewal, reason: overdueReason }
const waitMs = 15_000
const watchIntervalMs = 500
const receiveBackoff = { minMs: 100, maxMs: 3000 }
/**
 * A message that a guard rule has rejected holds its slot for this long, which slows the loop down.
 */
const refusedPauseMs = 200
/**
 * RocketMQ does not report why a message is redelivered, and this process may be replacing a
 * process that one of those messages crashed. For this long after its start, the consumer therefore
 * handles redelivered messages one at a time, in random order.
 */
const serialRedeliveryMs = 120_000
/**
 * The lane in which redelivered messages run one at a time. It cannot collide with an order key,
 * because order keys contain no control characters.
 */
const redeliveryLane = '\0'

export class Consumer<Body> {
  readonly #ctx: ConsumerContext
  readonly #source: Source
  readonly #topic: Topic<Body>
  readonly #plan: Plan
  readonly #hooks: Hooks<Body>
  readonly #rules: RetryRules
  readonly #reception: Reception
  readonly #handle: (body: Body, job: Job) => unknown
  readonly #handleSeconds
  readonly #jobs = new Set<Job>()
  /** Jobs that have a `pendingOutcome`. They do not count against the concurrency limit. */
  readonly #overdueJobs = new Set<Job>()
  readonly #lastInLane = new Map<string, Job>()
  readonly #handlers: HandlerQueue<Job>
  readonly #stopping = new AbortController()
  #settlingCount = 0
  #onChange: (() => void) | undefined
  #watchTimer: Timer | undefined
  #watchDueMs = Infinity
  #serialRedeliveryEndMs = 0
  #loop: Promise<void> = Promise.resolve()
  #lastReceiveProblem: string | undefined
  #lastUnknownBody: string | undefined

  constructor(
    ctx: ConsumerContext,
    source: Source,
    topic: Topic<Body>,
    plan: Plan & { readonly hooks?: Hooks<Body> },
    handler: Handler<Body>,
  ) {
    const { clock, random, log, tracer, guard, meter } = ctx
    const { group, maxAttempts, backoff, hooks = {} } = plan
    const { instance = '' } = source
    const hasOnFailure = hooks.onFailure !== undefined
    this.#hooks = hooks
    if (hooks.limiter) hooks.limiter.onParked = () => this.#onChange?.()
    this.#rules = { maxAttempts, backoff, random, isBroadcast: instance !== '', hasOnFailure }
    this.#reception = { topic: topic.name, group, instance, clock, log }
    this.#ctx = { clock, random, log, tracer, guard, meter }
    this.#source = source
    this.#topic = topic
    this.#plan = plan
    this.#handlers = new HandlerQueue({ clock, start: this.#start, flush: this.#flush })
    this.#handle = guard.around(`mq:${topic.name}/${group}`, 'inbound', (body: Body, job: Job) => {
      job.controller?.signal.throwIfAborted()
      job.hasBegun = true
      return this.#invoke(handler, body, job)
    })
    const labels = { topic: toStoredTopic(topic.name), group }
    const secondsOf = (outcome: string) =>
      metrics.bind(meter, 'settee_mq_handle_seconds', { ...labels, outcome })
    this.#handleSeconds = { ok: secondsOf('ok'), failed: secondsOf('failed') }
  }

  start(): void {
    if (this.#source.engine.lacksIsolation)
      this.#serialRedeliveryEndMs = this.#ctx.clock.monotonic() + serialRedeliveryMs
    this.#loop = runRequest({}, () => this.#receiveAll(), undefined, undefined)
  }

  /**
   * Stops receiving and waits for running handlers. Messages still unfinished after `limitMs` are
   * released.
   */
  async stop(limitMs: number): Promise<void> {
    const { clock } = this.#ctx
    const { promise: drainDeadline, resolve } = Promise.withResolvers<void>()
    const reason = mqError('SETTEE_MQ_CLOSED', 'the application is stopping')
    let timer = clock.after(limitMs, () => {
      for (const job of this.#jobs) this.#abort(job, reason, release)
      timer = clock.after(2 * watchIntervalMs, resolve)
    })
    this.#stopping.abort()
    for (const job of this.#jobs) {
      if (job.startMs === undefined) void this.#end(job, release)
      else if (job.awaitsPermit) this.#abort(job, reason, release)
    }
    this.#onChange?.()
    await Promise.race([this.#loop, drainDeadline])
    timer.cancel()
    this.#watchTimer?.cancel()
  }

  async #receiveAll(): Promise<void> {
    const { group, tags, filter, maxAttempts, startsAtEnd, own, concurrency } = this.#plan
    const { signal } = this.#stopping
    const terms = { group, tags, filter, maxAttempts, startsAtEnd, own }
    const request = { ...terms, topic: toStoredTopic(this.#topic.name), leaseMs, waitMs }
    for (let failures = 0; !signal.aborted;) {
      // Pending acknowledgements may overlap the next receive. To keep them from accumulating,
      // those beyond `concurrency` occupy handler slots.
      const parkedCount = this.#hooks.limiter?.parkedCount ?? 0
      const busyCount = Math.max(this.#jobs.size - this.#overdueJobs.size - parkedCount, 0)
      const maxCount = concurrency - busyCount - Math.max(this.#settlingCount - concurrency, 0)
      if (maxCount > 0) {
        try {
          const deliveries = await this.#source.engine.receive({ ...request, maxCount }, signal)
          this.#acceptAll(deliveries)
          failures = 0
          this.#lastReceiveProblem = undefined
        } catch (error) {
          if (!signal.aborted) await this.#backOff(error, ++failures)
        }
      } else await this.#nextChange()
      // Yield, so that all handlers that end in this turn of the event loop share one receive.
      await new Promise(setImmediate)
    }
    while (this.#jobs.size + this.#settlingCount > 0) await this.#nextChange()
  }

  #nextChange(): Promise<void> {
    return new Promise((resolve) => (this.#onChange = resolve))
  }

  async #backOff(error: unknown, failures: number): Promise<void> {
    const { clock, random, log } = this.#ctx
    const problem = `group "${this.#plan.group}" cannot receive from topic "${this.#topic.name}": ${messageOf(error)}`
    if (problem !== this.#lastReceiveProblem) log.warn(problem)
    this.#lastReceiveProblem = problem
    this.#source.onReceiveError?.(error)
    const timer = clock.after(backoffMs(failures, receiveBackoff, random), () => this.#onChange?.())
    await this.#nextChange()
    timer.cancel()
  }

  #acceptAll(deliveries: readonly Delivery[]): void {
    const { clock, random } = this.#ctx
    const nowMs = clock.monotonic()
    const isSerial = nowMs < this.#serialRedeliveryEndMs
    const redeliveries: Delivery[] = []
    for (let delivery of deliveries) {
      const { orderKey } = delivery.message
      const rules = this.#rules
      if (callsOnFailure(delivery, rules) && delivery.attempt > lastAttemptOf(delivery, rules))
        delivery = { ...delivery, failure: lossReason('its last attempt has not ended') }
      // The next message of the key may be running beside the `onFailure` of a dead letter.
      if (delivery.failure !== undefined) this.#accept(delivery, '', nowMs)
      else if (!isSerial || orderKey !== '' || delivery.attempt === 1)
        this.#accept(delivery, orderKey, nowMs)
      else redeliveries.splice(random.below(redeliveries.length + 1), 0, delivery)
    }
    for (const delivery of redeliveries) this.#accept(delivery, redeliveryLane, nowMs)
  }

  #accept(delivery: Delivery, lane: string, nowMs: number): void {
    const job: Job = {
      delivery,
      context: contextOf(this.#ctx.tracer, this.#source.system, this.#plan.group, delivery),
      startMs: undefined,
      renewedMs: nowMs,
      renewalSentMs: nowMs,
      renewal: undefined,
      awaitsPermit: false,
      hasBegun: false,
      hasSucceeded: false,
      controller: undefined,
      notes: undefined,
      lane,
      next: undefined,
      pendingOutcome: undefined,
    }
    this.#jobs.add(job)
    if (this.#stopping.signal.aborted) return void this.#end(job, release)
    if (this.#watchTimer === undefined) this.#armWatch(this.#ctx.clock.monotonic())
    const previousJob = lane === '' ? undefined : this.#lastInLane.get(lane)
    if (lane !== '') this.#lastInLane.set(lane, job)
    if (previousJob === undefined) this.#handlers.add(job)
    else previousJob.next = job
  }

  readonly #start = (job: Job): void => {
    if (!this.#jobs.has(job)) return this.#leaveLane(job)
    job.startMs = this.#ctx.clock.monotonic()
    void runRequest(job.context, this.#run, job, undefined)
  }

  #leaveLane(job: Job): void {
    if (job.next !== undefined) this.#handlers.add(job.next)
    else if (job.lane !== '') this.#lastInLane.delete(job.lane)
  }

  readonly #run = async (job: Job): Promise<void> => {
    const topic = this.#topic
    const { message } = job.delivery
    let outcome = ack
    let error: unknown
    let stage: Stage = 'decoding'
    try {
      const { decode } = this.#source
      const body = (decode === undefined ? decodeBody(topic, message) : decode(message)) as Body
      stage = 'validating'
      const checked = topic.schema === undefined ? body : await checkBody(topic, body)
      stage = 'handling'
      const { limiter } = this.#hooks
      const isLimited = limiter !== undefined && job.delivery.failure === undefined
      await (isLimited ? this.#handleLimited(limiter, checked, job) : this.#handle(checked, job))
      job.hasSucceeded = job.controller?.signal.aborted !== true
    } catch (thrown) {
      error = thrown ?? 'the handler failed without an error value'
      const isRefused = !job.hasBegun && isSetteeError(error, 'SETTEE_GUARD_REFUSED')
      if (isRefused) await sleep(refusedPauseMs, this.#ctx.clock)
      const isBadBody = stage !== 'handling' && isSetteeError(error, 'SETTEE_MQ_BAD_BODY')
      outcome = isRefused
        ? release
        : decideOutcome(job.delivery, this.#rules, error, isBadBody ? stage : undefined)
      if (isBadBody && outcome.kind === 'release') this.#warnOfUnknownBody(job, outcome)
    }
    void this.#end(job, job.pendingOutcome?.outcome ?? outcome, job.pendingOutcome?.reason ?? error)
    if (job.lane !== redeliveryLane) this.#leaveLane(job)
  }

  async #handleLimited(limiter: Limiter<Body>, body: Body, job: Job): Promise<void> {
    if (this.#stopping.signal.aborted) throw new OutcomeError('release', 'the consumer is stopping')
    job.awaitsPermit = true
    const leave = await limiter.enter(body, (job.controller ??= new AbortController()).signal)
    job.awaitsPermit = false
    job.startMs = this.#ctx.clock.monotonic()
    try {
      await this.#handle(body, job)
    } finally {
      leave()
    }
  }

  #invoke(handler: Handler<Body>, body: Body, job: Job): unknown {
    const { wrappers, onFailure } = this.#hooks
    const { attempt, failure } = job.delivery
    const isLastAttempt =
      failure !== undefined || attempt >= lastAttemptOf(job.delivery, this.#rules)
    const message = new HandledMessage(job, this.#reception, isLastAttempt)
    if (failure === undefined && wrappers?.isEmpty !== false)
      return throwReturnedFailure(handler(body, message))
    const work = (): unknown =>
      throwReturnedFailure(
        failure === undefined
          ? handler(body, message)
          : onFailure!(body, message, new Error(failure)),
      )
    if (wrappers === undefined) return work()
    const { id, topic: name } = message
    return wrappers.run({ kind: 'consumer', name, id, attempt, isLastAttempt, payload: body }, work)
  }

  #warnOfUnknownBody({ delivery: { message } }: Job, { reason }: Outcome): void {
    const fields = { topic: message.topic, group: this.#plan.group, messageId: message.id }
    if (reason !== this.#lastUnknownBody) this.#ctx.log.warn(reason, fields)
    this.#lastUnknownBody = reason
  }

  /** A lost note is only missed by the console, and the next one repeats its lines. */
  #sendNote({ notes, delivery }: Job): void {
    if (notes?.hasNews !== true || delivery.isOwnQueue !== true) return
    const note = notes.takeNote()
    this.#source.engine.note?.(this.#plan.group, delivery, note).then(
      () => notes.onNoted(note),
      () => (notes.hasNews = true),
    )
  }

  /** A queue that delivers no failures gets the dead letter only after `onFailure` has run. */
  #settle(job: Job, outcome: Outcome): Promise<unknown> | void {
    const { delivery } = job
    const { failure, isOwnQueue } = delivery
    if (outcome !== ack || failure !== undefined) this.#sendNote(job)
    if (outcome.kind === 'dead' && callsOnFailure(delivery, this.#rules))
      return this.#accept({ ...delivery, failure: outcome.reason }, '', job.renewedMs)
    const isOver = failure !== undefined && !isOwnQueue && outcome.kind !== 'release'
    const reported = isOver ? ({ kind: 'dead', afterMs: 0, reason: failure } as const) : outcome
    return this.#source.engine.settle(this.#plan.group, delivery, reported)
  }

  /**
   * Ends a job; later calls for the same job do nothing. Runs in the job's request context. Without
   * an outcome, nothing is reported to the queue.
   */
  async #end(job: Job, outcome: Outcome | undefined, error?: unknown): Promise<void> {
    if (!this.#jobs.delete(job)) return
    const { clock, log } = this.#ctx
    const { group } = this.#plan
    const { topic, id: messageId } = job.delivery.message
    const { engine } = this.#source
    const nowMs = clock.monotonic()
    if (job.pendingOutcome !== undefined) this.#overdueJobs.delete(job)
    this.#record(job, outcome, error, nowMs)
    this.#settlingCount++
    this.#onChange?.()
    try {
      // Wait for a pending renewal, because it may change the receipt.
      if (job.renewal !== undefined && engine.flush === undefined) await job.renewal
      const settlement = outcome && this.#settle(job, outcome)
      // Flush now if the watch timer is overdue. Handlers that block the event loop after an await
      // end one after another, so no timer or I/O can run between them.
      if (nowMs > this.#watchDueMs + watchIntervalMs) void this.#flush()
      await settlement
    } catch (failure) {
      // Only a lost acknowledgement needs a warning. If another outcome is lost, the lease expires
      // and the message is redelivered, which is close to what that outcome requested.
      const text = `a message was handled, but its acknowledgement failed, so it may be delivered again: ${messageOf(failure)}`
      if (outcome === ack) log.warn(text, { topic, group, messageId })
    }
    // The next redelivered message may crash the process, so start it only after this outcome was
    // sent.
    if (job.lane === redeliveryLane && job.startMs !== undefined) this.#leaveLane(job)
    this.#settlingCount--
    this.#onChange?.()
  }

  #record(job: Job, outcome: Outcome | undefined, error: unknown, nowMs: number): void {
    const { span } = job.context
    const { message, attempt } = job.delivery
    if (outcome?.kind !== 'release' && job.startMs !== undefined) {
      const seconds = (nowMs - job.startMs) / 1000
      this.#handleSeconds[outcome === ack ? 'ok' : 'failed'].record(seconds, span)
      if (outcome !== ack) {
        const fields = { topic: message.topic, group: this.#plan.group, messageId: message.id }
        this.#ctx.log.warn(judgeFailure(error).error, { ...fields, attempt })
      }
    }
    span?.end(job.awaitsPermit && outcome?.kind === 'release' ? undefined : error)
  }

  #abort(job: Job, reason: Error, outcome?: Outcome): void {
    if (!this.#jobs.has(job)) return
    const abort = (): void => {
      job.controller ??= new AbortController()
      job.controller.abort(reason)
      const holdsKey = job.startMs !== undefined && job.lane !== '' && job.lane !== redeliveryLane
      if (outcome === undefined || !holdsKey) return void this.#end(job, outcome, reason)
      job.pendingOutcome ??= { outcome, reason }
      this.#overdueJobs.add(job)
      this.#onChange?.()
    }
    runRequest(job.context, abort, undefined, undefined)
  }

  #armWatch(nowMs: number): void {
    this.#watchTimer = this.#ctx.clock.after(watchIntervalMs, this.#watch)
    this.#watchDueMs = nowMs + watchIntervalMs
  }

  readonly #watch = (): void => {
    const { timeoutMs } = this.#plan
    const nowMs = this.#ctx.clock.monotonic()
    for (const job of this.#jobs) {
      this.#sendNote(job)
      const mayTimeOut = job.pendingOutcome === undefined && !job.awaitsPermit
      if (mayTimeOut && nowMs - (job.startMs ?? nowMs) >= timeoutMs) {
        const timeoutError = mqError(
          'SETTEE_MQ_TIMEOUT',
          `the handler did not finish within its timeoutMs of ${timeoutMs}`,
        )
        this.#abort(job, timeoutError, decideOutcome(job.delivery, this.#rules, timeoutError))
      } else if (nowMs - job.renewedMs >= this.#source.engine.renewEveryMs) {
        job.renewal ??= this.#renew(job, nowMs)
      }
    }
    this.#watchTimer = undefined
    if (this.#jobs.size > 0) this.#armWatch(nowMs)
  }

  /** Called after the event loop was blocked: renews due leases without waiting for a timer. */
  readonly #flush = (): Promise<unknown> => {
    const { engine } = this.#source
    const nowMs = this.#ctx.clock.monotonic()
    const renewals: Promise<void>[] = []
    for (const job of this.#jobs) {
      const mayRenew = job.renewal === undefined || engine.flush !== undefined
      if (mayRenew && nowMs - job.renewalSentMs >= engine.renewEveryMs)
        job.renewal = this.#renew(job, nowMs)
      if (job.renewal !== undefined) renewals.push(job.renewal)
    }
    engine.flush?.()
    return Promise.all(renewals)
  }

  async #renew(job: Job, nowMs: number): Promise<void> {
    job.renewalSentMs = nowMs
    try {
      const outcome = job.pendingOutcome === undefined ? renewal : overdueRenewal
      const receipt = await this.#source.engine.settle(this.#plan.group, job.delivery, outcome)
      job.delivery = { ...job.delivery, receipt }
      job.renewedMs = Math.max(job.renewedMs, nowMs)
    } catch (error) {
      const hasLeaseExpired =
        job.renewalSentMs === nowMs && this.#ctx.clock.monotonic() >= job.renewedMs + leaseMs
      if (hasLeaseExpired || isSetteeError(error, 'SETTEE_MQ_LEASE_LOST'))
        this.#abort(job, error as Error)
    }
    if (job.renewalSentMs === nowMs) job.renewal = undefined
  }
}
