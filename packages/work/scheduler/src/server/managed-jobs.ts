/** The scheduler's side of protocol/managed.ts. */
import { policy as policies, timing as timings, type Content } from '../core/commands.ts'
import { countDead } from '../core/firings.ts'
import {
  hasSchedule,
  specOf,
  type JobOptions,
  type ScheduleOwner,
  type Spec,
} from '../core/options.ts'
import { allRights } from '../core/roster.ts'
import type { Job } from '../core/state.ts'
import type { TimeWindow, Timing } from '../core/timing.ts'
import { badOption, jobError } from '../errors.ts'
import { checkSmallPayload } from '../protocol/call.ts'
import { never } from '../protocol/durable.ts'
import type { ManagedName, ManagedPage, PutRequest } from '../protocol/managed.ts'
import { maxCronCount } from '../protocol/schedule-options.ts'
import { batchLength } from '../protocol/worker-api.ts'
import { timetableOf } from '../time/timetable.ts'
import type { Catalog } from './catalog.ts'
import { findOwner, namesReachedBy, requireEnqueue } from './job-access.ts'
import type { SchedulerCore } from './scheduler-core.ts'
import { Turns } from './turns.ts'

type Dependencies = Pick<SchedulerCore, 'state' | 'writer' | 'log' | 'now'> & {
  readonly catalog: Pick<Catalog, 'checkJobLimit' | 'timetableOf'>
}

export class ManagedJobs {
  readonly #scheduler: Dependencies
  readonly #turns = new Turns()
  /** The names of the jobs that may have ended. */
  readonly #candidates = new Set<string>()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Returns false, and changes nothing, if the job exists and must not be overwritten. */
  put(request: PutRequest, rights = allRights): Promise<boolean> {
    const { state, catalog } = this.#scheduler
    const { app, job: name, handler, payload } = request
    return this.#turns.run(name, async () => {
      for (const one of namesReachedBy(state, request)) requireEnqueue(rights, one)
      const job = state.jobs.get(name)
      if (job !== undefined && !isManagedBy(job, app))
        throw jobError('SETTEE_JOB_REFUSED', `the name "${name}" belongs to another job`)
      if (job?.timing.window!.requestId === request.requestId) return true
      const exists = this.get(request) !== ''
      if (exists && !request.overwrites) return false
      checkSmallPayload(name, payload)
      catalog.checkJobLimit(name)
      const options = JSON.parse(request.options) as JobOptions
      if (options.limit) throw badOption('only a job that schedule() declares can have a limit')
      const spec = specOf(name, { ...options, app, handler, payload })
      // Every replica may put the same job at each start. That must not drop due or running times.
      if (exists && isUnlimited(request) && job!.payload === payload)
        return this.#changeOwner(job!, findOwner(job, rights, true)).then(() => true)
      const policy = { ...spec.policy, owner: rights.owner }
      const window = planWindow(spec.timing, request, this.#scheduler.now, job?.firedAt ?? 0)
      const at = hasSchedule(spec.timing) ? 0 : window.first
      await this.#replace(name, { ...spec, policy, timing: { ...spec.timing, at, window } })
      return true
    })
  }

  /** Returns the payload, or an empty string if the job does not exist or has ended. */
  get({ app, job: name }: ManagedName): string {
    const job = this.#scheduler.state.jobs.get(name)
    return job !== undefined && isManagedBy(job, app) && this.#holdsName(job) ? job.payload : ''
  }

  /** Returns whether the job existed. */
  delete(request: ManagedName): Promise<boolean> {
    return this.#turns.run(request.job, async () => {
      const job = this.#scheduler.state.jobs.get(request.job)
      if (job === undefined || !isManagedBy(job, request.app)) return false
      if (job.payload === '' || this.#hasEnded(job)) return false
      // A job with a running attempt cannot be removed, so it first loses its times and payload.
      const { timing, policy } = job
      const window = { first: 1, last: 0, requestId: '' }
      await this.#replace(request.job, { timing: { ...timing, window }, policy, payload: '' })
      return true
    })
  }

  list(app: string, after: number, rights = allRights): ManagedPage {
    const jobs = this.#scheduler.state.jobs
      .values()
      .filter((job) => job.id > after && isManagedBy(job, app))
    const payloads: string[] = []
    let length = 0
    for (const job of [...jobs].sort((one, other) => one.id - other.id)) {
      if (job.payload === '' || !this.#holdsName(job)) continue
      requireEnqueue(rights, job.name)
      payloads.push(job.payload)
      if ((length += job.payload.length) >= batchLength) return { payloads, next: job.id }
    }
    return { payloads, next: 0 }
  }

  /** Call this when a job or one of its firings has changed. */
  review({ name, timing }: Job): void {
    if (timing.window !== undefined) this.#candidates.add(name)
  }

  removeEnded(): void {
    const { state, writer } = this.#scheduler
    for (const name of this.#candidates) {
      const remove = async (): Promise<void> => {
        const job = state.jobs.get(name)
        if (job !== undefined && this.#hasEnded(job)) await writer.submit('remove', { job: name })
      }
      this.#turns.run(name, remove).catch(() => this.#candidates.add(name))
    }
    this.#candidates.clear()
  }

  /** A dead firing keeps its job, until an operator retries or cancels it. */
  #hasEnded(job: Job): boolean {
    return job.timing.window !== undefined && job.backlog === undefined && this.#hasNoTimes(job)
  }

  /** An application that wants no retries is done with a dead firing, although operators still see it. */
  #holdsName(job: Job): boolean {
    const { backlog, policy } = job
    if (backlog === undefined) return !this.#hasNoTimes(job)
    const isAllDead =
      countDead(this.#scheduler.state, job) === backlog.firings.size + backlog.evictedCount
    return !(policy.maxAttempts === 1 && isAllDead && this.#hasNoTimes(job))
  }

  #hasNoTimes(job: Job): boolean {
    return this.#scheduler.catalog.timetableOf(job)?.next(job.cursor) === Infinity
  }

  async #changeOwner(job: Job, owner: ScheduleOwner | undefined): Promise<void> {
    if (JSON.stringify(owner) === JSON.stringify(job.policy.owner)) return
    const { name, version, timing, payload, declared, edits } = job
    const policy = policies.share({ ...job.policy, owner })
    const spec = { timing, policy, payload, declared, edits }
    await this.#scheduler.writer.submit('define', {
      job: name,
      version,
      ...spec,
      cursor: 0,
      pauses: false,
    })
  }

  /** Cancels the open firings, because they would run with the new payload. */
  async #replace(name: string, { timing, policy, payload }: Spec): Promise<void> {
    const { state, writer, log } = this.#scheduler
    const job = state.jobs.get(name)
    const deadCount = job === undefined ? 0 : countDead(state, job)
    const definition: Content<'define'> = {
      job: name,
      version: job?.version ?? 0,
      timing: timings.share(timing),
      policy: policies.share(policy),
      payload,
      declared: '',
      edits: '',
      cursor: Math.max(timing.window!.first - 1, 1),
      pauses: false,
    }
    const [, count] = await Promise.all([
      writer.submit('cancel', { job: name, firing: 0, isDeadOnly: false }),
      writer.submit('define', definition),
    ])
    const message =
      'dead firings were cancelled, because the application replaced or deleted the job'
    if (deadCount > 0) log.warn(message, { job: name, deadCount })
    if (count === 0) throw jobError('SETTEE_JOB_CONFLICT', `job "${name}" was changed concurrently`)
  }
}

function isManagedBy({ timing, policy }: Job, app: string): boolean {
  return timing.window !== undefined && policy.app === app && policy.schedule === undefined
}

function isUnlimited({ start, end, count }: PutRequest): boolean {
  return start.at + start.delayMs + end.at + end.delayMs + count === 0
}

export function planWindow(
  timing: Timing,
  request: Pick<PutRequest, 'job' | 'start' | 'end' | 'count' | 'requestId'>,
  now: number,
  firedAt: number,
): TimeWindow {
  const { start, end, count, requestId } = request
  const { cron, fixedRateMs } = timing
  const resolve = ({ at, delayMs }: PutRequest['start']): number =>
    Math.max(at, delayMs && now + delayMs)
  const timetable = timetableOf(timing)
  const wanted = resolve(start) || (cron === '' ? now + fixedRateMs : timetable.next(now))
  // A time up to now may be firing for the job that is replaced.
  const first = Math.max(wanted, now + 1, firedAt + 1)
  if (cron !== '' && count > maxCronCount)
    throw badOption(`a cron job can repeat at most ${maxCronCount} times; set an end time instead`)
  let last = count === 0 ? never : first + (count - 1) * fixedRateMs
  for (let done = 1; cron !== '' && done < count && last < never; done++)
    last = timetable.next(last)
  last = Math.min(last, resolve(end) || never, never - 1)
  if (first <= last) return { first, last, requestId }
  throw badOption(`job "${request.job}" would never fire, because it ends before its first time`)
}
