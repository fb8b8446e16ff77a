/** Decides which due times of a job fire and which are missed. */
import type { Content } from './commands.ts'
import { maxHeldTimes } from './ended-lists.ts'
import type { Job } from './state.ts'
import type { Timetable } from './timing.ts'

/** A time is late if it is older than this, as in XXL-Job. */
export const lateMs = 5000
/** Missed times are counted only up to this number. */
export const maxMissedCount = 100

const hourMs = 3_600_000

/** A range of consecutive scheduled times, including `from` and `to`. */
export interface TimeRange {
  readonly from: number
  readonly to: number
  readonly count: number
  /** There are more than `count`. */
  readonly isCapped: boolean
}

export type ResumeResult = Readonly<Record<'dropped' | 'caughtUp', TimeRange | null>>

/** @param maxFirings the maximum number of firings to create. Any further due times remain due. */
export function catchUp(
  job: Job,
  timetable: Timetable,
  now: number,
  maxFirings: number,
): Content<'fire'> {
  const { dueAt, policy } = job
  // prettier-ignore
  const fire = {
    job: job.name, version: job.version, times: [] as number[], mustQueue: false, missedCount: 0, missedFrom: 0, missedTo: 0,
  }
  // A fixed-delay job has only one due time, because the next time is known only after this firing
  // has ended.
  if (job.timing.fixedDelayMs > 0) return { ...fire, times: [dueAt] }
  // Cron times are whole seconds, so no second time can be due less than a second after `dueAt`.
  if (job.timing.cron !== '' && now < dueAt + 1000) return { ...fire, times: [dueAt] }
  const isLate = dueAt < now - lateMs
  const oldestAt = isLate ? oldestTimeToFire(job, timetable, now) : dueAt
  let at = dueAt
  if (oldestAt > dueAt) {
    const { count, to } = timeRangeOf(timetable, dueAt, oldestAt - 1)
    fire.missedCount = count
    fire.missedFrom = dueAt
    fire.missedTo = to
    at = timetable.next(fire.missedTo)
  }
  for (; at <= now && fire.times.length < maxFirings; at = timetable.next(at)) fire.times.push(at)
  // Without queueing, each firing would be skipped because the previous one is still running.
  fire.mustQueue = policy.catchUp === 'all' && (isLate || fire.times.length > 1)
  return fire
}

/** Whether a schedule has at most about one time an hour. `at` must be one of its times. */
export function isInfrequent(timetable: Timetable, at: number): boolean {
  let end = timetable.next(at)
  if (end - at < 60_000) return false
  for (let count = 1; count < 24 && end < Infinity; count++) end = timetable.next(end)
  // A day can have 23 hours.
  return end - at >= 23 * hourMs
}

/** Whether an operator decides on the times of the job that do not fire; see server/missed-times.ts. */
export function asksOperator({ policy, timing }: Job, timetable: Timetable, at: number): boolean {
  const mayAsk = policy.catchUp === 'ask' && policy.catchUpWindowMs + timing.fixedDelayMs === 0
  return mayAsk && isInfrequent(timetable, at)
}

/** Returns the command that records a time as missed, and leaves it to an operator. */
export function holdTime({ name, version }: Job, at: number): Content<'fire'> {
  // prettier-ignore
  return { job: name, version, times: [], mustQueue: false, missedCount: 0, missedFrom: at, missedTo: at }
}

/**
 * Returns the command that records the times that an operator drops. Its mark is the time 0, which
 * never fires, so release 0.4.0 reads it as missed times. @format
 */
export function dropTimes(job: Job, { from, to, count }: TimeRange): Content<'fire'> {
  return { ...holdTime(job, from), times: [0], missedCount: count, missedTo: to }
}

/** Returns the commands to write in place of `fire`, so that it drops no time unseen. */
export function holdUnfiredTimes(
  job: Job,
  timetable: Timetable,
  fire: Content<'fire'>,
): Content<'fire'>[] {
  const { times, missedCount, missedFrom, missedTo } = fire
  const isRunning = (job.backlog?.activeCount ?? 0) > 0
  const skips = times.length > 0 && job.policy.overlap === 'skip' && isRunning
  if (missedCount === 0 && !skips) return [fire]
  if (!asksOperator(job, timetable, missedFrom || times[0]!)) return [fire]
  const fires: Content<'fire'>[] = []
  let at = missedCount > 0 ? missedFrom : Infinity
  for (; at <= missedTo && fires.length < maxHeldTimes; at = timetable.next(at))
    fires.push(holdTime(job, at))
  if (at <= missedTo)
    fires.push({
      ...holdTime(job, at),
      missedCount: timeRangeOf(timetable, at, missedTo).count,
      missedTo,
    })
  if (skips) return fires.concat(times.map((one) => holdTime(job, one)))
  return times.length === 0 ? fires : [...fires, { ...holdTime(job, 0), times }]
}

/** Returns the past times that have not fired and were not skipped or missed. */
export function findDueTimes(job: Job, timetable: Timetable, now: number): TimeRange | null {
  const from = timetable.next(job.cursor)
  if (from > now || isWaitingForFiringEnd(job)) return null
  return timeRangeOf(timetable, from, job.timing.fixedDelayMs > 0 ? from : now)
}

/** Whether the job's next time depends on a firing that has not ended. */
export function isWaitingForFiringEnd({ timing, backlog, hasUnfinishedFiring }: Job): boolean {
  return hasUnfinishedFiring || (timing.fixedDelayMs > 0 && (backlog?.timedCount ?? 0) > 0)
}

/**
 * Whether the job catches up after a pause by default, because no later firing would do the work.
 */
export function keepsTimes({ policy, timing }: Job): boolean {
  return policy.catchUp === 'all' || timing.at > 0
}

/**
 * Splits the due times of a paused job into the times that are dropped and the times that are
 * caught up when the job is resumed.
 */
export function splitDueTimes(
  job: Job,
  timetable: Timetable,
  now: number,
  catchesUp: boolean,
): ResumeResult {
  const dueTimes = findDueTimes(job, timetable, now)
  if (dueTimes === null || !catchesUp) return { dropped: dueTimes, caughtUp: null }
  if (asksOperator(job, timetable, dueTimes.from)) return { dropped: null, caughtUp: dueTimes }
  const { missedTo } = catchUp({ ...job, dueAt: dueTimes.from }, timetable, now, 0)
  return {
    dropped: findDueTimes(job, timetable, missedTo),
    caughtUp: findDueTimes({ ...job, cursor: missedTo || job.cursor }, timetable, now),
  }
}

export function timeRangeOf(timetable: Timetable, from: number, end: number): TimeRange {
  let [at, count] = [from, 0]
  for (; at <= end && count < maxMissedCount; at = timetable.next(at)) count++
  return { from, to: lastTimeUpTo(timetable, from, end), count, isCapped: at <= end }
}

function oldestTimeToFire({ policy, dueAt }: Job, timetable: Timetable, now: number): number {
  if (policy.catchUp === 'none') return now - lateMs
  const oldestAt = policy.catchUp === 'all' ? dueAt : lastTimeUpTo(timetable, dueAt, now)
  if (policy.catchUpWindowMs === 0) return oldestAt
  return Math.max(oldestAt, now - Math.max(policy.catchUpWindowMs, lateMs))
}

/**
 * Returns the last scheduled time up to `end`. Uses binary search, because a clock jump may skip a
 * billion scheduled times. `first` must be a scheduled time.
 */
export function lastTimeUpTo(timetable: Timetable, first: number, end: number): number {
  let [low, high] = [first, end]
  while (timetable.next(low) <= high) {
    const middle = Math.floor((low + high) / 2)
    const next = timetable.next(middle)
    if (next <= high) low = next
    else high = middle
  }
  return low
}
