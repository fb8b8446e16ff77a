/**
 * Scans all jobs periodically. The result is used to serve the job list, to raise incidents, and to
 * record why firings were late.
 */
import type { Incident } from '@settee/boot/internal'
import { oneLine, several, type Timer } from '@settee/kit/internal'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import { stripLog } from '../core/failure-log.ts'
import { countDead } from '../core/firings.ts'
import { shortageOf } from '../core/limits.ts'
import type { Firing, Job } from '../core/state.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { IncidentCombiners, ModuleIncident } from '../server/shared-incidents.ts'
import { JobScan, sliceLength } from './job-scan.ts'
import {
  findMissingWorkerCause,
  delayCauseOf,
  pageOf,
  incidentDelayMs,
  buildReason,
} from './status.ts'
import type { WhyKind } from '../statuses.ts'

type Problem = 'dead' | 'unserved' | 'undeclared' | 'unplanned' | 'ahead' | 'crowded' | 'stopped'

/**
 * A group of jobs with the same problem and cause. `job` and `firing` describe the first job in the
 * group.
 */
interface Finding {
  readonly job: Job
  readonly firing: Firing | undefined
  jobCount: number
  deadCount: number
}
type Findings = Map<Problem, Map<string, Finding>>

interface Delay {
  readonly kind: WhyKind
  readonly from: number
  to: number
}

const scanPauseMs = 1000
const slicePauseMs = 50
/**
 * The maximum number of incidents of one kind. Further incidents are reported when these are
 * resolved.
 */
const maxIncidents = 50
const maxDelayedJobs = 1000
const maxDelays = 10
/** The cause of a delay is recorded only if the delay is at least this long. */
const minDelayMs = 2000

/**
 * How long each kind of problem may last before it becomes an incident. `disputed` gets the longest
 * time, because a rollout takes minutes.
 */
const incidentDelaysMs: Readonly<Record<string, number>> = {
  unserved: incidentDelayMs,
  undeclared: incidentDelayMs,
  newerCode: incidentDelayMs,
  disputed: 15 * 60_000,
}

const remedies: Readonly<Record<string, string>> = {
  noWorker: 'start a worker, or pause or remove the job if it is no longer needed',
  noHandler: 'deploy the handler, or remove the job if it was deleted from the code',
  noMatch: 'start a matching worker, or edit the job',
  denied: 'grant the right "run" in the access rules, or start a worker that has it',
  stopped: 'restore the right, or remove the job',
  undeclared: 'deploy its code, create it with "settee job add", or cancel its firings',
  unplanned: 'create the calendar with "settee job set-calendar", or edit the job',
  ahead: 'if the clock is correct now, run "settee job replay NAME now"',
  crowded: 'add workers, cancel firings, or raise --job.max-open and --job.max-open-size',
}

export class JobMonitor {
  readonly #scheduler: Scheduler
  readonly #hasDiskIncidents: boolean
  readonly #delays = createLruCache<Job, Delay[]>(maxDelayedJobs)
  #lastScan: JobScan | undefined
  /** When each incident was first seen, by its id. */
  #firstSeen = new Map<string, { readonly at: number; readonly steadyMs: number }>()
  #incidents: readonly ModuleIncident[] = []
  #downtime = { from: 0, to: 0 }
  #timer: Timer | undefined

  /** @param hasDiskIncidents whether another module reports a full journal. */
  constructor(scheduler: Scheduler, hasDiskIncidents = false) {
    this.#hasDiskIncidents = hasDiskIncidents
    this.#scheduler = scheduler
  }

  start(): void {
    const { clock, state, now } = this.#scheduler
    this.#downtime = { from: state.at, to: now }
    let slices = this.#scanJobs()
    const tick = (): void => {
      const { done } = slices.next()
      if (done) slices = this.#scanJobs()
      this.#timer = clock.after(done ? scanPauseMs : slicePauseMs, tick)
    }
    tick()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /**
   * Returns a fresh scan if all jobs, firings and runs fit into one slice. Otherwise returns the
   * last complete scan, or undefined if no scan has completed yet.
   */
  get scan(): JobScan | undefined {
    const { jobs, firings, leases } = this.#scheduler.state
    const isSmall = jobs.size + firings.size + leases.size < sliceLength
    if (isSmall && this.#timer !== undefined) this.#scanJobs().next()
    return this.#lastScan
  }

  incidents(): readonly ModuleIncident[] {
    return this.scan === undefined ? [] : this.#incidents
  }

  /** Returns the cause that delayed the job for the longest time within this interval. */
  causeOf(job: Job, from: number, to: number): WhyKind {
    const overlapMsOf = (one: Delay) => Math.min(one.to, to) - Math.max(one.from, from)
    const candidates: Delay[] = [
      { kind: 'away', ...this.#downtime },
      ...(this.#delays.get(job) ?? []),
    ]
    const longestDelay = candidates.reduce((best, one) =>
      overlapMsOf(one) > overlapMsOf(best) ? one : best,
    )
    return overlapMsOf(longestDelay) >= 0 ? longestDelay.kind : 'forgotten'
  }

  *#scanJobs(): Generator<void> {
    const scan = new JobScan(this.#scheduler)
    const findings: Findings = new Map()
    const addFinding = (
      problemKind: Problem,
      cause: string,
      job: Job,
      firing: Firing | undefined,
    ): void => {
      if (!findings.has(problemKind)) findings.set(problemKind, new Map())
      const byCause = findings.get(problemKind)!
      if (!byCause.has(cause) && byCause.size < maxIncidents)
        byCause.set(cause, { job, firing, jobCount: 0, deadCount: 0 })
      const finding = byCause.get(cause)
      if (finding === undefined) return
      finding.jobCount++
      finding.deadCount += countDead(this.#scheduler.state, job)
    }
    let remainingDelayRecords = maxDelayedJobs
    yield* scan.run(this.#scheduler.state.jobs.values(), (job, worstFiring, now) => {
      if (job.backlog === undefined && job.plan === 'timed' && job.cursor <= now) return true
      if (worstFiring?.phase === 'dead')
        addFinding('dead', this.#causeKeyOf('dead', job), job, worstFiring)
      const problemKind = this.#findProblem(job, worstFiring, now)
      if (problemKind !== undefined)
        addFinding(problemKind, this.#causeKeyOf(problemKind, job), job, worstFiring)
      if (remainingDelayRecords > 0 && this.#recordDelay(job, worstFiring, now))
        remainingDelayRecords--
      return true
    })
    this.#lastScan = scan
    this.#updateIncidents(findings)
  }

  #findProblem(job: Job, worstFiring: Firing | undefined, now: number): Problem | undefined {
    const { catalog, roster } = this.#scheduler
    const isWaiting = worstFiring !== undefined && worstFiring.phase !== 'deferred'
    if (job.version === 0) return isWaiting || this.#hasPacked(job) ? 'undeclared' : undefined
    if (worstFiring !== undefined && this.#isFull(job)) return 'crowded'
    if (job.isPaused || this.#scheduler.isHeld()) return undefined
    if (catalog.unplanned.has(job)) return 'unplanned'
    if (job.cursor > now + incidentDelayMs) return 'ahead'
    const needsWorker =
      job.plan === 'due' || (job.backlog?.activeCount ?? 0) > 0 || this.#hasPacked(job)
    if (needsWorker && roster.workersOf(job).length === 0) return 'unserved'
    if (this.#scheduler.findStopReason(job) !== undefined) return 'stopped'
    return job.plan === 'crowded' && job.dueAt < now - incidentDelayMs ? 'crowded' : undefined
  }

  #hasPacked(job: Job): boolean {
    return Boolean(this.#scheduler.state.blocks.byJob.get(job)?.lines.size)
  }

  #isFull(job: Job): boolean {
    const { state, limits, eviction } = this.#scheduler
    return shortageOf(state, limits, job) !== '' && !eviction.blocks.canMakeRoom(job.name)
  }

  #causeKeyOf(problemKind: Problem, job: Job): string {
    const { roster, catalog } = this.#scheduler
    if (problemKind === 'undeclared' || problemKind === 'stopped') return job.name
    if (problemKind === 'unplanned') return catalog.unplanned.get(job)!
    if (problemKind === 'unserved' && roster.isRestricted(job)) return job.name
    return problemKind === 'ahead' ? '' : roster.poolOf(job.policy).key
  }

  #recordDelay(job: Job, worstFiring: Firing | undefined, now: number): boolean {
    const isWaiting =
      worstFiring?.phase === 'queued' || worstFiring?.runs.some(({ phase }) => phase === 'ready')
    const firing = isWaiting ? worstFiring : undefined
    const since = firing?.scheduledAt ?? job.dueAt
    if (since > now - minDelayMs) return false
    const kind = delayCauseOf(this.#scheduler, job, firing)
    const delays = this.#delays.get(job) ?? []
    const lastDelay = delays.at(-1)
    if (lastDelay?.kind === kind && lastDelay.to >= since) lastDelay.to = now
    else if (delays.push({ kind, from: now, to: now }) > maxDelays) delays.shift()
    this.#delays.set(job, delays)
    return true
  }

  #updateIncidents(findings: Findings): void {
    const { steadyMs } = this.#scheduler
    const incidents = [...this.#schedulerIncidents(), ...this.#missedTimeIncidents()]
    incidents.push(...this.#newerCodeIncidents())
    for (const [problemKind, byCause] of findings) {
      const causes = problemKind === 'unserved' ? this.#mergeByApp(byCause) : byCause
      for (const [cause, finding] of causes)
        incidents.push(this.#buildJobIncident(problemKind, cause, finding))
    }
    this.#firstSeen = new Map(
      incidents.map(({ id, since }) => [id, this.#firstSeen.get(id) ?? { at: since, steadyMs }]),
    )
    this.#incidents = incidents.flatMap((incident) => {
      const firstSeen = this.#firstSeen.get(incident.id)!
      const waitMs = incidentDelaysMs[incident.id.split(':')[1]!] ?? 0
      return steadyMs - firstSeen.steadyMs < waitMs ? [] : { ...incident, since: firstSeen.at }
    })
  }

  /**
   * Merges findings, so that an application without workers raises a single incident, not one
   * incident per handler.
   */
  #mergeByApp(byPool: Map<string, Finding>): Map<string, Finding> {
    const mergedFindings = new Map<string, Finding>()
    for (const [pool, one] of byPool) {
      const cause =
        findMissingWorkerCause(this.#scheduler, one.job) === 'noWorker' ? one.job.policy.app : pool
      if (mergedFindings.has(cause)) mergedFindings.get(cause)!.jobCount += one.jobCount
      else mergedFindings.set(cause, one)
    }
    return mergedFindings
  }

  *#schedulerIncidents(): Generator<ModuleIncident> {
    const { writer, catalog, state, limits, now: since } = this.#scheduler
    const incident = (kind: string, values: Incident['values'], message: string) => ({
      id: `job:${kind}`,
      kind,
      values,
      message,
      since,
      page: '/jobs',
    })
    const problem = writer.refusal?.message
    const isReported = this.#hasDiskIncidents && writer.refusal?.code === 'SETTEE_JOB_FULL'
    if (problem !== undefined && !isReported)
      yield incident(
        'journal',
        { problem },
        `no job can fire, because the journal is not accepting writes: ${problem}`,
      )
    const count = state.jobs.size
    if (count >= limits.maxJobs) {
      yield incident(
        'full',
        { count },
        `the limit of ${count} jobs is reached; remove some, or raise --job.max-jobs`,
      )
    }
    const ids = this.#scheduler.knownIds.describeShortage()
    if (ids !== undefined) yield incident('ids', { count: ids.count }, ids.message)
    for (const job of catalog.disputed.values().take(maxIncidents)) {
      const message = `running versions of the application declare different schedules for job "${job}", and only the schedule of the newest process is used; finish the rollout, or roll it back`
      yield {
        ...incident('disputed', { jobs: job }, message),
        id: `job:disputed:${job}`,
        page: pageOf(job),
      }
    }
    for (const { job, app, message } of catalog.refusals.slice(0, maxIncidents)) {
      const refusalIncident = incident('refused', { problem: oneLine(message) }, oneLine(message))
      yield {
        ...refusalIncident,
        id: `job:refused:${app}/${job}`,
        ...(state.jobs.has(job) && { page: pageOf(job) }),
      }
    }
  }

  #newerCodeIncidents(): ModuleIncident[] {
    const { dispatcher, now: since } = this.#scheduler
    const byJob = Map.groupBy(
      dispatcher.stuckFirings.unreadableRuns,
      ({ firing }) => firing.job.name,
    )
    return [...byJob].slice(0, maxIncidents).map(([name, [run]]) => {
      const reason = oneLine(run!.attempts.at(-1)?.reason ?? '')
      return {
        id: `job:newerCode:${name}`,
        kind: 'newerCode',
        values: { jobs: name, reason },
        message: `firings of job "${name}" wait, because no connected worker understands them (${reason}); deploy code that does, or cancel them`,
        since,
        page: pageOf(name, run!.firing.id),
      }
    })
  }

  #missedTimeIncidents(): ModuleIncident[] {
    const { missedTimes, now } = this.#scheduler
    return missedTimes.list(maxIncidents).map(({ id, job: { name, policy }, scheduledAt }) => {
      const time = new Date(scheduledAt).toISOString()
      const isHeld = scheduledAt === policy.heldAt
      const cause = isHeld
        ? 'its schedule was changed and the job fired shortly before, so the work might be done twice'
        : 'no worker ran it in time, an earlier firing was still running, or its schedule was changed'
      return {
        id: `job:missed:${id}`,
        kind: isHeld ? 'held' : 'missed',
        values: { jobs: name, time, firing: id },
        message:
          `job "${name}" did not fire for ${time}, because ${cause}; run that time ` +
          `with "settee job retry ${name} --firing ${id}", or dismiss it with "settee job cancel ${name} --firing ${id}"`,
        since: Math.min(scheduledAt, now),
        page: pageOf(name, id),
      }
    })
  }

  #buildJobIncident(
    problemKind: Problem,
    cause: string,
    { job, firing, jobCount, deadCount }: Finding,
  ): ModuleIncident {
    const id = `job:${problemKind}:${cause}`
    const { jobs, subject, page } = nameJobs(job.name, jobCount)
    if (problemKind === 'dead') {
      const reason = oneLine(
        stripLog(firing!.runs.find(({ phase }) => phase === 'dead')?.reason ?? ''),
      )
      const since = firing!.endedAt || this.#scheduler.now
      return { id, since, ...describeDead(job.name, jobCount, deadCount, reason) }
    }
    const kind =
      problemKind === 'unserved' ? findMissingWorkerCause(this.#scheduler, job) : problemKind
    const why = buildReason(kind, job, { problem: cause })
    const problem = kind === 'stopped' ? this.#scheduler.findStopReason(job) : undefined
    const reason = problem === undefined ? why.message : `${why.message} (${problem})`
    const message = `${subject} cannot run: ${reason}; ${remedies[kind]!.replace('NAME', job.name)}`
    const values = { jobs, ...why.values, ...(problem !== undefined && { problem }) }
    return {
      id,
      kind,
      values,
      message,
      since: this.#scheduler.now,
      page:
        jobCount > 1 && problemKind === 'unserved'
          ? `${page}?match=${encodeURIComponent(job.policy.app)}`
          : page,
    }
  }
}

function nameJobs(name: string, count: number): Record<'jobs' | 'subject' | 'page', string> {
  return count === 1
    ? { jobs: name, subject: `job "${name}"`, page: pageOf(name) }
    : {
        jobs: `${name} (+${count - 1})`,
        subject: `job "${name}" and ${count - 1} more`,
        page: '/jobs',
      }
}

function describeDead(
  name: string,
  jobCount: number,
  count: number,
  reason: string,
): Omit<ModuleIncident, 'id' | 'since'> {
  const { jobs, subject, page } = nameJobs(name, jobCount)
  const message = `${several(count, 'firing')} of ${subject} failed permanently (${reason}); fix the cause, then run "settee job retry"`
  return { kind: 'dead', values: { jobs, count, reason }, message, page: `${page}?only=dead` }
}

/** The number of jobs is a lower bound, because each partition names only its first one. */
function combineDead(group: readonly ModuleIncident[]): ModuleIncident {
  const parts = group.map(({ values }) => /^(.*?)(?: \(\+(\d+)\))?$/s.exec(String(values['jobs']))!)
  const names = new Set(parts.map((one) => one[1]))
  const jobCount = Math.max(names.size, ...parts.map((one) => 1 + Number(one[2] ?? 0)))
  const count = group.reduce((sum, { values }) => sum + Number(values['count']), 0)
  const first = group[0]!
  return {
    ...first,
    ...describeDead(parts[0]![1]!, jobCount, count, String(first.values['reason'])),
  }
}

const takeFirst = (group: readonly ModuleIncident[]): ModuleIncident => group[0]!

/** The incidents that are about a whole job, whichever partitions have its firings. */
export const incidentCombiners: IncidentCombiners = {
  ...Object.fromEntries(
    [...Object.keys(remedies), 'disputed', 'refused', 'table', 'newerCode'].map((kind) => [
      kind,
      takeFirst,
    ]),
  ),
  dead: combineDead,
}
