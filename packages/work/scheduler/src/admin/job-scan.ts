/**
 * Scans jobs and their open firings in slices, so that scheduling continues in between. The scan
 * sorts nothing, and keeps a limited number of items of each status.
 */
import type { Firing, Job } from '../core/state.ts'
import { managerOf } from '../protocol/job-name.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { countEvicted } from './evicted-firings.ts'
import { statusOf, scheduleStatusOf } from './status.ts'
import { isWorse, statuses, type Status } from '../statuses.ts'

/** A job and its open firing with the worst status. */
export interface Row {
  readonly job: Job
  readonly firing: Firing | undefined
}

/** How many jobs and runs are scanned without yielding. */
export const sliceLength = 2000
/** The number of items of each status that a scan keeps by default. */
export const usualDepth = 500
const maxUpcoming = 8

class StatusBuckets<Item> {
  readonly #buckets = new Map(statuses.map((one) => [one, { count: 0, items: [] as Item[] }]))
  readonly #depth: number

  constructor(depth: number) {
    this.#depth = depth
  }

  /**
   * Counts one item. Returns the list to which the caller should add the item, or undefined if that
   * list is full.
   */
  count(status: Status): Item[] | undefined {
    const bucket = this.#buckets.get(status)!
    return ++bucket.count <= this.#depth ? bucket.items : undefined
  }

  /** Counts items that are not kept. */
  addCount(status: Status, count: number): void {
    this.#buckets.get(status)!.count += count
  }

  /** Returns the count and the kept items, worst status first. */
  of(statusFilter?: Status): { readonly count: number; readonly items: Item[] } {
    const buckets =
      statusFilter === undefined ? [...this.#buckets.values()] : [this.#buckets.get(statusFilter)!]
    return {
      count: buckets.reduce((sum, { count }) => sum + count, 0),
      items: buckets.flatMap(({ items }) => items),
    }
  }
}

export class JobScan {
  readonly jobs: StatusBuckets<Row>
  readonly firings: StatusBuckets<Firing>
  readonly upcoming: { readonly job: string; readonly at: number }[] = []
  readonly at: number
  /** The id of the newest firing when the scan began. */
  readonly lastFiringId: number
  readonly #scheduler: Scheduler

  constructor(scheduler: Scheduler, depth = usualDepth) {
    this.jobs = new StatusBuckets(depth)
    this.firings = new StatusBuckets(depth)
    this.lastFiringId = scheduler.state.lastFiringId
    this.#scheduler = scheduler
    this.at = scheduler.now
  }

  /**
   * Scans the jobs, and yields after each slice. `visit` is called for each job, and returns
   * whether that job should be counted.
   */
  *run(
    jobs: Iterable<Job>,
    visit: (job: Job, worstFiring: Firing | undefined, now: number) => boolean,
  ): Generator<void> {
    const scheduler = this.#scheduler
    const { state } = scheduler
    let [now, remainingInSlice] = [this.at, sliceLength]
    const startSlice = () => ([now, remainingInSlice] = [scheduler.now, sliceLength])
    for (const job of jobs) {
      // Include the job of a saga or workflow only if it was requested by name.
      if (managerOf(job.name) && !Array.isArray(jobs)) continue
      let status: Status = 'idle'
      let worstEvicted: Status = 'idle'
      let worstFiring: Firing | undefined
      if (job.backlog !== undefined) {
        const { lastFiringId } = state
        for (const [evictedStatus, count] of countEvicted(state, job, now)) {
          this.firings.addCount(evictedStatus, count)
          if (isWorse(evictedStatus, worstEvicted)) worstEvicted = evictedStatus
        }
        for (const firing of job.backlog.firings) {
          // Ignore firings that were created after the scan of this job began. They may be enqueued
          // faster than they are scanned, so the loop might never end.
          if (firing.id > lastFiringId) break
          const firingStatus = statusOf(state, firing, now)
          this.firings.count(firingStatus)?.push(firing)
          if (isWorse(firingStatus, status)) [status, worstFiring] = [firingStatus, firing]
          if ((remainingInSlice -= firing.runs.length || 1) > 0) continue
          yield
          startSlice()
        }
      }
      if (isWorse(worstEvicted, status)) status = worstEvicted
      if (visit(job, worstFiring, now)) this.#countJob(job, worstFiring, status, now)
      if (--remainingInSlice > 0) continue
      yield
      startSlice()
    }
  }

  #countJob(job: Job, firing: Firing | undefined, status: Status, now: number): void {
    const scheduleStatus = scheduleStatusOf(this.#scheduler, job, now)
    this.jobs
      .count(isWorse(scheduleStatus, status) ? scheduleStatus : status)
      ?.push({ job, firing })
    const { upcoming } = this
    if (job.dueAt > now && job.dueAt < (upcoming[maxUpcoming - 1]?.at ?? Infinity))
      this.#addUpcoming(job)
  }

  #addUpcoming({ name: job, dueAt: at }: Job): void {
    this.upcoming.splice(this.upcoming.findLastIndex((one) => one.at <= at) + 1, 0, { job, at })
    this.upcoming.splice(maxUpcoming)
  }
}
