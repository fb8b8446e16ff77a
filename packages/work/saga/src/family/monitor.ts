/**
 * Reports the sagas or workflows that need an operator as incidents. The monitor checks only
 * definitions and stuck firings, so its cost does not grow with the number of waiting ones.
 */
import type { Incident } from '@settee/boot/internal'
import { oneLine, type Meter, type Timer } from '@settee/kit/internal'
import { isOver, incidentDelayMs, shortageOf } from '@settee/scheduler/internal/module'
import type { Firing, Job, Scheduler } from '@settee/scheduler/internal/module'
import { fullNameOf, isOfKind, pageOf, type Kind } from './kind.ts'
import { problemOf } from './problem.ts'
import { findUndeliveredIncidents } from './undelivered.ts'

type ModuleIncident = Omit<Incident, 'module'>

const checkIntervalMs = 10_000
/** The maximum number of incidents. Further incidents are reported when these are resolved. */
const maxIncidents = 100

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
    const prefix = `${this.kind.name}:${nameFilter}@`
    return this.#jobNameCache.names
      .filter((name) => nameFilter === '' || `${name}@`.startsWith(prefix))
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
    return incidents
      .filter(
        ({ id, kind }) =>
          kind !== 'unserved' || steadyMs - this.#firstSeen.get(id)!.steadyMs >= incidentDelayMs,
      )
      .slice(0, maxIncidents)
      .map((incident) => ({ ...incident, since: this.#firstSeen.get(incident.id)!.now }))
  }

  #ownFirings(firings: IteratorObject<Firing>): Firing[] {
    return firings.filter(({ job }) => isOfKind(this.kind, job.name)).toArray()
  }

  *#incidentsOf(job: Job, stuck: readonly Firing[]): Generator<Omit<ModuleIncident, 'since'>> {
    const openCount = this.scheduler.openWork.count(job)
    if (openCount === 0) return
    const [noun, name] = [this.kind.name, fullNameOf(job)]
    const page = `/${noun}s/${encodeURIComponent(name)}`
    const incident = (kind: string, values: Incident['values'], message: string) => ({
      id: `${noun}:${kind}:${name}`,
      kind,
      values: { [noun]: name, ...values },
      message,
      page,
    })
    for (const [kind, firings] of Map.groupBy(stuck, (one) => this.kind.incidentKindOf(one))) {
      const oldestFiring = firings.reduce((one, other) => (other.id < one.id ? other : one))
      const id = oneLine(oldestFiring.key)
      const others = firings.length > 1 ? ` (+${firings.length - 1})` : ''
      const reason = problemOf(oldestFiring)!.sentence
      const description = this.kind.describeIncident(kind, reason)
      yield {
        ...incident(
          kind,
          { ids: id + others, reason },
          `${noun} "${name}" with id "${id}"${others} ${description}`,
        ),
        page: firings.length > 1 ? `${page}?only=stuck` : pageOf(this.kind, oldestFiring),
      }
    }
    const count = openCount - stuck.filter(isOver).length
    if (count > 0 && this.workerCountOf(job) === 0)
      yield incident(
        'unserved',
        { count },
        `no application orchestrates ${noun} "${name}" (${count} open); run that version until all its ${noun}s have ended`,
      )
    const shortage = shortageOf(this.scheduler.state, this.scheduler.limits, job)
    if (shortage !== '')
      yield incident(
        'full',
        {},
        `no new ${noun} "${name}" can start: ${shortage}; raise --job.max-open and --job.max-open-size`,
      )
    const memoryShortage = this.scheduler.longHistories.describeShortage(job.name)
    if (shortage === '' && memoryShortage !== '')
      yield incident('full', {}, `no new ${noun} "${name}" can start: ${memoryShortage}`)
  }
}
