/** Reads the firings, counts and schedules of an application's jobs. */
import type { AppContext } from '@settee/boot/internal'
import { checkOptionNames, countRange, currentContext, numberOption } from '@settee/kit/internal'
import { isSetteeError, Queue, sleep } from '@settee/kit/internal'
import { transactions } from '@settee/tx/internal/client'
import { badOption, jobError } from '../errors.ts'
import { checkKey } from '../protocol/call.ts'
import { watchWaitMs } from '../protocol/durable.ts'
import {
  jobClientExchanges as exchanges,
  jobStatuses,
  unstoredMark,
} from '../protocol/job-client.ts'
import type { FiringView, JobStatus } from '../protocol/job-client.ts'
import type { JobBranches } from './job-branch.ts'
import type { JobCounts, JobInfo, JobPage, JobPageOptions } from './job-client-types.ts'
import type { JobSchedule } from './job-client-types.ts'
import { decodePayload } from './job.ts'
import { configOf, linkOf } from './link.ts'

/** A connection can hold only some thousand requests. Further callers of `result` take turns. */
const maxOpenWaits = 1024
/** These pauses are in real time, because a result must arrive without a manual clock having to move. */
const recheckMs = 10
const crowdedPauseMs = 200

export class JobReader {
  readonly #ctx: AppContext
  readonly #caller: ReturnType<typeof linkOf>['caller']
  readonly #branches: JobBranches
  readonly #queuedWaits = new Queue<() => void>()
  #openWaitCount = 0

  constructor(ctx: AppContext, branches: JobBranches) {
    this.#ctx = ctx
    this.#caller = linkOf(ctx).caller
    this.#branches = branches
  }

  async status(
    job: string,
    firing: string | { readonly key: string },
  ): Promise<JobInfo | undefined> {
    const id =
      typeof firing === 'string'
        ? checkFiringId(firing)
        : await this.#caller.bulk(exchanges.findKey, { job, key: checkKey(firing?.key) }, 0)
    const view = id === '' ? undefined : await this.find(job, id)
    return view && toInfo(view)
  }

  /** Waits for an enqueue of this process whose transaction has committed, but is not confirmed yet. */
  async find(job: string, id: string): Promise<FiringView | undefined> {
    const ask = () => this.#caller.bulk(exchanges.status, { job, id }, 0)
    const xid = this.#branches.findXid(job, id)
    let view = await ask()
    for (let leftMs = configOf(this.#ctx).timeout; view === undefined; leftMs -= recheckMs) {
      if (xid === undefined || xid === currentContext().xid) break
      const { status, isFinished } = await transactions(this.#ctx).status(xid)
      if (status !== 'committed' || isFinished) return ask()
      if (leftMs <= 0)
        throw jobError(
          'SETTEE_JOB_BUSY',
          `the committed enqueue "${id}" has not reached the scheduler yet`,
        )
      await sleep(recheckMs)
      view = await ask()
    }
    return view
  }

  async result(job: string, id: string, signal: AbortSignal | undefined): Promise<unknown> {
    checkFiringId(id)
    const { xid } = currentContext()
    if (xid !== undefined && xid === this.#branches.findXid(job, id))
      throw badOption(
        `job "${job}" fires only after the commit; call result() after tx.run has returned`,
      )
    for (;;) {
      signal?.throwIfAborted()
      const view = (await this.#wait(job, id, signal)) ?? (await this.find(job, id))
      const subject = `job "${job}" with id "${id}"`
      if (view === undefined)
        throw jobError('SETTEE_JOB_NOT_FOUND', `${subject} was not enqueued, or is no longer kept`)
      const { status, error, results } = view
      if (status === 'dead' || status === 'cancelled') {
        const outcome = status === 'dead' ? `has failed: ${error}` : 'was cancelled'
        throw jobError('SETTEE_JOB_FAILED', `${subject} ${outcome}`, { details: { id, status } })
      }
      if (results.length > 0) {
        const values = results.map((text) => decodeResult(subject, text))
        return values.length === 1 ? values[0] : values
      }
    }
  }

  async counts(job: string): Promise<JobCounts> {
    const { lastNumbers: _, ...counts } = await this.#caller.bulk(exchanges.counts, { job }, 0)
    return counts
  }

  async list(
    job: string,
    options: JobPageOptions & { status: JobStatus },
  ): Promise<JobPage<JobInfo>> {
    const { status, ...page } = { ...options }
    if (!jobStatuses.includes(status))
      throw badOption(`list() needs a status, one of ${jobStatuses.join(', ')}`)
    const request = { job, status, ...readPage('list()', page) }
    const { items, next } = await this.#caller.bulk(exchanges.firings, request, 0)
    return { items: items.map(toInfo), ...(next > 0 && { next: String(next) }) }
  }

  async listSchedules(job: string, options: JobPageOptions = {}): Promise<JobPage<JobSchedule>> {
    const request = { job, ...readPage('listSchedules()', options) }
    const { items, next } = await this.#caller.bulk(exchanges.schedules, request, 0)
    const schedules = items.map(({ key, options: json, payload, nextAt, isPaused }) => ({
      key,
      ...(JSON.parse(json) as object),
      ...(payload !== '' && { payload: decodePayload(payload) }),
      ...(nextAt > 0 && { nextAt: new Date(nextAt) }),
      isPaused,
    }))
    return { items: schedules, ...(next > 0 && { next: String(next) }) }
  }

  #wait(job: string, id: string, signal: AbortSignal | undefined): Promise<FiringView | undefined> {
    const polling = this.#poll(job, id, signal)
    if (signal === undefined) return polling
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(signal.reason as Error)
      signal.addEventListener('abort', abort)
      void polling.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
    })
  }

  /** Outlasts an outage of the scheduler. */
  async #poll(
    job: string,
    id: string,
    signal: AbortSignal | undefined,
  ): Promise<FiringView | undefined> {
    if (this.#openWaitCount < maxOpenWaits) this.#openWaitCount++
    else await new Promise<void>((resolve) => this.#queuedWaits.push(resolve))
    try {
      for (;;) {
        signal?.throwIfAborted()
        const mayWait = this.#queuedWaits.length === 0
        try {
          const view = await this.#caller.poll(exchanges.result, { job, id, mayWait }, watchWaitMs)
          if (!mayWait && view?.endedAt === 0) await sleep(crowdedPauseMs)
          return view
        } catch (error) {
          if (!isSetteeError(error) || !error.retryable) throw error
          await sleep(crowdedPauseMs)
        }
      }
    } finally {
      const next = this.#queuedWaits.shift()
      if (next === undefined) this.#openWaitCount--
      else next()
    }
  }
}

export function checkFiringId(id: string): string {
  if (typeof id === 'string' && id !== '' && id.length <= 2000) return id
  throw badOption(
    'a firing is named by the id that enqueue() has returned, as in const { id } = await enqueue(…)',
  )
}

function decodeResult(subject: string, text: string): unknown {
  if (!text.startsWith(unstoredMark)) return decodePayload(text)
  throw jobError('SETTEE_JOB_BAD_PAYLOAD', `${subject} has succeeded, but ${text.slice(1)}`)
}

function readPage(subject: string, options: JobPageOptions): { after: number; limit: number } {
  checkOptionNames(subject, options, { limit: true, after: true }, badOption)
  const { after = '0', limit } = options
  if (!/^\d{1,15}$/.test(after)) throw badOption('after must be the next of an earlier page')
  const range = { ...countRange, max: 1000 }
  return { after: Number(after), limit: numberOption('limit', limit, 100, range, badOption) }
}

function toInfo(view: FiringView): JobInfo {
  const { id, status, attempts, key, payload = '', scheduledAt, endedAt, done, total, error } = view
  return {
    id,
    status,
    ...(payload !== '' && { payload: decodePayload(payload) }),
    ...(key !== '' && { key }),
    attempts,
    scheduledAt: new Date(scheduledAt),
    ...(endedAt > 0 && { endedAt: new Date(endedAt) }),
    ...(total > 0 && { progress: { done, total } }),
    ...(error !== '' && { error }),
  }
}
