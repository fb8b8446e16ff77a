/** What partition 0 can ask one partition for the admin API. Requests may be copied as JSON. */
import type { ApiCall, Difference } from '@settee/boot/internal'
import type { jobApi } from '../../api.ts'
import type { Job } from '../../core/state.ts'
import { managerOf } from '../../protocol/job-name.ts'
import {
  adminService,
  type PartitionAnswers,
  type PartitionPeers,
} from '../../server/partition-peers.ts'
import type { Scheduler } from '../../server/scheduler.ts'
import { hasProblem, statuses, type Status } from '../../statuses.ts'
import { listEvicted } from '../evicted-firings.ts'
import { findNewestFiring, toWorkerView } from '../queries.ts'
import type { CachedScan, Handlers } from '../queries.ts'
import { statusOf } from '../status.ts'

type Method = keyof typeof jobApi.methods
export type RequestOf<Name extends Method> = Parameters<Handlers[Name]>[0]
export type ResponseOf<Name extends Method> = Awaited<ReturnType<Handlers[Name]>>

export interface JobSummary {
  readonly job: string
  readonly status: Status
  readonly hasLastFailed: boolean
}

export interface LocalResult<Name extends Method> {
  readonly response: ResponseOf<Name>
  readonly difference?: Difference | undefined
}

export type Service = ReturnType<typeof createService>
type AnswerOf<Name extends keyof Service> = Awaited<ReturnType<Service[Name]>>

export function createService(scheduler: Scheduler, local: Handlers, scanCached: CachedScan) {
  const { state, roster, openWork } = scheduler
  const reading: ApiCall = { by: '', why: '', describe() {} }
  const isUsed = ({ name, backlog }: Job) => backlog !== undefined || state.ended.has(name)
  async function summarize(job: Job): Promise<JobSummary> {
    const { jobs } = await scanCached(job)
    const last = state.ended.get(job.name)?.at(-1)
    return {
      job: job.name,
      status: statuses.find((one) => jobs.of(one).count > 0)!,
      hasLastFailed: last !== undefined && hasProblem(statusOf(state, last, scheduler.now)),
    }
  }
  return {
    /** Runs a method of the API. Returns null if this partition does not have the job. */
    async invoke({ method, request }: { method: Method; request: { job: string } }) {
      if (!state.jobs.has(request.job)) return null
      let difference: Difference | undefined
      const describe = (one: Difference): void => void (difference = one)
      const response: unknown = await local[method](request as never, { ...reading, describe })
      return { response, difference }
    },
    /** Covers the jobs that have open or ended firings here. */
    summarizeUsed({ match }: { match: string }) {
      const jobs = state.jobs
        .values()
        .filter((job) => isUsed(job) && !managerOf(job.name))
        .filter(({ name, policy }) => name.includes(match) || policy.app.includes(match))
      return Promise.all(jobs.map(summarize))
    },
    summarize: ({ jobs }: { jobs: readonly string[] }) =>
      Promise.all(jobs.flatMap((name) => state.jobs.get(name) ?? []).map(summarize)),
    async view({ jobs, spanMs }: { jobs: readonly string[]; spanMs: number }) {
      const views = []
      for (const job of jobs) {
        if (!state.jobs.has(job)) continue
        const detail = await local.show({ job, spanMs }, reading)
        const { now: _now, version: _version, isDeclared: _isDeclared, ...rest } = detail
        const { owed: _owed, keepsTimes: _keepsTimes, options: _options, ...others } = rest
        const { droppedByCatchUp: _droppedByCatchUp, ...view } = others
        views.push(view)
      }
      return views
    },
    async findNewest({ job: name }: { job: string }) {
      const job = state.jobs.get(name)
      if (job === undefined) return null
      const evicted = await listEvicted(scheduler, job, job.backlog?.firings.size ? 0 : 1)
      const firing = findNewestFiring(state, job, evicted)
      if (firing === undefined) return null
      const startedAt = Math.max(0, ...firing.runs.map((run) => run.attempts[0]?.startedAt ?? 0))
      return { id: firing.id, startedAt, scheduledAt: firing.scheduledAt }
    },
    /** Returns null if this partition does not have the job. */
    inspect({ job: name }: { job: string }) {
      const job = state.jobs.get(name)
      return job === undefined ? null : { openCount: openWork.count(job) }
    },
    /** Partition 0 needs no definition to remove a job that was only enqueued here. */
    async removeLeftover({ job }: { job: string }) {
      if (state.jobs.has(job)) await scheduler.catalog.remove(job)
      return null
    },
    listWorkers: ({ app, onlyBusy }: { app: string | undefined; onlyBusy: boolean }) =>
      [...roster.members.values()]
        .filter(({ profile }) => app === undefined || profile?.app === app)
        .filter(({ runs }) => !onlyBusy || runs.size > 0)
        .map(toWorkerView),
    timeline: async ({ key }: { key: string }) => local.timeline!(key),
  }
}

/** Calls {@link Service} in other partitions. */
export class ServiceClient {
  readonly peers: PartitionPeers

  constructor(peers: PartitionPeers) {
    this.peers = peers
  }

  askEach<Name extends keyof Service>(
    name: Name,
    request: Parameters<Service[Name]>[0],
    partitions?: readonly number[],
  ): Promise<PartitionAnswers<AnswerOf<Name>>> {
    return this.peers.callEach(adminService, { name, request }, partitions)
  }

  askAll<Name extends keyof Service>(
    name: Name,
    request: Parameters<Service[Name]>[0],
  ): Promise<AnswerOf<Name>[]> {
    return this.peers.callAll(adminService, { name, request })
  }

  /** Leaves out the partitions that do not have the job. */
  async invokeEach<Name extends Method>(
    method: Name,
    request: RequestOf<Name> & { job: string },
    partitions?: readonly number[],
  ): Promise<{ outcomes: LocalResult<Name>[]; missing: PartitionAnswers<never>['missing'] }> {
    const { answers, missing } = await this.askEach('invoke', { method, request }, partitions)
    return {
      outcomes: answers.flatMap(({ response }) => (response as LocalResult<Name>) ?? []),
      missing,
    }
  }

  /** Returns undefined if the partition does not have the job. */
  async invoke<Name extends Method>(
    partition: number,
    method: Name,
    request: RequestOf<Name> & { job: string },
  ): Promise<LocalResult<Name> | undefined> {
    const call = { name: 'invoke', request: { method, request } }
    return (
      (await this.peers.call<LocalResult<Name> | null>(partition, adminService, call)) ?? undefined
    )
  }
}
