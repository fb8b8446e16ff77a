/** Which of the times that are due fire, and which are missed. */
import type { Content } from './commands.ts'
import type { Job } from './state.ts'
import type { Timetable } from './timing.ts'

/** A time that is further back is late, as in XXL-Job. */
export const lateMs = 5000
/** Missed times are counted up to here. */
export const maxMissedCount = 100

/** @param room for so many firings; what is due beyond them stays due. */
export function catchUp(
  job: Job,
  timetable: Timetable,
  now: number,
  room: number,
): Content<'fire'> {
  const { dueAt, policy } = job
  // prettier-ignore
  const fire = {
    job: job.name, version: job.version, times: [] as number[], mustQueue: false, missedCount: 0, missedFrom: 0, missedTo: 0,
  }
  // It has one time only, and no further one before that has run.
  if (job.timing.fixedDelayMs > 0) return { ...fire, times: [dueAt] }
  // Cron has whole seconds, so no further time can be due.
  if (job.timing.cron !== '' && now < dueAt + 1000) return { ...fire, times: [dueAt] }
  const isLate = dueAt < now - lateMs
  const oldest = isLate ? oldestToFire(job, timetable, now) : dueAt
  let at = dueAt
  if (oldest > dueAt) {
    for (; at < oldest && fire.missedCount < maxMissedCount; at = timetable.next(at))
      fire.missedCount++
    fire.missedFrom = dueAt
    fire.missedTo = lastUpTo(timetable, dueAt, oldest - 1)
    at = timetable.next(fire.missedTo)
  }
  for (; at <= now && fire.times.length < room; at = timetable.next(at)) fire.times.push(at)
  // Or each would be skipped for the one before it.
  fire.mustQueue = policy.catchUp === 'all' && (isLate || fire.times.length > 1)
  return fire
}

function oldestToFire({ policy, dueAt }: Job, timetable: Timetable, now: number): number {
  if (policy.catchUp === 'none') return now - lateMs
  const oldest = policy.catchUp === 'all' ? dueAt : lastUpTo(timetable, dueAt, now)
  if (policy.catchUpWindowMs === 0) return oldest
  return Math.max(oldest, now - Math.max(policy.catchUpWindowMs, lateMs))
}

/** By bisection, for a clock may jump over a billion times. `first` is one of them. */
function lastUpTo(timetable: Timetable, first: number, end: number): number {
  let [low, high] = [first, end]
  while (timetable.next(low) <= high) {
    const middle = Math.floor((low + high) / 2)
    const next = timetable.next(middle)
    if (next <= high) low = next
    else high = middle
  }
  return low
}
