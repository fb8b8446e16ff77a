/** `jobs(ctx)`: the client with which an application enqueues, reads and changes its jobs. */
import { checkContext, type AppContext } from '@settee/boot/internal'
import { checkOptionNames, countRange, currentContext, numberOption } from '@settee/kit/internal'
import { trackWork } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { checkKey, checkSmallPayload } from '../protocol/call.ts'
import {
  firingSelections,
  isJobWide,
  jobClientExchanges,
  type Change,
} from '../protocol/job-client.ts'
import { managerOf } from '../protocol/job-name.ts'
import { checkSchedule, scheduleNameOf, type ScheduleTimes } from '../protocol/schedule-options.ts'
import { jobClientOf } from './enqueuer.ts'
import type { Jobs } from './job-client-types.ts'
import { checkFiringId, JobReader } from './job-reader.ts'
import { encodePayload, jobOf, validatePayload, type Job } from './job.ts'
import { linkOf } from './link.ts'

type JobName = Job<unknown> | string

const jobsKey = Symbol('jobs')

/**
 * Returns the job client of an application. Call it while the application starts, not in a handler,
 * because after a restart it enqueues the jobs of transactions that committed earlier.
 *
 * ```ts
 * serve(orderContract, fromContext((ctx) => {
 *   const { enqueue } = jobs(ctx)
 *   return { pay: (order) => enqueue(invoice, { orderId: order.id }) }
 * }))
 * ```
 */
export function jobs(ctx: AppContext): Jobs {
  checkContext('jobs()', ctx)
  const enqueuer = jobClientOf(ctx)
  return ctx.share(jobsKey, () => ({ value: createJobs(ctx, enqueuer), instance: {} }))
}

function createJobs(ctx: AppContext, enqueuer: ReturnType<typeof jobClientOf>): Jobs {
  const { branches, enqueueWith, enqueueMany } = enqueuer
  const reader = new JobReader(ctx, branches)
  const { caller } = linkOf(ctx)

  function sendNow(job: string, request: Change): Promise<number> {
    return caller.bulk(jobClientExchanges.change, { job, requestId: '', change: request }, 0)
  }

  async function send(job: string, request: Change): Promise<number | undefined> {
    if (currentContext().xid === undefined) {
      if ('id' in request && branches.findXid(job, request.id) !== undefined)
        await reader.find(job, request.id)
      return sendNow(job, request)
    }
    // After the commit, it would be too late to refuse.
    if (isJobWide(request)) {
      const needsDeclaration = ['pause', 'resume', 'setConcurrency'].includes(request.kind)
      await sendNow(job, { kind: 'checkRight', needsDeclaration })
    }
    // The branch may be confirmed after later enqueues, which it must leave alone.
    const bound = request.kind === 'cancelMany' && {
      lastNumbers: (await caller.bulk(jobClientExchanges.counts, { job }, 0)).lastNumbers,
    }
    await branches.change(job, { ...request, ...bound })
    return undefined
  }

  function change(job: JobName, build: (name: string) => Change | Promise<Change>) {
    const run = async (name = nameOf(job)) => send(name, await build(name))
    return trackWork('a change of a job', Promise.try(run))
  }

  function apply(job: JobName, build: () => Change | Promise<Change>): Promise<void> {
    const run = async (name = nameOf(job)): Promise<void> => {
      await send(name, await build())
    }
    return trackWork('a change of a job', Promise.try(run))
  }

  const client: Jobs = {
    enqueue: enqueueWith.bind(undefined, undefined) as Jobs['enqueue'],
    enqueueMany,
    status: async (job, firing) => (await reader.status(nameOf(job), firing)) as never,
    async result(job, id, options = {}) {
      checkOptionNames('result()', options, { signal: true }, badOption)
      return (await reader.result(nameOf(job), id, options.signal)) as never
    },
    counts: async (job) => reader.counts(nameOf(job)),
    list: async (job, options) => (await reader.list(nameOf(job), options)) as never,
    listSchedules: async (job, page) => (await reader.listSchedules(nameOf(job), page)) as never,
    cancel: (job, firings) =>
      change(job, (name) => {
        const request = buildCancel(firings)
        enqueuer.noteCancel(name)
        return request
      }),
    retry: (job, firings) => change(job, () => buildRetry(firings)),
    pause: (job) => apply(job, () => ({ kind: 'pause' })),
    resume: (job) => apply(job, () => ({ kind: 'resume' })),
    setConcurrency: (job, count) => apply(job, () => buildConcurrency(count)),
    upsertSchedule: (job, key, options) =>
      apply(job, () => buildSchedule(ctx, jobOf(job), key, options)),
    removeSchedule: (job, key) =>
      change(job, (name) => {
        scheduleNameOf(name, key)
        return { kind: 'removeSchedule', key }
      }),
  }
  return client
}

function nameOf(job: JobName): string {
  const { name } = jobOf(job)
  const kind = managerOf(name)
  if (kind === undefined) return name
  throw badOption(`"${name}" is a ${kind}; use ${kind}s(ctx) instead of jobs(ctx)`)
}

/** An id that is undefined by mistake must never select all firings. */
function buildCancel(firings: Parameters<Jobs['cancel']>[1]): Change {
  if (typeof firings !== 'object' || firings === null)
    return { kind: 'cancel', id: checkFiringId(firings) }
  const names = Object.keys(firings).join()
  if (names === 'key' && 'key' in firings) return { kind: 'cancelKey', key: checkKey(firings.key) }
  if (names === 'status' && 'status' in firings && firingSelections.includes(firings.status))
    return { kind: 'cancelMany', selection: firings.status, lastNumbers: undefined }
  throw badOption(
    "cancel() needs an id, { key }, or { status } with 'deferred', 'waiting', 'dead' or 'all'",
  )
}

function buildRetry(firings: Parameters<Jobs['retry']>[1]): Change {
  if (typeof firings !== 'object' || firings === null)
    return { kind: 'retry', id: checkFiringId(firings) }
  if (firings.status === 'dead' && Object.keys(firings).length === 1) return { kind: 'retryDead' }
  throw badOption("retry() needs an id, or { status: 'dead' }")
}

function buildConcurrency(count: number): Change {
  const range = { ...countRange, min: 0 }
  const concurrency = numberOption('concurrency', count ?? NaN, 0, range, badOption)
  return { kind: 'setConcurrency', concurrency }
}

async function buildSchedule(
  { identity }: AppContext,
  job: Job<unknown>,
  key: string,
  options: ScheduleTimes & { readonly payload?: unknown },
): Promise<Change> {
  scheduleNameOf(job.name, key)
  checkSchedule(options)
  const { payload: value, ...times } = options
  const payload = encodePayload('a payload', value)
  checkSmallPayload(job.name, payload)
  if (job.schema !== undefined) await validatePayload(job, value)
  // Sorted, so that the same options always give the same text.
  const json = JSON.stringify(times, Object.keys(times).sort())
  return { kind: 'upsertSchedule', app: identity.name, key, options: json, payload }
}
