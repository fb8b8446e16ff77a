/** The statuses of jobs and firings and their reasons, shared by API, command line and console. */

/** The label of each status, worst first. `blocked`, `paused` and `idle` apply only to jobs. */
export const statusLabels = {
  dead: 'Dead',
  blocked: 'Blocked',
  late: 'Late',
  retrying: 'Retrying',
  long: 'Running long',
  missed: 'Missed',
  recovered: 'Done after retry',
  wasLong: 'Ran long',
  wasLate: 'Ran late',
  skipped: 'Skipped',
  stopping: 'Stopping',
  running: 'Running',
  paused: 'Paused',
  waiting: 'Waiting',
  replaced: 'Replaced',
  cancelled: 'Cancelled',
  succeeded: 'Done',
  deferred: 'Deferred',
  idle: 'Idle',
} as const
export type Status = keyof typeof statusLabels
export const statuses = Object.keys(statusLabels) as readonly Status[]

export function isWorse(one: Status, other: Status): boolean {
  return one !== other && statuses.indexOf(one) < statuses.indexOf(other)
}

/** Whether the status indicates a current or past problem. */
export function hasProblem(status: Status): boolean {
  return isWorse(status, 'stopping')
}

/** Formats a range of times in UTC, in the form that `settee job replay` accepts. */
export function formatTimes(
  times: Record<'from' | 'to' | 'count', number> & { isCapped: boolean },
): string {
  const { from, to, count, isCapped } = times
  const [first, last] = [from, to].map((at) => new Date(at).toISOString())
  return count === 1
    ? `the time ${first}`
    : `${isCapped ? 'over ' : ''}${count} times from ${first} to ${last}`
}

export const reasonTemplates = {
  undeclared: 'the job was enqueued, but no application declares it',
  noWorker: 'no worker of application "{app}" is connected',
  noHandler: 'no worker of application "{app}" has the handler "{handler}"',
  noMatch: 'no worker of application "{app}" has {wanted}',
  denied: 'the access rules allow no connected worker of application "{app}" to run it',
  stopped: 'the application that has stored its schedule has lost the right to it',
  busyWorkers: 'all workers of application "{app}" are busy',
  newerCode: 'no connected worker of application "{app}" understands its payload',
  concurrency: 'the job is at its concurrency limit of {limit}',
  isolation: 'a worker died, and its runs are retried one at a time',
  group: 'group "{group}" is at its concurrency limit of {limit}',
  limit: 'it is waiting for a permit of limit "{name}"',
  turn: 'the job has a limit and firings in several partitions, and another partition has the turn',
  overlap: 'an earlier firing has not ended',
  overlapFailing: 'it is queued behind firing {firing}, which had a failed attempt: {reason}',
  held: 'the control plane is on hold; see settee installation show',
  overlapPaused:
    'it is queued behind an earlier firing of the paused job; resume the job, or cancel that firing',
  paused: 'the job is paused',
  crowded: 'too many firings are open',
  journal: 'the journal is not accepting writes',
  behind: 'the scheduler is catching up',
  away: 'the scheduler was not running',
  rescheduled: 'the schedule was changed',
  forgotten: 'the cause is no longer known',
  unplanned: 'the schedule cannot be computed: {problem}',
  ahead: 'the clock was set back, and all times up to {until} count as fired',
  failed: 'attempt {attempt} of {limit} failed: {reason}',
  recovered: 'an earlier attempt failed: {reason}',
  unusual: 'it usually takes {seconds} s',
  nearTimeout: 'more than half of the timeout of {seconds} s has passed',
  timeout: 'the attempt timed out',
  cancelled: 'an operator or an application cancelled it',
  dropped: 'an operator dropped it when resuming the job',
  replaced: 'a later firing replaced it',
} as const
export type WhyKind = keyof typeof reasonTemplates
