/** Finds, counts and lists the firings of an ordinary job for applications, wherever they are kept. */
import { idOfCall } from '../core/call-ids.ts'
import { endedFiringsOf } from '../core/ended-lists.ts'
import { jobStatusOf } from '../core/job-status.ts'
import type { Firing, Job, State } from '../core/state.ts'
import type { JobStatus } from '../protocol/job-client.ts'
import type { Eviction } from './eviction/eviction.ts'

interface Dependencies {
  readonly state: State
  readonly eviction: Pick<Eviction, 'peekById' | 'recallById'>
}

export class JobFirings {
  readonly #scheduler: Dependencies

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /**
   * Returns the open or ended firing with this enqueue id, or a copy of it, and writes nothing. It has
   * its attempts, and the results of its runs. Throws SETTEE_JOB_BUSY if the table cannot be read.
   */
  async find(job: Job, id: string): Promise<Firing | undefined> {
    const number = idOfCall(this.#scheduler.state, job.name, id)
    return number === undefined ? undefined : this.findByNumber(job, number)
  }

  /** Like {@link find}. */
  findByNumber(job: Job, number: number): Promise<Firing | undefined> {
    return this.#scheduler.eviction.peekById(job, number)
  }

  /**
   * Brings an open firing into memory, and keeps it there for some seconds, so that a command can
   * change it. Returns undefined if there is nothing to wait for.
   */
  recall(job: Job, number: number): Promise<void> | undefined {
    return this.#scheduler.eviction.recallById(job, number)
  }

  /** Of the ended firings, only those count that are still kept. */
  count(job: Job): Record<JobStatus, number> {
    const counts = { deferred: 0, waiting: 0, running: 0, dead: 0, succeeded: 0, cancelled: 0 }
    for (const status of this.#listResident(job).map(jobStatusOf)) if (status) counts[status]++
    counts.deferred += job.backlog?.evictedCount ?? 0
    return counts
  }

  /** Returns the first firings with this status whose number is above `after`, by rising number. */
  async list(job: Job, status: JobStatus, after: number, limit: number): Promise<Firing[]> {
    return this.#listResident(job)
      .filter((one) => one.id > after && jobStatusOf(one) === status)
      .sort((one, other) => one.id - other.id)
      .slice(0, limit)
  }

  #listResident(job: Job): Firing[] {
    return [...(job.backlog?.firings ?? []), ...endedFiringsOf(this.#scheduler.state, job)]
  }
}
