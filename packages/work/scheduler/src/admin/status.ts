/**
 * Computes the status of jobs and firings, and the reason for a delay. These functions are called
 * often for every job and firing, so they must be fast.
 */
import { oneLine } from '@settee/kit/internal'
import { isDroppedTime } from '../core/ended-lists.ts'
import type { Why } from '../api.ts'
import { lateMs } from '../core/catch-up.ts'
import { waitsForTurn } from '../core/partitions/ownership.ts'
import {
  hasSucceeded,
  type Attempt,
  type Firing,
  type Job,
  type ShardRun,
  type State,
} from '../core/state.ts'
import { managerOf } from '../protocol/job-name.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { isWorse, reasonTemplates, type Status, type WhyKind } from '../statuses.ts'

/**
 * How long a job may have no worker, or the clock may be behind the job's cursor, before that
 * becomes an incident. This is longer than a typical restart takes.
 */
export const incidentDelayMs = 60_000
/**
 * A run counts as long if it takes more than this multiple of the median duration of recent
 * successful firings. The median is used only if there are enough samples.
 */
const longFactor = 3
const [minSamples, maxSamples] = [3, 20]
// prettier-ignore
const pastTense: Readonly<Record<string, string>> = {
  is: 'was', are: 'were', has: 'had', have: 'had', takes: 'took', declares: 'declared',
}
const medianCache = new WeakMap<Firing, number>()

export function statusOf(state: State, firing: Firing, now: number): Status {
  const { phase } = firing
  if (phase === 'queued') return waitingStatusOf(firing, now)
  if (isDroppedTime(firing)) return 'cancelled'
  if (phase !== 'active' && phase !== 'succeeded') return phase
  let worstStatus: Status = 'succeeded'
  for (const run of firing.runs) {
    if (phase === 'active' && run.phase === 'done') continue
    const status = statusOfRun(state, run, now)
    if (isWorse(status, worstStatus)) worstStatus = status
  }
  // A firing is dead only after its other shards have ended.
  return worstStatus === 'dead' ? 'retrying' : worstStatus
}

export function statusOfRun(state: State, run: ShardRun, now: number): Status {
  const { phase, firing, attempts } = run
  const lastAttempt = attempts.at(-1)
  if (phase === 'dead') return phase
  if (phase === 'leased') {
    if (run.stop !== '') return 'stopping'
    return isLong(state, firing.job, now - lastAttempt!.startedAt) ? 'long' : 'running'
  }
  if (phase !== 'done') return attempts.some(hasFailed) ? 'retrying' : waitingStatusOf(firing, now)
  if (!hasSucceeded(run)) return 'cancelled'
  if (attempts.some(hasFailed)) return 'recovered'
  if (isLong(state, firing.job, lastAttempt!.endedAt - lastAttempt!.startedAt)) return 'wasLong'
  return isLate(firing, now) ? 'wasLate' : 'succeeded'
}

/** Returns the status of a job's schedule, ignoring its firings. */
export function scheduleStatusOf({ catalog }: Scheduler, job: Job, now: number): Status {
  if (job.isPaused) return 'paused'
  if (job.cursor > now + incidentDelayMs) return 'blocked'
  if (job.plan === 'none')
    return job.version === 0 || catalog.unplanned.has(job) ? 'blocked' : 'idle'
  return job.dueAt < now - lateMs ? 'late' : 'idle'
}

export function hasFailed({ ending }: Attempt): boolean {
  return ending !== 'running' && ending !== 'succeeded' && ending !== 'released'
}

function waitingStatusOf(firing: Firing, now: number): Status {
  return !firing.job.isPaused && isLate(firing, now) ? 'late' : 'waiting'
}

/**
 * Lateness is measured up to the start of the first shard. A follow-up job is never late, because
 * it inherits the scheduled time of its predecessor. A saga or workflow is never late either,
 * because it may have been suspended.
 */
function isLate({ cause, scheduledAt, runs, job }: Firing, now: number): boolean {
  if (managerOf(job.name)) return false
  return cause !== 'step' && (runs[0]?.attempts[0]?.startedAt ?? now) > scheduledAt + lateMs
}

function isLong(state: State, job: Job, ms: number): boolean {
  return (
    ms > lateMs && (2 * ms > job.policy.timeoutMs || ms > longFactor * medianDurationMs(state, job))
  )
}

/** Returns the median duration of recent successful firings; Infinity if there are too few. */
export function medianDurationMs({ ended }: State, job: Job): number {
  const entries = ended.get(job.name)
  const newestFiring = entries?.at(-1)
  if (newestFiring === undefined) return Infinity
  if (!medianCache.has(newestFiring)) {
    const durationOf = ({ attempts }: ShardRun) =>
      attempts.at(-1)!.endedAt - attempts.at(-1)!.startedAt
    const durations = entries!
      .filter(({ phase }) => phase === 'succeeded')
      .slice(-maxSamples)
      .map(({ runs }) => Math.max(...runs.map(durationOf)))
      .sort((one, other) => one - other)
    medianCache.set(
      newestFiring,
      durations.length < minSamples ? Infinity : durations[durations.length >> 1]!,
    )
  }
  return medianCache.get(newestFiring)!
}

/**
 * Returns why a firing is delayed. If no firing is given, returns why the job's due time has not
 * fired.
 */
export function delayCauseOf(scheduler: Scheduler, job: Job, firing?: Firing): WhyKind {
  if (job.version === 0) return 'undeclared'
  if (scheduler.writer.refusal !== undefined) return 'journal'
  if (scheduler.isHeld()) return 'held'
  if (job.isPaused && firing?.cause !== 'person') return 'paused'
  if (job.isPaused && firing?.phase === 'queued' && isQueuedBehindPausedFiring(firing))
    return 'overlapPaused'
  if (scheduler.roster.workersOf(job).length === 0) return findMissingWorkerCause(scheduler, job)
  if (firing === undefined) return findUnfiredCause(scheduler, job)
  if (waitsForTurn(scheduler.state, job)) return 'turn'
  if (firing.phase === 'queued') return 'overlap'
  const run = firing.runs.find(({ phase }) => phase === 'ready')
  if (run !== undefined && scheduler.permits.runs.isWaiting(run)) return 'limit'
  return run === undefined ? 'busyWorkers' : scheduler.dispatcher.obstacleOf(run)
}

function findUnfiredCause(scheduler: Scheduler, job: Job): WhyKind {
  if (scheduler.findStopReason(job) !== undefined) return 'stopped'
  return job.plan === 'crowded' ? 'crowded' : 'behind'
}

/**
 * A manual firing may start while the job is paused, but it can be blocked by earlier non-manual
 * firings, which may not start.
 */
function isQueuedBehindPausedFiring({ id, job }: Firing): boolean {
  const isAhead = (one: Firing): boolean =>
    one.phase === 'queued'
      ? one.id < id
      : one.runs.some(({ phase }) => phase === 'ready' || phase === 'waiting')
  return job.backlog!.firings.values().some((one) => one.cause !== 'person' && isAhead(one))
}

/** Returns why no worker can run the job. */
export function findMissingWorkerCause({ roster }: Scheduler, job: Job): WhyKind {
  if (roster.isRestricted(job)) return 'denied'
  const { policy } = job
  let kind: WhyKind = 'noWorker'
  for (const member of roster.members.values()) {
    if (member.profile?.app !== policy.app || !member.isConnected || member.isDraining) continue
    if (member.offerOf(policy.handler) !== undefined) return 'noMatch'
    kind = 'noHandler'
  }
  return kind
}

/**
 * Builds a reason with its message.
 * @param extraValues values that do not come from the job's options.
 */
export function buildReason(
  kind: WhyKind,
  { policy, cursor }: Job,
  extraValues: Why['values'] = {},
  isPast = false,
): Why {
  const { app, handler, group, zone, labels } = policy
  const requirements = Object.entries({ ...(zone && { zone }), ...labels })
    .map((pair) => pair.join('='))
    .join(', ')
  const limit = kind === 'group' ? policy.groupConcurrency : policy.concurrency
  const until = new Date(cursor).toISOString()
  const availableValues: Why['values'] = {
    app,
    handler,
    group,
    wanted: requirements,
    limit,
    until,
    name: policy.limit?.name ?? '',
    ...extraValues,
  }
  const values: Record<string, string> = {}
  const template = isPast
    ? reasonTemplates[kind].replaceAll(/\w+/g, (word) => pastTense[word] ?? word)
    : reasonTemplates[kind]
  const message = template.replaceAll(
    /\{(\w+)\}/g,
    (_whole, name: string) => (values[name] = oneLine(String(availableValues[name]))),
  )
  return { kind, values, isPast, message }
}

/** Returns the path of the page in the console. */
export function pageOf(job: string, firing?: number): string {
  return `/jobs/${encodeURIComponent(job)}${firing === undefined ? '' : `/firings/${firing}`}`
}
