/** Answers an application's questions about its jobs; see protocol/job-client.ts. */
import { endedFiringsOf } from '../core/ended-lists.ts'
import { hasSchedule } from '../core/options.ts'
import { stripLog } from '../core/failure-log.ts'
import { jobStatusOf } from '../core/job-status.ts'
import { holderOf } from '../core/keys.ts'
import { partitionOfFiring } from '../core/partitions/state.ts'
import { keyOf, type Firing, type Job } from '../core/state.ts'
import { badOption } from '../errors.ts'
import { jobStatuses, unstoredMark } from '../protocol/job-client.ts'
import type { CountsView, FiringPage, FiringView, ListRequest } from '../protocol/job-client.ts'
import { managerOf } from '../protocol/job-name.ts'
import { batchLength } from '../protocol/worker-api.ts'
import type { JobFirings } from './job-firings.ts'
import type { PartitionPeers } from './partition-peers.ts'
import type { SchedulerCore } from './scheduler-core.ts'
import { Waits } from './waits.ts'

export interface JobClientPorts extends SchedulerCore {
  readonly jobFirings: JobFirings
  readonly peers: PartitionPeers | undefined
  readonly services: Map<string, (request: never) => unknown>
}

const maxPageLength = 1000

export class JobReads {
  readonly #scheduler: JobClientPorts
  /** By the number of the firing. */
  readonly #waits = new Waits<number, Firing>()

  constructor(scheduler: JobClientPorts) {
    this.#scheduler = scheduler
    scheduler.services.set('job.counts', (job: string) => this.#countHere(job))
    scheduler.services.set('job.firings', (request: ListRequest) => this.#listHere(request))
  }

  async status(job: string, id: string): Promise<FiringView | undefined> {
    const firing = await this.find(job, id)
    return firing && this.#toView(firing)
  }

  async result(job: string, id: string, mayWait: boolean): Promise<FiringView | undefined> {
    const { roster, writer, steadyMs, state } = this.#scheduler
    let firing = await this.find(job, id)
    if (firing === undefined) return undefined
    if (mayWait && !hasOutcome(firing)) {
      const resident = state.firings.get(firing.id)
      const isEnding = resident?.runs.some(
        (run) => run.phase === 'leased' && !roster.members.get(run.consumer)?.runs.has(run.token),
      )
      if (isEnding) writer.expedite()
      firing = (await this.#waits.wait(firing.id, steadyMs)) ?? firing
    }
    const results = firing.phase === 'succeeded' ? readResults(firing) : []
    return { ...this.#toView(firing), payload: undefined, results }
  }

  async find(name: string, id: string): Promise<Firing | undefined> {
    const job = this.#scheduler.state.jobs.get(requireOrdinary(name))
    return (
      job && ((await this.#scheduler.jobFirings.find(job, id)) ?? this.#findUnenqueued(job, id))
    )
  }

  /** No index has the scheduled firings, or the ended ones that followed others. Lists show them too. */
  #findUnenqueued(job: Job, id: string): Firing | undefined {
    const isMatch = (one: Firing): boolean =>
      (one.cause === 'time' || one.cause === 'step') &&
      keyOf(one) === id &&
      jobStatusOf(one) !== undefined
    const open = hasSchedule(job.timing) && id.endsWith('Z') ? job.backlog?.firings : undefined
    return (
      open?.values().find(isMatch) ?? endedFiringsOf(this.#scheduler.state, job).findLast(isMatch)
    )
  }

  findKey(job: string, key: string): string {
    return this.#scheduler.state.jobs.get(job)?.keys?.byKey.get(key)?.id ?? ''
  }

  async count(job: string): Promise<CountsView> {
    const { peers } = this.#scheduler
    if (peers === undefined) return this.#countHere(job)
    const parts = await peers.callAll<CountsView>('job.counts', job)
    const sums = jobStatuses.map((one) => [one, parts.reduce((sum, part) => sum + part[one], 0)])
    const lastNumbers = parts.flatMap((part) => part.lastNumbers)
    return { ...parts[0]!, ...(Object.fromEntries(sums) as object), lastNumbers }
  }

  /** The numbers of a partition's firings are above those of the partitions before it. */
  async list(request: ListRequest): Promise<FiringPage> {
    const { peers } = this.#scheduler
    if (peers === undefined) return this.#listHere(request)
    let page: FiringPage = { items: [], next: 0 }
    for (let index = partitionOfFiring(request.after); index < peers.ownerCount; index++) {
      const limit = request.limit - page.items.length
      const part = await peers.call<FiringPage>(index, 'job.firings', { ...request, limit })
      page = { items: [...page.items, ...part.items], next: part.next }
      if (page.next !== 0) break
    }
    return page
  }

  isWatched({ id }: Firing): boolean {
    return !this.#waits.isEmpty && this.#waits.has(id)
  }

  /** Call this when a firing has died or ended. */
  notify(firing: Firing): void {
    if (this.isWatched(firing) && hasOutcome(firing)) this.#waits.resolve(firing.id, firing)
  }

  sweep(nowMs: number): void {
    this.#waits.sweep(nowMs)
  }

  #countHere(name: string): CountsView {
    const { state, jobFirings } = this.#scheduler
    const job = state.jobs.get(requireOrdinary(name))
    const none = { deferred: 0, waiting: 0, running: 0, dead: 0, succeeded: 0, cancelled: 0 }
    const counts = job === undefined ? none : jobFirings.count(job)
    return { ...counts, isPaused: job?.isPaused ?? false, lastNumbers: [state.lastFiringId] }
  }

  async #listHere({ job: name, status, after, limit: wanted }: ListRequest): Promise<FiringPage> {
    const { state, jobFirings } = this.#scheduler
    const job = state.jobs.get(requireOrdinary(name))
    const limit = Math.min(wanted, maxPageLength)
    const firings = job === undefined ? [] : await jobFirings.list(job, status, after, limit)
    const items: FiringView[] = []
    let length = 0
    for (const firing of firings) {
      items.push(this.#toView(firing))
      length += items.at(-1)!.payload?.length ?? 0
      if (items.length === limit || length >= batchLength / 4) return { items, next: firing.id }
    }
    return { items, next: 0 }
  }

  #toView(firing: Firing): FiringView {
    const { job, runs, scheduledAt, endedAt, phase } = firing
    const status = jobStatusOf(firing)!
    const view = { done: 0, total: 0, attempts: 0, error: '' }
    for (const run of runs) {
      const page = this.#scheduler.attemptLogs.pageOf(run.attempts.at(-1)?.token ?? 0)
      view.done += page?.done ?? 0
      view.total += page?.total ?? 0
      view.attempts = Math.max(view.attempts, run.attempt)
      const failed = run.attempts.findLast(({ reason }) => reason !== '')
      if (failed !== undefined && phase !== 'succeeded') view.error ||= stripLog(failed.reason)
    }
    const isOpen = status !== 'succeeded' && status !== 'cancelled'
    const payload = isOpen ? firing.payload || job.payload : undefined
    const key = holderOf(firing)?.key ?? ''
    const isCancelling = isOpen && firing.stop === 'cancelled'
    const id = keyOf(firing)
    return { ...view, id, key, status, isCancelling, scheduledAt, endedAt, payload, results: [] }
  }
}

function readResults({ cause, runs }: Firing): string[] {
  const isKept = cause === 'call' || cause === 'person'
  return isKept
    ? runs.map(({ result }) => result)
    : [`${unstoredMark}only an enqueued firing keeps its result`]
}

function hasOutcome({ phase }: Firing): boolean {
  return phase !== 'deferred' && phase !== 'queued' && phase !== 'active'
}

/** A saga or workflow that was cancelled like a job would not be compensated. */
export function requireOrdinary(job: string): string {
  const kind = managerOf(job)
  if (kind === undefined) return job
  throw badOption(`"${job}" is a ${kind}; use ${kind}s(ctx) instead of jobs(ctx)`)
}
