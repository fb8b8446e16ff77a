/** `schedule`: the module that declares a job and runs it in an application. */
import { applicationContext, defineModule, handlerWrappersOf } from '@settee/boot/internal'
import { isFromContext, type AppContext } from '@settee/boot/internal'
import type { FromContext, Module } from '@settee/boot/internal'
import { checkOptionNames, countRange, isSetteeError, messageOf } from '@settee/kit/internal'
import { numberOption, throwReturnedFailure } from '@settee/kit/internal'
import { defaultPolicy, defaultTiming, hasSchedule, specOf } from '../core/options.ts'
import type { JobOptions, Spec } from '../core/options.ts'
import { badOption } from '../errors.ts'
import { checkSmallPayload } from '../protocol/call.ts'
import { managerOf } from '../protocol/job-name.ts'
import { maxConcurrency, maxHandlers, type Offer } from '../protocol/worker-api.ts'
import { checkWeekdays } from '../time/cron-weekdays.ts'
import { checkTiming } from '../time/timetable.ts'
import { workerHolderOf } from '../worker-holder.ts'
import { Batches, type BatchHandler, type BatchOptions } from './batches.ts'
import { decodePayload, encodePayload, jobOf, validatePayload, type Job } from './job.ts'
import { jobSettings, settings } from './link.ts'
import { HandledRun, UnreadableError, type Handler, type Run } from './run.ts'

/** The option `onFailure` of {@link schedule}. The message of `error` is the last attempt's reason. */
export type FailureHandler<Payload = void> = (run: Run<Payload>, error: Error) => unknown

/** A job that can take this payload or takes none, or the name of a job with a payload of its own. */
type FollowUp<Payload> = string | Taker<Payload> | Taker<void>

interface Taker<Payload> {
  readonly name: string
  readonly '~types'?: (payload: Payload) => unknown
}

/** Options of {@link schedule}. */
export interface ScheduleOptions<Payload = void> extends Omit<JobOptions, 'next'> {
  /** The default payload, of up to 32 KiB, for scheduled, manual and follow-up firings. */
  readonly payload?: Payload
  /**
   * The limit of concurrent calls of the handler per worker. Default 16, and with `batch` 4.
   * `--job.concurrency` limits all jobs without `batch` together.
   */
  readonly workerConcurrency?: number
  /**
   * Follow-up jobs that fire when all shards have succeeded. They receive the shards' results as
   * `results`. A follow-up job that has no default payload also receives this job's payload.
   */
  readonly next?: readonly FollowUp<NoInfer<Payload>>[]
  /**
   * Called when a firing is dead, even if its worker has crashed. It runs like the handler: at least
   * once, with retries, and with keys of its own. The firing stays dead.
   */
  readonly onFailure?:
    | FailureHandler<NoInfer<Payload>>
    | FromContext<FailureHandler<NoInfer<Payload>>>
}

/** Nobody else supplies the payload of a scheduled firing. `Given` names the options that are written. */
type PayloadRule<Payload, Given> = 'payload' extends Given
  ? unknown
  : [Given & ('cron' | 'fixedRateMs' | 'fixedDelayMs' | 'at')] extends [never]
    ? unknown
    : undefined extends Payload
      ? unknown
      : { readonly payload: Payload }

export type OptionName = keyof ScheduleOptions | 'batch'

/** With the option `batch`, the handler takes an array of runs. */
export type DeclaredOptions<Payload, Batch, Given extends OptionName, Name = never> = Omit<
  ScheduleOptions<Payload>,
  'onFailure'
> & { readonly [Option in Given]?: unknown } & NoInfer<PayloadRule<Payload, Given>> & {
    readonly batch?: Batch
    readonly onFailure?: ScheduleOptions<NoInfer<Payload>>['onFailure'] | Name
  }
export type HandlerFor<Payload, Result, Batch> = [Batch] extends [undefined]
  ? Handler<Payload, NoInfer<Result>>
  : BatchHandler<Payload, NoInfer<Result>>

type AnyOptions = ScheduleOptions<unknown> & { readonly batch?: BatchOptions }
type BatchLimits = ConstructorParameters<typeof Batches>[1]

const { app: _app, handler: _handler, ...policyNames } = defaultPolicy
// prettier-ignore
const optionNames = {
  ...defaultTiming, ...policyNames, limit: true, payload: true, workerConcurrency: true, batch: true, onFailure: true,
}
const maxBatchSize = 1000

/**
 * Declares a job and runs it, on its schedule or when it is enqueued. Each run goes to one process
 * of the application. A run is repeated only if it failed or its worker was declared dead. With a
 * barrier from `settee`, its database work happens exactly once.
 *
 * ```ts
 * createApp({ name: 'billing' })
 *   .use(schedule('settle', { cron: '0 2 * * *', timeZone: 'Asia/Shanghai' }, (run) => settle(run.scheduledAt)))
 *   .use(schedule(invoice, { maxAttempts: 10 }, ({ payload, signal }) => render(payload.orderId, signal)))
 *   .use(schedule(index, { batch: { size: 100 } }, (runs) => search.add(runs.map((run) => run.payload))))
 * ```
 *
 * @param handler the function, or `fromContext((ctx) => handler)` to create it at startup.
 * @throws SETTEE_JOB_BAD_OPTION, also for an invalid cron expression or time zone.
 */
export function schedule<
  Payload = void,
  Result = unknown,
  Batch extends BatchOptions | undefined = undefined,
  Given extends OptionName = OptionName,
>(
  jobOrName: Job<Payload, Result> | string,
  options: DeclaredOptions<Payload, Batch, Given>,
  handler: HandlerFor<Payload, Result, Batch> | FromContext<HandlerFor<Payload, Result, Batch>>,
): Module {
  const job = jobOf<unknown>(jobOrName)
  if (typeof options !== 'object' || handler === undefined) {
    throw badOption(
      `write schedule('${job.name}', { cron: '0 2 * * *' }, handler), or pass {} for a job that is only enqueued`,
    )
  }
  checkFunction('the handler', handler)
  if (options.onFailure !== undefined) checkFunction('onFailure', options.onFailure)
  const { offer, batch, needsPayload } = declare(job.name, options as AnyOptions)
  return defineModule({
    name: jobSettings.name,
    summary: jobSettings.summary,
    settings,
    create(ctx) {
      const holder = workerHolderOf(ctx)
      const names = holder.handlerNames
      if (names.includes(job.name))
        throw badOption(`job "${job.name}" is scheduled twice; give each job its own name`)
      if (names.length >= maxHandlers) {
        throw badOption(
          `an application can have at most ${maxHandlers} handlers; jobs created with "settee job add" can share one`,
        )
      }
      holder.add(offer, job, createHandler(ctx, job.name, handler, options.onFailure, batch))
      return needsPayload && job.schema ? { start: () => checkDefaultPayload(job, offer) } : {}
    },
  })
}

function checkFunction(subject: string, value: unknown): void {
  if (typeof value !== 'function' && !isFromContext(value))
    throw badOption(`${subject} must be a function, or the result of fromContext()`)
}

function createHandler(
  ctx: AppContext,
  name: string,
  givenHandler: unknown,
  givenOnFailure: unknown,
  batch: BatchLimits | undefined,
): Handler<unknown> {
  const [handler, onFailure] = [givenHandler, givenOnFailure].map((one) =>
    isFromContext(one) ? one.create(applicationContext(ctx)) : one,
  ) as [Handler<unknown> & BatchHandler<unknown>, FailureHandler<unknown> | undefined]
  // The runner of a saga or workflow wraps each of its steps instead.
  if (managerOf(name) !== undefined) return handler
  const checked = (runs: unknown): unknown => throwReturnedFailure(handler(runs as never))
  const handle = batch === undefined ? checked : new Batches(checked, batch, ctx.clock).add
  const wrappers = handlerWrappersOf(ctx)
  return (run) => {
    const reason = HandledRun.attemptOf(run).start.details?.failureReason
    if (reason !== undefined && onFailure === undefined)
      throw new UnreadableError('this worker has no onFailure for the job')
    const work: Handler<unknown> =
      reason === undefined ? handle : (one) => callOnFailure(onFailure!, one, reason)
    if (wrappers.isEmpty) return work(run)
    const { id, attempt, isLastAttempt, payload } = run
    return wrappers.run({ kind: 'job', name: run.job, id, attempt, isLastAttempt, payload }, () =>
      work(run),
    )
  }
}

async function callOnFailure(
  onFailure: FailureHandler<unknown>,
  run: Run<unknown>,
  reason: string,
): Promise<void> {
  await throwReturnedFailure(onFailure(run, new Error(reason)))
}

async function checkDefaultPayload(job: Job<unknown>, { name, payload }: Offer): Promise<void> {
  try {
    await validatePayload(job, decodePayload(payload))
  } catch (error) {
    throw badOption(
      `schedule('${name}'): no scheduled firing could run, because ${messageOf(error)}; set the option payload`,
    )
  }
}

function declare(
  name: string,
  given: AnyOptions,
): { offer: Offer; batch: BatchLimits | undefined; needsPayload: boolean } {
  checkOptionNames(`schedule('${name}')`, given, optionNames, badOption)
  const { payload: value, workerConcurrency, next, batch: _batch, onFailure, ...rest } = given
  try {
    if (next !== undefined && !Array.isArray(next)) throw badOption('next must be an array of jobs')
    const options = {
      ...rest,
      ...(given.next && { next: given.next.map((one) => jobOf(one as Job).name) }),
      ...(given.batch && { batch: true as const }),
      ...(onFailure && { hasOnFailure: true as const }),
    }
    const spec = specOf(name, { ...options, app: 'any' })
    checkTiming(spec.timing)
    checkWeekdays(spec.timing.cron)
    const payload = encodePayload(`the payload of job "${name}"`, value)
    checkSmallPayload(name, payload)
    const batch = given.batch === undefined ? undefined : readBatch(given, spec)
    const range = { ...countRange, max: maxConcurrency }
    const concurrency = batch
      ? batch.size * batch.concurrency
      : numberOption('workerConcurrency', workerConcurrency, 16, range, badOption)
    const offer = { name, concurrency, options: JSON.stringify(options), payload }
    return { offer, batch, needsPayload: hasSchedule(spec.timing) }
  } catch (error) {
    throw isSetteeError(error, 'SETTEE_JOB_BAD_OPTION')
      ? badOption(`schedule('${name}'): ${error.message}`)
      : error
  }
}

function readBatch({ batch, workerConcurrency }: AnyOptions, { policy }: Spec): BatchLimits {
  if (typeof batch !== 'object' || batch?.size === undefined)
    throw badOption('write batch: { size: 100 }')
  checkOptionNames('batch', batch, { size: true, maxWaitMs: true }, badOption)
  const sizeRange = { ...countRange, min: 2, max: maxBatchSize }
  const size = numberOption('batch.size', batch.size, 0, sizeRange, badOption)
  const maxRuns = Math.min(
    policy.concurrency || size,
    policy.group ? policy.groupConcurrency : size,
  )
  if (maxRuns < size || policy.overlap !== 'beside') {
    throw badOption(
      "no batch could fill, because concurrency, groupConcurrency and overlap count runs; allow at least batch.size of them, with overlap: 'beside', and limit the batches with workerConcurrency",
    )
  }
  // The wait counts towards the timeout.
  const waitRange = { min: 0, max: Math.floor(policy.timeoutMs / 2), unit: 'ms' }
  const [defaultWaitMs, range] = [
    Math.min(100, waitRange.max),
    { ...countRange, max: Math.floor(maxConcurrency / size) },
  ]
  return {
    size,
    maxWaitMs: numberOption(
      'batch.maxWaitMs',
      batch.maxWaitMs,
      defaultWaitMs,
      waitRange,
      badOption,
    ),
    concurrency: numberOption('workerConcurrency', workerConcurrency, 4, range, badOption),
  }
}
