/** One attempt in a worker, and the `Run` object that its handler receives. */
import type { AppContext } from '@settee/boot/internal'
import {
  AttemptLog,
  bindWork,
  currentBusinessKey,
  currentWork,
  handlerInfo,
  runRequest,
} from '@settee/kit/internal'
import type {
  HandlerContext,
  HandlerInfo,
  LogFields,
  RequestContext,
  SetteeError,
} from '@settee/kit/internal'
import { defaultPolicy } from '../core/options.ts'
import { jobError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { unescapeJobName } from '../protocol/header-keys.ts'
import {
  stoppingReason,
  type Note,
  type Outcome,
  type Report,
  type ReportReceipt,
  type Start,
  type Stop,
} from '../protocol/worker-api.ts'
import { decodeJobTrace } from './job-trace.ts'
import type { WorkflowCheckpoint } from '../histories/protocol/history.ts'
import { decodePayload } from './job.ts'

/** The argument of a job handler. Its functions can be destructured. */
export interface Run<Payload = void> extends HandlerContext {
  /** The id of the enqueue, or for a scheduled firing its time. In `onFailure`, that of the dead firing. */
  readonly id: string
  readonly job: string
  readonly payload: Payload
  /**
   * The scheduled time, even if the run starts late. A follow-up job inherits this time from the
   * first job in its chain.
   */
  readonly scheduledAt: Date
  /** From 0 to `shardCount - 1`. */
  readonly shard: number
  readonly shardCount: number
  /**
   * Consists of the job, the scheduled time (or enqueue id) and the shard. It is identical in every
   * attempt, and barriers use it to detect repeated work.
   */
  readonly idempotencyKey: string
  /**
   * Increases with every attempt of any job. Store it (as a BIGINT) with the data that you write,
   * and reject writes with a smaller token.
   */
  readonly fencingToken: number
  /** In a follow-up job: the results of the previous job, by shard. */
  readonly results: readonly unknown[]
  /**
   * Aborts with SETTEE_JOB_STOPPED when the attempt times out, when the run is cancelled, replaced
   * or taken over, or when the application stops. The attempt has then failed, even if the handler
   * returns.
   */
  readonly signal: AbortSignal
}

/**
 * A run succeeds when its handler returns or resolves. Its result goes to the jobs in `next`, and to
 * the callers of `result`.
 */
export type Handler<Payload = void, Result = unknown> = (
  run: Run<Payload>,
) => Result | PromiseLike<Result>

/** Thrown by a handler that could not begin its work. The attempt is then not counted. */
export class NotAttemptedError extends Error {}

/** The run needs code that this worker does not have. It waits for a worker that has it. */
export class UnreadableError extends Error {}

/** An attempt that began before the scheduler had assigned it; see eager-starts.ts. */
export interface EagerRun {
  readonly isAssigned: boolean
  /** Whether a caller in this process waits for the end of the firing. */
  readonly isAwaited: boolean
  /** The runner of a saga adds the entries that it has saved, from which that caller reads the result. */
  readonly savedEntries: string[]
  bind(attempt: Attempt): void
  /** Returns the handler's result, without the failure of an attempt that was never assigned. */
  supervise(result: unknown): unknown
  /**
   * Sends the enqueue with the attempt's first checkpoint. Resolves with the scheduler's time if the
   * attempt can go on without saving again. Stops the attempt if it is not assigned.
   */
  propose(checkpoint: WorkflowCheckpoint): Promise<number | undefined>
  /** Keeps an action until the attempt is assigned. Returns false if it already is. */
  defer(action: () => void): boolean
  /** Called when the handler has ended. Returns whether there is an outcome to report. */
  onReturned(kind: Outcome['kind']): boolean
  finish(report: Report): Promise<ReportReceipt>
  /** Ends the wait of the caller, who asks the scheduler unless the firing `hasEnded`. */
  endWait(hasEnded: boolean): void
}

export type AttemptContext = Pick<AppContext, 'clock' | 'log' | 'tracer'>

const stopMessages = {
  timeout: messageCatalog.format('job.timedOut'),
  replaced: messageCatalog.format('job.replaced'),
  cancelled: messageCatalog.format('job.cancelled'),
  lost: messageCatalog.format('job.takenOver'),
  closed: stoppingReason,
}

export class Attempt {
  /** It is replaced when an eager run is assigned. */
  start: Start
  eager?: EagerRun
  readonly context: RequestContext
  readonly startMs: number
  stopReason: SetteeError | undefined
  /** For a durable firing: the checkpoint that is sent with the outcome. */
  checkpoint: WorkflowCheckpoint | undefined
  /** Replaces the first stop of a shutdown, so that the handler can still store a checkpoint. */
  handOver?: ((reason: SetteeError) => void) | undefined
  /** Set by a decision run that leaves a step ready: the time of its next timer. */
  nextDecisionAt?: number
  hasBegun = false
  hasSucceeded = false
  /** As the scheduler states it, or else the code of the handler. */
  maxAttempts: number | undefined
  /** Whether there are log lines or progress that the scheduler has not received. */
  hasNews = false
  wasNoted = false
  readonly #ctx: AttemptContext
  #controller: AbortController | undefined
  /** Created on first use, like the signal. */
  #log: AttemptLog | undefined

  constructor(ctx: AttemptContext, start: Start) {
    this.#ctx = ctx
    this.start = start
    this.startMs = ctx.clock.monotonic()
    this.context = contextOf(ctx, start)
  }

  get traceId(): string {
    return this.context.span?.traceId ?? ''
  }

  /** Created on first use, because most handlers never use it. */
  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal
  }

  stop(why: Stop['why'] | 'closed'): void {
    const reason = jobError('SETTEE_JOB_STOPPED', stopMessages[why], { details: { why } })
    const { handOver } = this
    this.handOver = undefined
    if (handOver && why === 'closed') return handOver(reason)
    this.stopReason ??= reason
    this.eager?.endWait(false)
    const abort = (): void => (this.#controller ??= new AbortController()).abort(this.stopReason)
    runRequest(this.context, abort, undefined, undefined)
  }

  writeLog(level: 'info' | 'warn', message: unknown, fields?: LogFields): void {
    if (this.eager?.defer(() => this.writeLog(level, message, fields))) return
    const { clock, log } = this.#ctx
    const { job, shard, attempt } = this.start
    log[level](message, { job: unescapeJobName(job), shard, attempt, ...fields })
    ;(this.#log ??= new AttemptLog()).write(clock.now(), message, fields)
    this.hasNews = true
  }

  progress(done: number, total: number): void {
    ;(this.#log ??= new AttemptLog()).progress(done, total)
    this.hasNews = true
  }

  takeNote(): Note {
    this.hasNews = false
    this.wasNoted = true
    const note = (this.#log ??= new AttemptLog()).takeNote()
    return { token: this.start.token, traceId: this.traceId, ...note }
  }

  onNoted(note: Note): void {
    this.#log!.onNoted(note)
  }
}

export class HandledRun<Payload> implements Run<Payload> {
  readonly id: string
  readonly isLastAttempt: boolean
  readonly job: string
  readonly payload: Payload
  readonly scheduledAt: Date
  readonly shard: number
  readonly shardCount: number
  readonly attempt: number
  readonly idempotencyKey: string
  readonly fencingToken: number
  readonly results: readonly unknown[]
  readonly #attempt: Attempt

  static attemptOf(run: Run<unknown>): Attempt {
    return (run as HandledRun<unknown>).#attempt
  }

  constructor(attempt: Attempt, payload: Payload) {
    const { start } = (this.#attempt = attempt)
    this.id = start.details?.id ?? start.key
    this.isLastAttempt = start.attempt >= (attempt.maxAttempts ?? defaultPolicy.maxAttempts)
    this.job = unescapeJobName(start.job)
    this.payload = payload
    this.scheduledAt = new Date(start.scheduledAt)
    this.shard = start.shard
    this.shardCount = start.shardCount
    this.attempt = start.attempt
    this.idempotencyKey = `job ${start.job}/${start.key}/${start.shard}`
    this.fencingToken = start.token
    this.results = start.results.map(decodePayload)
    bindWork(attempt.context, this)
  }

  get [currentWork](): this {
    return this
  }

  get [handlerInfo](): HandlerInfo {
    const { start, hasSucceeded, maxAttempts } = this.#attempt
    return {
      kind: 'job',
      createdAtMs: start.scheduledAt,
      mayRepeat: !hasSucceeded,
      isOnlyAttemptOf: () => maxAttempts === 1,
    }
  }

  get signal(): AbortSignal {
    return this.#attempt.signal
  }

  readonly log: Run['log'] = (message, fields) => this.#attempt.writeLog('info', message, fields)
  readonly progress: Run['progress'] = (done, total = 100) => this.#attempt.progress(done, total)
}

/**
 * Continues the caller's trace and baggage. The caller's transaction has already ended, so it is
 * not propagated.
 */
function contextOf(
  { tracer }: AttemptContext,
  { trace, handler, job, key, shard, attempt }: Start,
): RequestContext {
  const inheritedContext = decodeJobTrace(trace)
  const span = tracer.open('consumer', `run ${handler}`, inheritedContext.span)
  if (span === undefined) return inheritedContext
  span.set('job.name', unescapeJobName(job))
  span.set('job.key', key)
  span.set('job.shard', shard)
  span.set('job.attempt', attempt)
  const businessKey = currentBusinessKey(inheritedContext)
  if (businessKey !== undefined) span.set('business.key', businessKey)
  return { ...inheritedContext, span }
}
