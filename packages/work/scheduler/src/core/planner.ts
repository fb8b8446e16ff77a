/**
 * Decides which scheduled times fire. All its data is derived from the cursors of the jobs.
 *
 *     timed ─ time reached ─► due ─ has a worker ─► firing ─ durable ─► timed
 *                              └► crowded, until it is below its limits
 *
 * A job without a worker, or at a limit, keeps its cursor, so its backlog costs no memory. It later
 * catches up according to its policy, as if the scheduler had been down.
 */
import { MinHeap, Queue } from '@settee/kit/internal'
import { never } from '../protocol/durable.ts'
import { isWaitingForFiringEnd, catchUp, holdTime, holdUnfiredTimes } from './catch-up.ts'
import type { Decide } from './commands.ts'
import { shortageOf, type Limits } from './limits.ts'
import { dueAtOf } from './history.ts'
import { hasSchedule, type Policy } from './options.ts'
import type { Roster } from './roster.ts'
import type { Firing, Job, ShardRun, State } from './state.ts'
import type { Timetable } from './timing.ts'

/** The maximum number of scheduled firings of one job that may be queued or active. */
export const maxTimedCount = 100

/** An application's schedule enqueues one firing at a time. */
export function countRemainingFirings({ policy, backlog, hasUnfinishedFiring }: Job): number {
  if (policy.schedule !== undefined) return hasUnfinishedFiring ? 0 : 1
  return maxTimedCount - (backlog?.timedCount ?? 0)
}

/** Gives the runs of jobs with a `limit` their permits. */
export interface RunAdmission {
  /** Whether the run may start. If that changes, `Dispatcher.readmit` is called. */
  admit(run: ShardRun): boolean
  /** The run starts, or was running before a restart. */
  take(run: ShardRun): void
  /** Gives a run that is being reserved its permit, if it need not wait for one. */
  tryTake(placeholder: ShardRun): boolean
  replace(placeholder: ShardRun, run: ShardRun): void
  release(run: ShardRun): void
  onWorkersChanged(): void
}

export interface Ports {
  readonly state: State
  readonly roster: Roster
  readonly limits: Limits
  readonly decide: Decide
  readonly permits?: RunAdmission
  /** Returns undefined if the job's schedule cannot be computed. */
  readonly timetableOf: (job: Job) => Timetable | undefined
  /** Whether the owner of the job's schedule still has the right to it. Default: true. */
  readonly mayFire?: (job: Job) => boolean
  /** Whether a replay is about to move the job's cursor. Default: false. */
  readonly isRewinding?: (job: Job) => boolean
  /** Whether this node has the whole history of the firing. Default: true. */
  readonly isLoaded?: (firing: Firing) => boolean
}

/**
 * The due jobs that have the same workers. The queues are served round-robin, so that many due jobs
 * of one handler cannot delay another handler.
 */
interface DueQueue {
  readonly policy: Policy
  readonly jobs: Queue<Job>
}

const maxStaleEntries = 1000

export class Planner {
  readonly #ports: Ports
  readonly #scheduledJobs = new MinHeap<Job>()
  /** Holds firing ids instead of firings, so that a cancelled firing can be garbage collected. */
  #deferredFirings = new MinHeap<number>()
  readonly #dueQueues = new Map<string, DueQueue>()
  /** The queues for which a worker may be available, in round-robin order. */
  readonly #roundRobin = new Queue<DueQueue>()
  #jobsAtLimit: Job[] = []
  /** Due jobs whose workers or owner lack a right. They wait as if there were no worker. */
  readonly #deniedJobs = new Set<Job>()
  /** Due jobs that wait for a replay. If the replay fails, the next sweep plans them again. */
  readonly #rewindingJobs = new Set<Job>()
  #rosterVersion = 0

  constructor(ports: Ports) {
    this.#ports = ports
    for (const job of ports.state.jobs.values()) this.plan(job)
    for (const firing of ports.state.firings.values()) this.defer(firing)
  }

  /** The next time at which {@link step} has work, unless its last call used up the budget. */
  get nextAt(): number {
    return Math.min(this.#scheduledJobs.minKey, this.#deferredFirings.minKey)
  }

  plan(job: Job): void {
    const isInactive = job.isPaused || !hasSchedule(job.timing) || isWaitingForFiringEnd(job)
    const dueAt = isInactive
      ? Infinity
      : (this.#ports.timetableOf(job)?.next(job.cursor) ?? Infinity)
    if (job.plan === 'timed' && job.dueAt === dueAt) return
    job.dueAt = dueAt
    job.plan = dueAt === Infinity ? 'none' : 'timed'
    if (job.plan === 'timed') this.#scheduledJobs.push(dueAt, job)
  }

  defer(firing: Firing): void {
    if (firing.phase === 'deferred' && dueAtOf(firing) < never)
      this.#deferredFirings.push(dueAtOf(firing), firing.id)
  }

  /** Plans again those jobs that had reached a limit or waited for a replay. */
  sweep(): void {
    this.#dropStaleEntries()
    const jobsAtLimit = this.#jobsAtLimit
    this.#jobsAtLimit = []
    for (const job of jobsAtLimit) if (job.plan === 'crowded') this.plan(job)
    for (const job of this.#rewindingJobs) if (job.plan === 'due') this.plan(job)
    this.#rewindingJobs.clear()
  }

  /** Processes up to about `budget` deferred firings, and up to about `budget` scheduled times. */
  step(now: number, budget: number): void {
    const { roster, decide, mayFire, isRewinding } = this.#ports
    for (
      let remaining = budget;
      remaining > 0 && this.#deferredFirings.minKey <= now;
      remaining--
    ) {
      const firing = this.#ports.state.firings.get(this.#deferredFirings.pop()!)
      // A signal may have woken the firing in the meantime.
      if (firing !== undefined && dueAtOf(firing) <= now) decide('due', { firing: firing.id })
    }
    this.#enqueueDueJobs(now)
    for (let remaining = budget; remaining > 0 && this.#roundRobin.length > 0;) {
      const queue = this.#roundRobin.shift()!
      const { key, members } = roster.poolOf(queue.policy)
      const needsWorker = queue.policy.schedule === undefined
      if (needsWorker && members.length === 0) continue
      const job = queue.jobs.shift()!
      if (job.plan === 'due' && roster.poolOf(job.policy).key === key) {
        if ((needsWorker && roster.workersOf(job).length === 0) || mayFire?.(job) === false)
          this.#deniedJobs.add(job)
        else if (isRewinding?.(job) === true) this.#rewindingJobs.add(job)
        else remaining -= this.#fire(job, now)
      }
      if (queue.jobs.length > 0) this.#roundRobin.push(queue)
      else this.#dueQueues.delete(key)
    }
  }

  #enqueueDueJobs(now: number): void {
    const { roster } = this.#ports
    if (this.#rosterVersion !== roster.version) {
      this.#rosterVersion = roster.version
      this.#roundRobin.clear()
      for (const queue of this.#dueQueues.values()) this.#roundRobin.push(queue)
      for (const job of this.#deniedJobs) this.#enqueue(job)
      this.#deniedJobs.clear()
    }
    for (let at = this.#scheduledJobs.minKey; at <= now; at = this.#scheduledJobs.minKey) {
      const job = this.#scheduledJobs.pop()!
      if (job.plan !== 'timed' || job.dueAt !== at) continue
      job.plan = 'due'
      this.#enqueue(job)
    }
  }

  #enqueue(job: Job): void {
    const { key } = this.#ports.roster.poolOf(job.policy)
    let queue = this.#dueQueues.get(key)
    if (queue === undefined) {
      this.#dueQueues.set(key, (queue = { policy: job.policy, jobs: new Queue() }))
      this.#roundRobin.push(queue)
    }
    queue.jobs.push(job)
  }

  /** Returns how many times were fired or missed. */
  #fire(job: Job, now: number): number {
    const { state, limits, decide, timetableOf } = this.#ports
    const remainingFirings = countRemainingFirings(job)
    // Since the job became due, the clock may have gone back, or an operator may have retried a
    // firing.
    if (job.dueAt > now || isWaitingForFiringEnd(job)) this.plan(job)
    else if (job.dueAt === job.policy.heldAt) {
      job.plan = 'firing'
      decide('fire', holdTime(job, job.dueAt))
      return 1
    } else if (remainingFirings <= 0 || shortageOf(state, limits, job) !== '') {
      job.plan = 'crowded'
      this.#jobsAtLimit.push(job)
    } else {
      job.plan = 'firing'
      const timetable = timetableOf(job)!
      const fire = catchUp(job, timetable, now, remainingFirings)
      for (const one of holdUnfiredTimes(job, timetable, fire)) decide('fire', one)
      return fire.times.length + fire.missedCount
    }
    return 0
  }

  /**
   * Rebuilds the heap of deferred firings. A signal or a cancellation leaves a stale entry, which
   * would otherwise stay until it is due, possibly for years.
   */
  #dropStaleEntries(): void {
    const { firings } = this.#ports.state
    if (this.#deferredFirings.length <= 2 * firings.size + maxStaleEntries) return
    this.#deferredFirings = new MinHeap()
    for (const firing of firings.values()) this.defer(firing)
  }
}
