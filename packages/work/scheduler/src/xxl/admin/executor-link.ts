/** Connects an executor's adapter to its scheduler, or to all partitions as soon as there are any. */
import type { Access, Caller } from '@settee/kit/internal'
import type { Assignments, HeldRuns, Profile, Report } from '../../protocol/worker-api.ts'
import type { WorkerApi } from '../../protocol/worker-api.ts'
import { rightsOf } from '../../server/job-access.ts'
import type { WorkerSession } from '../../server/partitioning.ts'
import type { Scheduler } from '../../server/scheduler.ts'

export interface LinkOptions {
  readonly scheduler: Scheduler
  readonly access: Access
  readonly worker: string
  readonly silenceMs: number
  /** An executor may register again with another token. */
  readonly readCaller: () => Caller | undefined
}

export class ExecutorLink implements WorkerApi {
  readonly #options: LinkOptions
  readonly #local: WorkerApi
  #session: WorkerSession | undefined
  #sessionCaller = ''

  constructor(options: LinkOptions) {
    const { scheduler, access, worker, silenceMs, readCaller } = (this.#options = options)
    this.#local = scheduler.workerApiOf(worker, silenceMs, (action, job) =>
      rightsOf(access, readCaller())(action, job),
    )
  }

  join(profile: Profile): Promise<readonly string[]> {
    return this.#findApi().join(profile)
  }

  poll(held: HeldRuns): Promise<Assignments> {
    return this.#findApi().poll(held)
  }

  report(report: Report): Promise<readonly number[]> {
    return this.#findApi().report(report)
  }

  /** Whether the attempt belongs to a partition other than this scheduler's. */
  isRemote(token: number): boolean {
    return (this.#findSession()?.partitionOf(token) ?? 0) > 0
  }

  /** Whether the attempt still counts as running. It does while its partition cannot be reached. */
  async holds(token: number): Promise<boolean> {
    const { scheduler, worker } = this.#options
    if (this.isRemote(token)) return this.#session!.holds(token).catch(() => true)
    return scheduler.roster.members.get(worker)?.runs.has(token) ?? false
  }

  /** A new session makes the executor join again, which gives each partition its new rights. */
  reviewCaller(): void {
    this.#findSession()
  }

  /** Leaves the executor's runs as they are, for the next leader. */
  close(): void {
    this.#session?.detach()
  }

  leave(): void {
    const { scheduler, worker } = this.#options
    this.#session?.leave()
    scheduler.leave(worker)
  }

  #findApi(): WorkerApi {
    return this.#findSession()?.api ?? this.#local
  }

  #findSession(): WorkerSession | undefined {
    const { scheduler, worker, silenceMs, readCaller } = this.#options
    if (scheduler.state.partition === undefined) return undefined
    const caller = readCaller()
    const identity = JSON.stringify(caller ?? null)
    if (this.#session !== undefined && identity === this.#sessionCaller) return this.#session
    this.#session?.detach()
    this.#sessionCaller = identity
    return (this.#session = scheduler.partitioning.connect({ worker, caller, silenceMs }))
  }
}
