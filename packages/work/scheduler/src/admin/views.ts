/**
 * Builds the API views of jobs and firings. All views of one instance use the same current time.
 */
import { oneLine } from '@settee/kit/internal'
import type { FiringView, JobView, Mark, ShardView, Why } from '../api.ts'
import { lateMs, maxMissedCount } from '../core/catch-up.ts'
import { stripLog } from '../core/failure-log.ts'
import { endedFiringsOf, mayHaveDroppedEnded } from '../core/ended-lists.ts'
import { hasSchedule, scheduleOptionNames } from '../core/options.ts'
import { isDroppedTime, isHeldTime } from '../core/ended-lists.ts'
import { countDead } from '../core/firings.ts'
import { retryPolicyOf } from '../core/retry-policy.ts'
import { isOpen, keyOf, type Firing, type Job, type ShardRun, type State } from '../core/state.ts'
import type { Timing } from '../core/timing.ts'
import { displayTimeOf } from '../server/missed-times.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { timetableOf } from '../time/timetable.ts'
import { countEvicted, listEvictedIds } from './evicted-firings.ts'
import type { Row } from './job-scan.ts'
import { writeOption } from './option-texts.ts'
import {
  hasFailed,
  delayCauseOf,
  statusOf,
  scheduleStatusOf,
  statusOfRun,
  medianDurationMs,
  buildReason,
} from './status.ts'
import { hasProblem, isWorse, statuses, type Status } from '../statuses.ts'
import type { JobMonitor } from './monitor.ts'

export const slotCount = 60
export const maxOpenMarks = 20
/** How many of a job's oldest open firings are searched for the firing that blocks the queue. */
const maxSearchedFirings = 200

export class Views {
  readonly now: number
  readonly #scheduler: Scheduler
  readonly #state: State
  readonly #monitor: JobMonitor

  constructor(scheduler: Scheduler, monitor: JobMonitor) {
    this.now = scheduler.now
    this.#scheduler = scheduler
    this.#state = scheduler.state
    this.#monitor = monitor
  }

  job(row: Row, spanMs: number): JobView {
    const { job } = row
    const { timing, dueAt } = job
    const ended = endedFiringsOf(this.#state, job)
    const whenKind = scheduleOptionNames.find((name) => timing[name])
    const after = Math.max(job.cursor, this.now)
    const isUpcoming = dueAt > this.now && dueAt < Infinity
    return {
      job: job.name,
      app: job.policy.app,
      whenKind: whenKind ?? 'call',
      when: whenKind ? writeOption(whenKind, timing[whenKind]) : '',
      timeZone: timing.timeZone,
      ...this.#summarizeStatus(row),
      isPaused: job.isPaused,
      isEdited: job.edits !== '',
      nextAt: dueAt === Infinity ? null : dueAt,
      workerCount: this.#scheduler.roster.workersOf(findEnqueuedJob(this.#state, job) ?? job)
        .length,
      openCount: this.#scheduler.openWork.count(job),
      deadCount: countDead(this.#state, job),
      last: ended.length === 0 ? null : this.#buildMark(ended.at(-1)!),
      ...this.#timelineOf(row, ended, spanMs),
      keptSince: this.keptSince(job, ended),
      times:
        job.plan === 'none' ? [] : timesOf(this.#state, timing, isUpcoming ? job.cursor : after),
    }
  }

  keptSince(job: Job, ended: readonly Firing[]): number | null {
    return mayHaveDroppedEnded(this.#state, job) ? (ended[0]?.scheduledAt ?? this.now) : null
  }

  status(firing: Firing): Status {
    return statusOf(this.#state, firing, this.now)
  }

  firing(firing: Firing): FiringView {
    const { job, cause, count, phase, scheduledAt } = firing
    const mark = this.#buildMark(firing)
    const waitedUntil = mark.startedAt ?? (isOpen(firing) ? this.now : scheduledAt)
    return {
      ...mark,
      job: job.name,
      key: oneLine(keyOf(firing)),
      cause,
      isOpen: isOpen(firing),
      why: this.#explainFiring(firing, mark.status),
      delayMs: cause === 'step' ? 0 : Math.max(waitedUntil - scheduledAt, 0),
      durationMs: Math.max((mark.endedAt ?? this.now) - (mark.startedAt ?? Infinity), 0),
      count: Math.max(count, 1),
      isCapped: phase === 'missed' && count >= maxMissedCount,
    }
  }

  shard(run: ShardRun): ShardView {
    const { attemptLogs, steadyMs } = this.#scheduler
    const status = statusOfRun(this.#state, run, this.now)
    const { done = 0, total = 0 } = attemptLogs.pageOf(run.attempts.at(-1)?.token ?? 0) ?? {}
    return {
      shard: run.shard,
      status,
      why: this.#explainRun(run, status),
      retryAt: run.phase === 'waiting' ? this.now + run.dueMs - steadyMs : null,
      done,
      total,
      attempts: run.attempts.map((one) => ({
        ...one,
        worker: oneLine(one.worker),
        endedAt: one.endedAt || null,
        reason: oneLine(stripLog(one.reason)),
        traceId: oneLine(one.traceId || (attemptLogs.pageOf(one.token)?.traceId ?? '')),
      })),
    }
  }

  #buildMark(firing: Firing): Mark {
    const { id, runs, endedAt, phase } = firing
    const earliestStartAt = Math.min(
      ...runs.map(({ attempts }) => attempts[0]?.startedAt ?? Infinity),
    )
    const startedAt = earliestStartAt === Infinity ? null : earliestStartAt
    return {
      id,
      status: this.status(firing),
      scheduledAt: displayTimeOf(firing),
      startedAt,
      endedAt: phase === 'queued' ? null : endedAt || null,
    }
  }

  #summarizeStatus({ job, firing }: Row): Pick<JobView, 'status' | 'why' | 'since' | 'firing'> {
    const status = scheduleStatusOf(this.#scheduler, job, this.now)
    // The firing that the scan found may have ended since.
    const openFiring =
      firing && job.backlog?.firings.has(firing)
        ? firing
        : job.backlog?.firings.values().next().value
    const view = openFiring && this.firing(openFiring)
    if (view !== undefined && !isWorse(status, view.status)) {
      const since =
        view.status === 'deferred' ? null : (view.endedAt ?? view.startedAt ?? view.scheduledAt)
      return { status: view.status, why: view.why, since, firing: view.id }
    }
    const counts = countEvicted(this.#state, job, this.now)
    const evicted = statuses.find((one) => counts.has(one))
    if (evicted !== undefined && !isWorse(status, evicted)) {
      const [id] = listEvictedIds(this.#scheduler, job, 1, evicted)
      return { status: evicted, why: null, since: null, firing: id ?? null }
    }
    return {
      status,
      why: this.#explainSchedule(job, status),
      since: status === 'late' ? job.dueAt : null,
      firing: null,
    }
  }

  #timelineOf(
    { job, firing }: Row,
    ended: readonly Firing[],
    spanMs: number,
  ): Pick<JobView, 'marks' | 'incident'> {
    if (spanMs === 0) return { marks: [], incident: null }
    const from = this.now - spanMs
    const slots = new Map<number, Firing>()
    const worseOf = (current: Firing | undefined, one: Firing) =>
      current && isWorse(this.status(current), this.status(one)) ? current : one
    const addToSlot = (one: Firing): void => {
      const slot = Math.floor((one.endedAt * slotCount) / spanMs)
      slots.set(slot, worseOf(slots.get(slot), one))
    }
    for (const one of ended) if (one.endedAt >= from) addToSlot(one)
    const worstFiring = slots.values().reduce<Firing | undefined>(worseOf, ended.at(-1))
    const openFirings = job.backlog?.firings.values().take(maxOpenMarks) ?? []
    const shownFirings = new Set([...slots.values(), ...openFirings, ...(firing ? [firing] : [])])
    return {
      marks: [...shownFirings].map((one) => this.#buildMark(one)),
      incident:
        worstFiring && hasProblem(this.status(worstFiring)) ? this.firing(worstFiring) : null,
    }
  }

  #explainSchedule(job: Job, status: Status): Why | null {
    if (status === 'late' || job.version === 0)
      return buildReason(delayCauseOf(this.#scheduler, job), job)
    if (status !== 'blocked') return null
    const problem = this.#scheduler.catalog.unplanned.get(job)
    return problem === undefined
      ? buildReason('ahead', job)
      : buildReason('unplanned', job, { problem })
  }

  #explainFiring(firing: Firing, status: Status): Why | null {
    const { job, phase, runs, stop, scheduledAt, endedAt } = firing
    if (phase === 'skipped') return buildReason('overlap', job, {}, true)
    if (isDroppedTime(firing)) return buildReason('dropped', job)
    if (isHeldTime(firing)) return buildReason('rescheduled', job)
    if (phase === 'missed')
      return buildReason(this.#monitor.causeOf(job, scheduledAt, endedAt + lateMs), job, {}, true)
    if (phase === 'queued') return this.#explainQueued(firing)
    if (stop !== '' && phase !== 'succeeded') return buildReason(stop, job)
    const run = runs.find(
      (one) => one.phase === 'dead' || statusOfRun(this.#state, one, this.now) === status,
    )
    return run === undefined ? null : this.#explainRun(run, status)
  }

  /**
   * Explains why a firing is queued, including the error of the firing that blocks it. The job list
   * would otherwise hide that error, because it shows the worst status and `late` is worse than
   * `retrying`.
   */
  #explainQueued(firing: Firing): Why {
    const { job } = firing
    const kind = delayCauseOf(this.#scheduler, job, firing)
    if (kind !== 'overlap') return buildReason(kind, job)
    const blockingFiring = job
      .backlog!.firings.values()
      .take(maxSearchedFirings)
      .find(({ phase }) => phase === 'active')
    const failure = blockingFiring?.runs
      .find(({ phase, attempts }) => phase !== 'done' && attempts.some(hasFailed))
      ?.attempts.findLast(hasFailed)
    return failure
      ? buildReason('overlapFailing', job, {
          firing: blockingFiring!.id,
          reason: stripLog(failure.reason),
        })
      : buildReason(kind, job)
  }

  #explainRun({ firing, phase, attempt, attempts, stop }: ShardRun, status: Status): Why | null {
    const { job } = firing
    const { maxAttempts: limit, timeoutMs } = retryPolicyOf(firing)
    const reason = attempts.findLast(hasFailed)?.reason
    if (stop !== '') return buildReason(stop, job)
    if (phase === 'ready') return buildReason(delayCauseOf(this.#scheduler, job, firing), job)
    if (status === 'long' || status === 'wasLong') {
      const { startedAt, endedAt } = attempts.at(-1)!
      return 2 * ((endedAt || this.now) - startedAt) > timeoutMs
        ? buildReason('nearTimeout', job, { seconds: timeoutMs / 1000 })
        : buildReason('unusual', job, {
            seconds: Number((medianDurationMs(this.#state, job) / 1000).toPrecision(2)),
          })
    }
    if (status === 'wasLate')
      return buildReason(
        this.#monitor.causeOf(job, firing.scheduledAt, attempts.at(-1)!.startedAt),
        job,
        {},
        true,
      )
    if (reason === undefined || status === 'cancelled') return null
    return buildReason(phase === 'dead' || phase === 'waiting' ? 'failed' : 'recovered', job, {
      attempt,
      limit,
      reason: stripLog(reason),
    })
  }
}

/** Returns the job that an application's schedule enqueues. */
function findEnqueuedJob({ jobs }: State, { policy }: Job): Job | undefined {
  return policy.schedule && jobs.get(policy.next[0]!)
}

/**
 * Returns the next scheduled times. The list is empty if the job's calendar is missing, and has
 * only one time for a fixed-delay job.
 */
export function timesOf({ calendars }: State, timing: Timing, after: number, count = 10): number[] {
  if (!hasSchedule(timing) || (timing.calendar !== '' && !calendars.has(timing.calendar))) return []
  const timetable = timetableOf(timing, calendars.get(timing.calendar))
  const times: number[] = []
  while (times.length < (timing.fixedDelayMs > 0 ? 1 : count)) {
    const at = timetable.next(times.at(-1) ?? after)
    if (at === Infinity) break
    times.push(at)
  }
  return times
}
