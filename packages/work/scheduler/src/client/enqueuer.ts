/** Enqueues jobs, and starts sagas and workflows, directly or in a branch of the running transaction. */
import { randomBytes } from 'node:crypto'
import type { AppContext } from '@settee/boot/internal'
import { currentContext, idConflict, identifyEffect, isSetteeError } from '@settee/kit/internal'
import { findRepeatableAttempt, SetteeError, trackWork } from '@settee/kit/internal'
import type { Effect, RequestContext } from '@settee/kit/internal'
import { instantOf } from '../core/options.ts'
import { badOption, jobError } from '../errors.ts'
import { checkCall } from '../protocol/call.ts'
import { jobClientExchanges } from '../protocol/job-client.ts'
import { managerOf, parseJobName } from '../protocol/job-name.ts'
import { stampOf } from '../protocol/stamp.ts'
import type { Call, EnqueueVerdict } from '../protocol/worker-api.ts'
import { addSharedOptions, buildCall, checkEnqueueOptions } from './enqueue-options.ts'
import { checkSharedOptions, throttledIdOf } from './enqueue-options.ts'
import { describeDrop, JobBranches, type Join, type SignalBranches } from './job-branch.ts'
import type { EnqueueItem, Enqueued, JobEnqueueOptions } from './job-client-types.ts'
import { encodePayload, jobOf, validatePayload, type Job } from './job.ts'
import { linkOf } from './link.ts'

/** Replaces the parts of an enqueue that cannot handle a large payload. */
export interface EnqueueTransport {
  /** Replaces the id of the work as the one that a repeated call has again. */
  readonly effect?: Effect | undefined
  /** The caller does not care with which payload the work was started first. */
  readonly mayExist?: boolean
  /** Validates the call, and encodes its payload. */
  readonly prepare: (call: Call, payload: unknown) => Promise<Call>
  readonly send: (call: Call) => Promise<EnqueueVerdict>
  readonly join?: Join
}

/** An enqueue that has been checked, except against the schema of its job. */
interface Draft {
  /** Its id changes when it replaces a cancelled firing. */
  call: Call
  readonly effect: Effect | undefined
  /** Whether the id is derived, in an attempt that has called `cancel` for this job. */
  readonly followsCancel: boolean
  readonly span: RequestContext['span']
}

const enqueuerKey = Symbol('enqueuer')
/** `enqueueMany` has at most this many requests open, so that the last does not time out in the queue. */
const maxOpenCount = 512
const maxOpenLength = 2 ** 22

export function jobClientOf(ctx: AppContext): Enqueuer {
  return ctx.share(enqueuerKey, () => ({ value: new Enqueuer(ctx), instance: {} }))
}

export class Enqueuer {
  readonly branches: JobBranches
  readonly signals: SignalBranches
  readonly #ctx: AppContext
  readonly #link: ReturnType<typeof linkOf>
  readonly #idPrefix = `${randomBytes(9).toString('hex')}-`
  readonly #cancelledJobsByAttempt = new WeakMap<object, Set<string>>()
  #count = 0

  constructor(ctx: AppContext) {
    this.#ctx = ctx
    this.#link = linkOf(ctx)
    this.branches = new JobBranches(ctx)
    this.signals = this.branches.signals
  }

  readonly enqueueWith = (
    transport: EnqueueTransport | undefined,
    job: Job<unknown> | string,
    payload: unknown,
    options: JobEnqueueOptions = {},
  ): Promise<Enqueued> => {
    const context = currentContext()
    const enqueuing = this.#enqueue(transport, job, payload, options, context)
    return trackWork('an enqueue of a job', enqueuing, context)
  }

  readonly enqueueMany = (
    job: Job<unknown> | string,
    items: readonly EnqueueItem<unknown>[],
    shared: JobEnqueueOptions = {},
  ): Promise<Enqueued[]> => {
    const context = currentContext()
    return trackWork('an enqueue of jobs', this.#enqueueMany(job, items, shared, context), context)
  }

  /** Records that the running attempt, if there is one, cancels firings of this job. */
  noteCancel(job: string): void {
    const attempt = findRepeatableAttempt(currentContext())
    if (attempt !== undefined)
      this.#cancelledJobsByAttempt.getOrInsertComputed(attempt, () => new Set()).add(job)
  }

  #hasCancelled(job: string, context: RequestContext): boolean {
    const attempt = findRepeatableAttempt(context)
    return attempt !== undefined && this.#cancelledJobsByAttempt.get(attempt)?.has(job) === true
  }

  async #enqueue(
    transport: EnqueueTransport | undefined,
    jobOrName: Job<unknown> | string,
    payload: unknown,
    options: JobEnqueueOptions,
    context: RequestContext,
  ): Promise<Enqueued> {
    const job = jobOf(jobOrName)
    const draft = this.#draft(job.name, payload, options, context, transport)
    try {
      if (job.schema !== undefined) await validatePayload(job, payload)
      const call = transport ? await transport.prepare(draft.call, payload) : draft.call
      const result = await (draft.followsCancel
        ? this.#sendAfterCancel(draft, context)
        : this.#send(call, draft.effect, context, transport))
      draft.span?.end()
      return result
    } catch (cause) {
      abandon(draft, cause)
      throw addAdvice(cause, draft.call)
    }
  }

  async #enqueueMany(
    jobOrName: Job<unknown> | string,
    given: readonly EnqueueItem<unknown>[],
    shared: JobEnqueueOptions,
    context: RequestContext,
  ): Promise<Enqueued[]> {
    const job = jobOf(jobOrName)
    if (!Array.isArray(given as unknown) || given.some((one) => typeof one !== 'object' || !one))
      throw badOption('write enqueueMany(job, [{ payload }, { payload }])')
    checkSharedOptions(shared)
    const items = given.map((item) => addSharedOptions(item, shared))
    const drafts: Draft[] = []
    try {
      for (const { payload, ...options } of items)
        drafts.push(this.#draft(job.name, payload, options, context))
      if (job.schema !== undefined)
        for (const { payload } of items) await validatePayload(job, payload)
    } catch (cause) {
      for (const draft of drafts) abandon(draft, cause)
      throw cause
    }
    const results: (Enqueued | undefined)[] = []
    const failure = await this.#sendAll(drafts, results, context)
    if (failure === undefined) return results as Enqueued[]
    const remaining = items.flatMap((item, i) => {
      if (results[i] !== undefined) return []
      const { effect, call, span } = drafts[i]!
      span?.end(failure.cause)
      // A derived id stays used, because the items are passed again with it.
      return effect?.isDerived === false ? item : { ...item, id: call.id }
    })
    throw describeRemaining(failure.cause, remaining, items.length)
  }

  /** Stops after the first group of requests in which one has failed. */
  async #sendAll(
    drafts: readonly Draft[],
    results: (Enqueued | undefined)[],
    context: RequestContext,
  ): Promise<{ readonly cause: unknown } | undefined> {
    let failure: { readonly cause: unknown } | undefined
    const send = async (index: number): Promise<void> => {
      const draft = drafts[index]!
      try {
        results[index] = await (draft.followsCancel
          ? this.#sendAfterCancel(draft, context)
          : this.#send(draft.call, draft.effect, context))
        draft.span?.end()
      } catch (cause) {
        failure ??= { cause }
      }
    }
    for (let index = 0; index < drafts.length;) {
      const sends: Promise<void>[] = []
      for (
        let length = 0;
        index < drafts.length && sends.length < maxOpenCount && length < maxOpenLength;
        index++
      ) {
        length += drafts[index]!.call.payload.length
        sends.push(send(index))
      }
      await Promise.all(sends)
      if (failure !== undefined) break
    }
    return failure
  }

  /** Derives an id, so call it before any `await`. */
  #draft(
    job: string,
    value: unknown,
    options: JobEnqueueOptions,
    context: RequestContext,
    transport?: EnqueueTransport,
  ): Draft {
    checkEnqueueOptions(job, options)
    let effect = transport?.effect ?? identifyEnqueue(job, value, options, context)
    if (options.throttleMs !== undefined) {
      const id = throttledIdOf(value, options, Math.floor(this.#ctx.clock.now()))
      effect = { id, contentHash: 0, isDerived: false, release() {} }
    }
    const { id = effect?.id ?? this.#generateId(job) } = options
    const span = this.#ctx.tracer.open('producer', `enqueue ${job}`, context.span)
    span?.set('job.name', job)
    span?.set('job.key', id)
    try {
      const payload = { value, text: transport ? '' : encodePayload('a payload', value) }
      let call = buildCall(job, id, payload, options, span ? { ...context, span } : context)
      if (effect !== undefined) call = { ...call, stamp: stampOf(effect) }
      checkCall(call)
      const followsCancel = effect?.isDerived === true && this.#hasCancelled(job, context)
      return { call, effect, span, followsCancel }
    } catch (cause) {
      abandon({ effect, span }, cause)
      throw cause
    }
  }

  /**
   * The attempt may have cancelled what an earlier attempt enqueued with this id. Every attempt tries
   * the same series of ids, so at most one of them has a firing that is not cancelled.
   */
  async #sendAfterCancel(draft: Draft, context: RequestContext): Promise<Enqueued> {
    const { job, id } = draft.call
    for (let ordinal = 2; ; ordinal++) {
      const result = await this.#send(draft.call, draft.effect, context)
      if (!result.isDuplicate) return result
      const view = await this.#link.caller.bulk(
        jobClientExchanges.status,
        { job, id: result.id },
        0,
      )
      if (view === undefined) {
        const message = `firing "${result.id}" of job "${job}" has ended, and whether it ran or was cancelled is no longer stored; to enqueue it again, pass a new id`
        throw jobError('SETTEE_JOB_REFUSED', message, { details: { id: result.id } })
      }
      if (view.status !== 'cancelled' && !view.isCancelling) return result
      draft.call = { ...draft.call, id: `${id}.${ordinal}` }
      draft.span?.set('job.key', draft.call.id)
    }
  }

  async #send(
    call: Call,
    effect: Effect | undefined,
    { xid }: RequestContext,
    transport?: EnqueueTransport,
  ): Promise<Enqueued> {
    let verdict: EnqueueVerdict
    if (xid !== undefined) verdict = await this.branches.enqueue(call, xid, transport?.join)
    else if (call.keying === undefined)
      verdict = await (transport?.send(call) ?? this.#link.enqueue(call))
    else {
      const { joinedId, ...response } = await this.#link.submit(call)
      verdict = response.verdict
      if (joinedId !== '' && verdict === 'duplicate') return { id: joinedId, isDuplicate: true }
    }
    // A generated id can be a duplicate only because this same call was retried.
    if (effect === undefined) return { id: call.id }
    // A call that starts only if the id is new may meet work with another input.
    const mayExist = verdict === 'different' && transport?.mayExist === true
    return toEnqueueResult(call, mayExist ? 'duplicate' : verdict, effect)
  }

  #generateId(job: string): string {
    return this.#link.caller.partitions?.pickId(job, this.#nextId) ?? this.#nextId()
  }

  readonly #nextId = (): string => this.#idPrefix + this.#count++
}

function abandon({ effect, span }: Pick<Draft, 'effect' | 'span'>, cause: unknown): void {
  effect?.release()
  span?.end(cause)
}

function addAdvice(cause: unknown, { job, id }: Call): unknown {
  if (!isSetteeError(cause, 'SETTEE_JOB_UNCONFIRMED')) return cause
  const kind = managerOf(job)
  const advice = kind
    ? `the ${kind} may still run, so start it again`
    : 'the job may still fire, so enqueue it again'
  const message = `${cause.message}; ${advice} with the id "${id}"`
  return jobError('SETTEE_JOB_UNCONFIRMED', message, { details: { id } })
}

/** The items are not enumerable, so that no log or response gets their payloads. */
function describeRemaining(cause: unknown, remaining: readonly unknown[], count: number): unknown {
  if (!isSetteeError(cause)) return cause
  const message = `${cause.message}; ${count - remaining.length} of ${count} items were stored, so pass only details.remaining again`
  const error = new SetteeError(cause.code, cause.retryable, message, {
    cause,
    details: { ...cause.details },
  })
  Object.defineProperty(error.details, 'remaining', { value: remaining })
  return error
}

/** A delay counts from each call, so only its presence belongs to the content. */
function identifyEnqueue(
  job: string,
  payload: unknown,
  { id, at, delayMs, key }: JobEnqueueOptions,
  context: RequestContext,
): Effect | undefined {
  const { kind, name } = parseJobName(job)
  const time = at === undefined ? delayMs !== undefined : new Date(instantOf('at', at))
  const content = key === undefined ? [payload, time] : [payload, time, key]
  return identifyEffect(`${kind}:${kind === 'job' ? job : name}`, content, id, context)
}

function toEnqueueResult(call: Call, verdict: EnqueueVerdict, effect: Effect): Enqueued {
  const { id } = call
  if (verdict === 'stored' || verdict === 'unknown') return { id }
  if (verdict === 'different') {
    const { kind, name } = parseJobName(call.job)
    throw idConflict(effect, `${kind === 'job' ? 'a firing' : 'a start'} of ${kind} "${name}"`)
  }
  // A handler must be able to finish after an operator has cancelled what an earlier attempt began.
  if (verdict === 'duplicate' || effect.isDerived) return { id, isDuplicate: true }
  throw jobError('SETTEE_JOB_REFUSED', describeDrop(call, verdict), { details: { id } })
}
