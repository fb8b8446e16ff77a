/**
 * Reports the sagas or workflows that need an operator as incidents. The monitor checks only
 * definitions and stuck firings, so its cost does not grow with the number of waiting ones.
 */
import { hash53, oneLine, type Meter, type Timer } from '@settee/kit/internal'
import {
  parseJobName,
  isOver,
  incidentDelayMs,
  shortageOf,
} from '@settee/scheduler/internal/module'
import type { Firing, Job, Scheduler } from '@settee/scheduler/internal/module'
import { matchesName } from '../protocol/full-name.ts'
import { describeReports, describeStuck, describeUnserved, describeVersion } from './incidents.ts'
import type { Finding, ModuleIncident } from './incidents.ts'
import { fullNameOf, isOfKind, pageOf, type Kind } from './kind.ts'
import { problemOf, reportedProblemOf } from './problem.ts'
import { listOwnReports } from './reports.ts'
import { findUndeliveredIncidents } from './undelivered.ts'

const checkIntervalMs = 10_000
/** The maximum number of incidents. Further incidents are reported when these are resolved. */
const maxIncidents = 100
/** For each version. Its stuck firings with further causes have one incident for each kind. */
const maxCauses = 10

export class Monitor {
  readonly kind: Kind
  readonly scheduler: Scheduler
  #jobNameCache = { stamp: '', names: [] as string[] }
  /** When each incident was first seen, by its id. */
  #firstSeen = new Map<string, { readonly now: number; readonly steadyMs: number }>()
  #timer: Timer | undefined

  constructor(kind: Kind, scheduler: Scheduler, meter: Meter) {
    this.kind = kind
    this.scheduler = scheduler
    const sum = (countOf: (job: Job) => number | undefined): number =>
      this.jobs().reduce((total, job) => total + (countOf(job) ?? 0), 0)
    kind.metrics.measure(meter, {
      open: () => sum((job) => scheduler.openWork.count(job)),
      dead: () => sum((job) => job.backlog?.deadCount),
      blocked: () => this.#ownFirings(scheduler.state.blocked.values()).length,
      reported: () => listOwnReports(this, 0).reduce((total, { count }) => total + count, 0),
    })
  }

  /**
   * Checks periodically, so that the time without a worker is measured even if no client lists the
   * incidents.
   */
  start(): void {
    this.#timer = this.scheduler.clock.after(checkIntervalMs, () => {
      this.start()
      this.incidents()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** @param nameFilter `NAME`, `NAME@VERSION`, or empty for all. */
  jobs(nameFilter = ''): Job[] {
    const { jobs, lastJobId } = this.scheduler.state
    const cacheKey = `${lastJobId} ${jobs.size}`
    if (cacheKey !== this.#jobNameCache.stamp) {
      const names = jobs.keys().filter((name) => isOfKind(this.kind, name))
      this.#jobNameCache = { stamp: cacheKey, names: names.toArray() }
    }
    return this.#jobNameCache.names
      .filter((name) => matchesName(nameFilter, parseJobName(name)))
      .map((name) => jobs.get(name)!)
  }

  workerCountOf({ policy, version }: Job): number {
    return version === 0 ? 0 : this.scheduler.roster.poolOf(policy).members.length
  }

  hasActiveWorker(job: Job): boolean {
    return !job.isPaused && this.workerCountOf(job) > 0
  }

  /** Returns the stuck firings by job: first the dead ones, then those that report a problem. */
  stuck(): Map<Job, Firing[]> {
    const { blocked, leases } = this.scheduler.state
    const dead = this.#ownFirings(leases.dead.values().map(({ firing }) => firing))
    const others = this.#ownFirings(blocked.values().filter(({ phase }) => phase !== 'dead'))
    return Map.groupBy([...dead, ...others], ({ job }) => job)
  }

  incidents(): ModuleIncident[] {
    const { now, steadyMs } = this.scheduler
    const stuck = this.stuck()
    const incidents = this.jobs().flatMap((job) => [
      ...this.#incidentsOf(job, stuck.get(job) ?? []),
    ])
    incidents.push(...findUndeliveredIncidents(this.kind, this.scheduler))
    this.#firstSeen = new Map(
      incidents.map(({ id }) => [id, this.#firstSeen.get(id) ?? { now, steadyMs }]),
    )
    const reports = listOwnReports(this, 1).slice(0, maxIncidents)
    return incidents
      .filter(
        ({ id, kind }) =>
          kind !== 'unserved' || steadyMs - this.#firstSeen.get(id)!.steadyMs >= incidentDelayMs,
      )
      .slice(0, maxIncidents)
      .map((incident) => ({ ...incident, since: this.#firstSeen.get(incident.id)!.now }))
      .concat(reports.map((group) => describeReports(this.kind, group)))
  }

  /**
   * Splits the stuck firings of one version into those of each incident, oldest first. A firing moves
   * within `stuck` whenever it runs, so the oldest firings choose the causes.
   */
  groupStuck(stuck: readonly Firing[]): Map<string, Firing[]> {
    const causes = new Set<string>()
    const suffixOf = (firing: Firing): string => {
      const cause = firing.phase === 'dead' ? undefined : reportedProblemOf(firing)?.cause
      if (typeof cause !== 'string') return ''
      if (causes.size < maxCauses) causes.add(cause)
      return causes.has(cause) ? `:${hash53(cause).toString(36)}` : ''
    }
    return Map.groupBy(
      stuck.toSorted((one, other) => one.id - other.id),
      (one) => this.kind.incidentKindOf(one) + suffixOf(one),
    )
  }

  *#stuckIncidentsOf(name: string, stuck: readonly Firing[]): Generator<Finding> {
    for (const [group, firings] of this.groupStuck(stuck)) {
      const oldest = firings[0]!
      const kind = this.kind.incidentKindOf(oldest)
      const finding = describeStuck(this.kind, name, {
        kind,
        group,
        count: firings.length,
        id: oneLine(oldest.key),
        reason: problemOf(oldest)!.message,
        page: pageOf(this.kind, oldest),
      })
      yield { ...finding, id: finding.id + group.slice(kind.length) }
    }
  }

  #ownFirings(firings: IteratorObject<Firing>): Firing[] {
    return firings.filter(({ job }) => isOfKind(this.kind, job.name)).toArray()
  }

  *#incidentsOf(job: Job, stuck: readonly Firing[]): Generator<Finding> {
    const { state, limits, openWork, histories } = this.scheduler
    const openCount = openWork.count(job)
    if (openCount === 0) return
    const name = fullNameOf(job)
    yield* this.#stuckIncidentsOf(name, stuck)
    const count = openCount - stuck.filter(isOver).length
    if (count > 0 && this.workerCountOf(job) === 0) yield describeUnserved(this.kind, name, count)
    const limit = shortageOf(state, limits, job)
    const shortage = limit
      ? `${limit}; raise --job.max-open and --job.max-open-size`
      : histories.describeShortage(job.name)
    if (shortage === '') return
    const message = `no new ${this.kind.name} "${name}" can start: ${shortage}`
    yield describeVersion(this.kind, name, { kind: 'full', values: {}, message })
  }
}
