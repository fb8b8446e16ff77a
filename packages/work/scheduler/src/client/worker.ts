/**
 * The worker's side of protocol/worker-api.ts. One loop polls for assignments, and reporter.ts
 * reports outcomes. Handlers keep running while the scheduler is down, and their outcomes are
 * reported when the scheduler is available again.
 */
import type { AppContext } from '@settee/boot/internal'
import {
  backoffMs,
  describeError,
  HandlerQueue,
  isSetteeError,
  messageOf,
  runRequest,
  type Timer,
} from '@settee/kit/internal'
import { defaultPolicy, type JobOptions } from '../core/options.ts'
import { messageCatalog } from '../message-catalog.ts'
import { measureHandler } from '../metrics.ts'
import { maxConcurrency, maxHeld, maxReasonLength, pollWaitMs } from '../protocol/worker-api.ts'
import type {
  WorkerApi,
  HeldRuns,
  Offer,
  Assignments,
  Outcome,
  Start,
  Ticket,
} from '../protocol/worker-api.ts'
import { decodePayload, validatePayload, type Job } from './job.ts'
import { classifyFailure, encodeResult, toWorkflowOutcome, type Failure } from './outcomes.ts'
import { Reporter } from './reporter.ts'
import { Attempt, HandledRun, UnreadableError, type EagerRun, type Handler } from './run.ts'

export type WorkerContext = Pick<
  AppContext,
  'identity' | 'clock' | 'random' | 'log' | 'tracer' | 'guard' | 'meter'
>

interface RegisteredHandler {
  readonly offer: Offer
  readonly job: Job<unknown>
  readonly handle: (attempt: Attempt, payload: unknown) => unknown
  readonly seconds: ReturnType<typeof measureHandler>
  /**
   * A run that waits this long behind blocking handlers is released, because the wait counts
   * towards its timeout.
   */
  readonly maxWaitMs: number
}

/** What a worker needs from eager-starts.ts, which only sagas and workflows load. */
export interface EagerHooks {
  /** The number of requests that may still bring an attempt. */
  readonly openCount: number
  /** Called with each response to a poll, before its runs are accepted. */
  onAssignments(starts: readonly Start[]): void
  close(): void
}

const backoff = { minMs: 50, maxMs: 1000 }
/** How often logs and progress are sent, in one batch. */
const noteIntervalMs = 250
/**
 * How long to wait for the first join to complete. Also how long to wait for handlers to end after
 * a shutdown has aborted them.
 */
const shortTimeoutMs = 2000
const maxAgeErrorMs = 1000
const minWaitMs = 250
const maxQuietRuns = 16

export class Worker {
  eagerHooks?: EagerHooks
  readonly inspectors: Map<string, (ticket: Ticket) => void> = new Map()
  readonly #ctx: WorkerContext
  readonly #api: WorkerApi
  readonly #concurrency: number
  #startedMs: number
  #drained: Promise<void> | undefined
  readonly #handlersByName = new Map<string, RegisteredHandler>()
  /** Attempts and outcomes by token. Both are kept until the scheduler acknowledges the outcome. */
  readonly #attempts = new Map<number, Attempt>()
  readonly #outcomes = new Map<number, Outcome>()
  readonly #waiters = new Set<() => void>()
  readonly #handlerQueue: HandlerQueue<Attempt>
  /** By partition. */
  readonly #reporters = new Map<number, Reporter>()
  #deciders: readonly string[] | undefined
  #lastPollMs = 0
  #phase: 'new' | 'running' | 'draining' | 'stopped' = 'new'
  /** Incrementing this ends the current polling loop. */
  #generation = 0
  #hasJoined = false
  /**
   * Set after a slow join. The age that was sent was outdated on arrival, so the scheduler
   * considers this worker and its declarations newer than they are. The worker then joins again.
   */
  #isAgeStale = false
  #hasNewHandlers = false
  #noteTimer: Timer | undefined
  #lastWarning: string | undefined

  constructor(ctx: WorkerContext, api: WorkerApi, concurrency: number) {
    const { identity, clock, random, log, tracer, guard, meter } = ctx
    this.#ctx = { identity, clock, random, log, tracer, guard, meter }
    this.#api = api
    this.#concurrency = concurrency
    this.#startedMs = clock.monotonic()
    this.#handlerQueue = new HandlerQueue({ clock, start: this.#startHandler, flush: this.#flush })
  }

  get isDraining(): boolean {
    return this.#phase !== 'running'
  }

  get handlerNames(): readonly string[] {
    return [...this.#handlersByName.keys()]
  }

  /** Registers a handler. If the worker has started, it joins again to declare it. */
  add<Payload>(offer: Offer, job: Job<Payload>, handler: Handler<Payload>): void {
    const { guard, meter } = this.#ctx
    const options = JSON.parse(offer.options || '{}') as JobOptions
    const { timeoutMs = defaultPolicy.timeoutMs, maxAttempts } = options
    const handle = guard.around(
      `job:${offer.name}`,
      'inbound',
      (attempt: Attempt, payload: unknown) => {
        if (attempt.stopReason !== undefined) throw attempt.stopReason
        attempt.maxAttempts = attempt.start.details?.maxAttempts ?? maxAttempts
        const run = new HandledRun(attempt, payload as Payload)
        attempt.hasBegun = true
        return attempt.eager === undefined ? handler(run) : attempt.eager.supervise(handler(run))
      },
    )
    const maxWaitMs = Math.max(timeoutMs / 4, minWaitMs)
    const seconds = measureHandler(meter, offer.name)
    this.#handlersByName.set(offer.name, { offer, job, handle, seconds, maxWaitMs })
    if ('isDecider' in handler) this.#deciders = [...(this.#deciders ?? []), offer.name]
    this.#hasNewHandlers = true
    if (this.#phase === 'running') this.#restartPolling()
  }

  /** Whether the worker has room for another run, and too few for them to share their flushes. */
  get isQuiet(): boolean {
    const isReady = this.#phase === 'running' && this.#hasJoined && !this.#hasNewHandlers
    return (
      isReady &&
      this.#attempts.size - this.#outcomes.size < Math.min(this.#concurrency, maxQuietRuns)
    )
  }

  /** Calls the handler of a run that the scheduler has not assigned yet. */
  runAhead(start: Start, eager: EagerRun): void {
    const attempt = new Attempt(this.#ctx, start)
    attempt.eager = eager
    eager.bind(attempt)
    void runRequest(attempt.context, this.#run, attempt, this.#handlersByName.get(start.handler)!)
  }

  /** Takes over an attempt of {@link runAhead}, unless the worker already has its token. */
  adopt(attempt: Attempt, start: Start): boolean {
    const { token } = start
    if (this.#attempts.has(token) || this.#outcomes.has(token)) return false
    attempt.start = start
    this.#addAttempt(attempt)
    return true
  }

  /** Whether the outcome of this attempt is on its way to the scheduler, or has arrived. */
  hasReported(token: number): boolean {
    return !this.#attempts.has(token) || this.#reporters.values().some((one) => one.isSent(token))
  }

  /** Resolves when the jobs are declared, or after a short wait if the scheduler is unreachable. */
  async start(): Promise<void> {
    this.#phase = 'running'
    this.#restartPolling()
    await this.#waitUntil(() => this.#hasJoined, shortTimeoutMs)
  }

  /**
   * Stops accepting new runs and waits for the current runs to end. After `limitMs`, aborts the
   * signals of the remaining runs.
   */
  async stop(limitMs: number): Promise<void> {
    if (this.#phase === 'new' || this.#phase === 'stopped') return
    await this.pause(limitMs)
    this.#phase = 'stopped'
    this.eagerHooks?.close()
    this.#generation++
    this.#noteTimer?.cancel()
    this.#wake()
  }

  /** Like {@link stop}, but {@link resume} can undo it once it has resolved. */
  pause(limitMs: number): Promise<void> {
    return (this.#drained ??= this.#drain(limitMs))
  }

  /** Joins as the newest worker, so that its declarations replace those of a failed deployment. */
  resume(): void {
    this.#drained = undefined
    this.#startedMs = this.#ctx.clock.monotonic()
    this.#hasJoined = false
    this.#phase = 'running'
    this.#restartPolling()
  }

  async #drain(limitMs: number): Promise<void> {
    this.#phase = 'draining'
    this.#restartPolling()
    // The response to this empty report arrives after any assignments that were in flight.
    let isAcknowledged = !this.#hasJoined
    const onAcknowledged = (): void => {
      isAcknowledged = true
      this.#wake()
    }
    if (!isAcknowledged)
      this.#api.report({ notes: [], outcomes: [] }).then(onAcknowledged, onAcknowledged)
    await this.#waitUntil(() => isAcknowledged, shortTimeoutMs / 4)
    const isIdle = (): boolean =>
      this.#attempts.size + this.#outcomes.size + (this.eagerHooks?.openCount ?? 0) === 0
    await this.#waitUntil(isIdle, limitMs)
    for (const [token, attempt] of this.#attempts)
      if (!this.#outcomes.has(token)) attempt.stop('closed')
    await this.#waitUntil(isIdle, shortTimeoutMs)
    for (const [token, attempt] of this.#attempts) {
      if (!this.#outcomes.has(token)) attempt.stop('closed')
      this.#ctx.log.warn(
        'the outcome of a run was not reported before shutdown; the scheduler will count the run as lost',
        { job: attempt.start.job },
      )
    }
    for (const { eager } of this.#attempts.values()) eager?.endWait(false)
  }

  #restartPolling(): void {
    void runRequest({}, this.#pollLoop, ++this.#generation, undefined)
  }

  readonly #pollLoop = async (generation: number): Promise<void> => {
    for (let failures = 0; generation === this.#generation;) {
      try {
        if (!this.#hasJoined || this.#isAgeStale || this.#hasNewHandlers) await this.#join()
        if (generation !== this.#generation) return
        this.#lastPollMs = this.#ctx.clock.monotonic()
        this.#wake()
        const assignments = await this.#api.poll(this.#listHeldRuns())
        assignments.tickets?.forEach((ticket) => this.inspectors.get(ticket.job)?.(ticket))
        // Discard the response to an outdated poll. The newer poll does not list these runs as
        // held, so the scheduler assigns them again.
        if (generation !== this.#generation) return
        this.#applyAssignments(assignments)
        failures = 0
        // Wait one turn of the event loop, so that the next poll is sent in the same socket write
        // as the report of runs that end in this turn.
        await new Promise(setImmediate)
      } catch (error) {
        await this.#backOff(error, ++failures)
      }
    }
  }

  async #join(): Promise<void> {
    const { identity, clock, log } = this.#ctx
    const sentMs = clock.monotonic()
    const handlerCount = this.#handlersByName.size
    const refusals = await this.#api.join({
      app: identity.name,
      zone: identity.zone,
      labels: Object.entries(identity.labels).map(([name, value]) => ({ name, value })),
      ageMs: Math.floor(sentMs - this.#startedMs),
      concurrency: this.#concurrency,
      handlers: Array.from(this.#handlersByName.values(), ({ offer }) => offer),
      ...(this.#deciders && { deciders: this.#deciders }),
      readsDetails: true,
    })
    for (const message of refusals) log.error(message)
    // A restarted scheduler has lost the progress of running attempts, so send the progress again.
    for (const attempt of this.#attempts.values()) attempt.hasNews = true
    this.#hasJoined = true
    this.#hasNewHandlers = this.#handlersByName.size > handlerCount
    this.#isAgeStale = clock.monotonic() - sentMs > maxAgeErrorMs
    this.#wake()
  }

  #listHeldRuns(): HeldRuns {
    const running: number[] = []
    const ending = [...this.#outcomes.keys()]
    for (const [token, { stopReason }] of this.#attempts) {
      if (!this.#outcomes.has(token)) (stopReason === undefined ? running : ending).push(token)
    }
    const hasTooManyStuckRuns = ending.length >= maxHeld - 2 * maxConcurrency
    if (hasTooManyStuckRuns)
      this.#warnOnce(
        `${ending.length} aborted handlers have not ended, so this worker accepts no more runs; restart it`,
      )
    return { running, ending, isDraining: hasTooManyStuckRuns || this.#phase !== 'running' }
  }

  #applyAssignments({ isUnknown, starts, stops }: Assignments): void {
    if (isUnknown) this.#hasJoined = false
    for (const { token, why } of stops) {
      if (this.#outcomes.has(token)) continue
      if (this.#attempts.has(token)) this.#attempts.get(token)!.stop(why)
      else this.#release(token, messageCatalog.format('job.stoppedBeforeStart'))
    }
    this.eagerHooks?.onAssignments(starts)
    for (const start of starts) this.#acceptRun(start)
  }

  #acceptRun(start: Start): void {
    const { token, handler } = start
    if (this.#attempts.has(token) || this.#outcomes.has(token)) return
    if (!this.#handlersByName.has(handler))
      return this.#release(token, messageCatalog.format('job.noHandler', { handler }))
    if (this.#phase !== 'running')
      return this.#release(token, messageCatalog.format('job.applicationStopping'))
    const attempt = new Attempt(this.#ctx, start)
    this.#addAttempt(attempt)
    this.#handlerQueue.add(attempt)
  }

  #addAttempt(attempt: Attempt): void {
    this.#attempts.set(attempt.start.token, attempt)
    this.#noteTimer ??= this.#ctx.clock.after(noteIntervalMs, this.#reportProgress)
  }

  readonly #startHandler = (attempt: Attempt): void => {
    const { token, handler } = attempt.start
    const registered = this.#handlersByName.get(handler)!
    let releaseReason: string
    if (this.#phase !== 'running') releaseReason = messageCatalog.format('job.applicationStopping')
    else if (attempt.stopReason !== undefined)
      releaseReason = messageCatalog.format('job.stoppedBeforeStart')
    else if (this.#ctx.clock.monotonic() - attempt.startMs > registered.maxWaitMs)
      releaseReason = messageCatalog.format('job.workerBlocked')
    else return void runRequest(attempt.context, this.#run, attempt, registered)
    attempt.context.span?.end()
    this.#release(token, releaseReason)
  }

  /**
   * After a handler has blocked the event loop, waits until outcomes are durable and a poll is
   * sent.
   */
  readonly #flush = (): Promise<void> => {
    const { clock } = this.#ctx
    const isFlushed = (): boolean =>
      this.#phase === 'stopped' ||
      (this.#outcomes.size === 0 && clock.monotonic() - this.#lastPollMs < pollWaitMs)
    return this.#waitUntil(isFlushed, pollWaitMs)
  }

  readonly #run = async (
    attempt: Attempt,
    { job, handle, seconds }: RegisteredHandler,
  ): Promise<void> => {
    const { start, traceId, context } = attempt
    const startedMs = this.#ctx.clock.monotonic()
    let failure: Failure | undefined
    let text: string
    try {
      // The handler of a workflow history decodes the payload itself, and only if it needs it.
      const payload = start.history ? undefined : decodePayload(start.payload)
      const result = await handle(
        attempt,
        job.schema === undefined
          ? payload
          : await validatePayload(job, payload).catch(awaitNewerCode),
      )
      // A handler that returns early because of the abort has not done its work.
      if (attempt.stopReason !== undefined) throw attempt.stopReason
      attempt.hasSucceeded = true
      text = attempt.nextDecisionAt?.toString() ?? encodeResult(start, result)
    } catch (thrown) {
      failure = classifyFailure(attempt, thrown)
      text = describeError(failure.error, maxReasonLength)
      if (failure.kind !== 'released') attempt.writeLog('warn', failure.error)
    }
    const { kind = 'succeeded', error, pauseMs, isUnreadable } = failure ?? {}
    if (attempt.eager?.onReturned(kind) === false) return
    const durationMs = this.#ctx.clock.monotonic() - startedMs
    if (attempt.hasBegun)
      seconds[kind === 'succeeded' ? 'ok' : 'failed'].record(durationMs / 1000, context.span)
    context.span?.end(error)
    const { token } = attempt.start
    const outcome = {
      token,
      kind,
      text,
      traceId,
      checkpoint: attempt.checkpoint,
      pauseMs,
      isUnreadable,
    }
    this.#outcomes.set(token, start.history ? toWorkflowOutcome(outcome) : outcome)
    this.#reporterOf(token).add(token)
  }

  #release(token: number, text: string): void {
    this.#outcomes.set(token, { token, kind: 'released', text, traceId: '' })
    this.#reporterOf(token).add(token)
  }

  #reporterOf(token: number): Reporter {
    const partitionOf = (one: number): number => this.#api.partitionOf?.(one) ?? 0
    const partition = partitionOf(token)
    let reporter = this.#reporters.get(partition)
    if (reporter !== undefined) return reporter
    reporter = new Reporter({
      api: this.#api,
      log: this.#ctx.log,
      attempts: this.#attempts,
      outcomes: this.#outcomes,
      owns: (one) => partitionOf(one) === partition,
      isStopped: () => this.#phase === 'stopped',
      onAcknowledged: () => {
        this.#lastWarning = undefined
        this.#wake()
      },
      backOff: (error, failures) => this.#backOff(error, failures),
    })
    this.#reporters.set(partition, reporter)
    return reporter
  }

  readonly #reportProgress = (): void => {
    const { clock } = this.#ctx
    for (const attempt of this.#attempts.values()) {
      // Send the trace id of a long attempt, so that the console can link to its trace.
      attempt.hasNews ||= !attempt.wasNoted && clock.monotonic() - attempt.startMs >= noteIntervalMs
      if (attempt.wasNoted) attempt.eager?.endWait(false)
      if (attempt.hasNews) this.#reporterOf(attempt.start.token).schedule()
    }
    this.#noteTimer =
      this.#attempts.size > 0 ? clock.after(noteIntervalMs, this.#reportProgress) : undefined
  }

  async #backOff(error: unknown, failures: number): Promise<void> {
    // The scheduler client already logs that the scheduler is unreachable.
    const isUnreachable =
      isSetteeError(error) && /_(?:UNREACHABLE|UNCONFIRMED|CLOSED)$/.test(error.code)
    if (!isUnreachable)
      this.#warnOnce(`the scheduler refused this worker, which will try again: ${messageOf(error)}`)
    await this.#waitUntil(
      () => this.#phase === 'stopped',
      backoffMs(failures, backoff, this.#ctx.random),
    )
  }

  #warnOnce(problem: string): void {
    if (problem !== this.#lastWarning) this.#ctx.log.warn(problem)
    this.#lastWarning = problem
  }

  async #waitUntil(isDone: () => boolean, limitMs: number): Promise<void> {
    if (isDone()) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#ctx.clock.after(limitMs, resolve)
    const recheck = (): void => (isDone() ? resolve() : undefined)
    this.#waiters.add(recheck)
    await promise
    this.#waiters.delete(recheck)
    timer.cancel()
  }

  /** Makes a shutdown check again whether the worker is idle. */
  recheck(): void {
    this.#wake()
  }

  #wake(): void {
    for (const recheck of this.#waiters) recheck()
  }
}

function awaitNewerCode(cause: unknown): never {
  throw isSetteeError(cause, 'SETTEE_JOB_BAD_PAYLOAD') ? new UnreadableError(cause.message) : cause
}
