/**
 * Reports the sagas that need an operator as incidents. The monitor checks only definitions and
 * stuck sagas, so its cost does not grow with the number of waiting sagas.
 */
import type { Incident } from '@settee/boot/internal'
import { hideSecretsOf, oneLine, type Meter, type Timer } from '@settee/kit/internal'
import { isOver, isSaga, incidentDelayMs, shortageOf } from '@settee/scheduler/internal/module'
import type { Firing, Job, Scheduler } from '@settee/scheduler/internal/module'
import type { Problem } from '../core/pass.ts'
import { jobPrefix } from '../job.ts'
import { measureSagas } from '../metrics.ts'
import { findUndeliveredIncidents } from './undelivered.ts'

type ModuleIncident = Omit<Incident, 'module'>

const checkIntervalMs = 10_000
/** The maximum number of incidents. Further incidents are reported when these are resolved. */
const maxIncidents = 100
const maxMessageLength = 1000

export class SagaMonitor {
  readonly scheduler: Scheduler
  #jobNameCache = { stamp: '', names: [] as string[] }
  /** When each incident was first seen, by its id. */
  #firstSeen = new Map<string, { readonly now: number; readonly steadyMs: number }>()
  #timer: Timer | undefined

  constructor(scheduler: Scheduler, meter: Meter) {
    this.scheduler = scheduler
    const sum = (countOf: (job: Job) => number | undefined): number =>
      this.jobs().reduce((total, job) => total + (countOf(job) ?? 0), 0)
    measureSagas(meter, {
      open: () => sum((job) => job.backlog?.firings.size),
      dead: () => sum((job) => job.backlog?.deadCount),
      blocked: () => scheduler.state.blocked.size,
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
    if (cacheKey !== this.#jobNameCache.stamp)
      this.#jobNameCache = { stamp: cacheKey, names: jobs.keys().filter(isSaga).toArray() }
    return this.#jobNameCache.names
      .filter((name) => nameFilter === '' || `${name}@`.startsWith(`${jobPrefix}${nameFilter}@`))
      .map((name) => jobs.get(name)!)
  }

  workerCountOf({ policy, version }: Job): number {
    return version === 0 ? 0 : this.scheduler.roster.poolOf(policy).members.length
  }

  /** Returns the stuck sagas by job: first the dead sagas, then the sagas that report a problem. */
  stuck(): Map<Job, Firing[]> {
    const { blocked, leases } = this.scheduler.state
    const deadSagas = leases.dead
      .values()
      .map(({ firing }) => firing)
      .filter(({ memory }) => memory !== undefined)
    return Map.groupBy(
      [...deadSagas, ...blocked.values().filter(({ phase }) => phase !== 'dead')],
      ({ job }) => job,
    )
  }

  incidents(): ModuleIncident[] {
    const { now, steadyMs } = this.scheduler
    const stuck = this.stuck()
    const incidents = this.jobs().flatMap((job) => [
      ...this.#incidentsOf(job, stuck.get(job) ?? []),
    ])
    incidents.push(...findUndeliveredIncidents(this.scheduler))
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

  *#incidentsOf(job: Job, stuck: readonly Firing[]): Generator<Omit<ModuleIncident, 'since'>> {
    if (job.backlog === undefined) return
    const saga = job.name.slice(jobPrefix.length)
    const page = `/sagas/${encodeURIComponent(saga)}`
    const incident = (kind: string, values: Incident['values'], message: string) => ({
      id: `saga:${kind}:${saga}`,
      kind,
      values: { saga, ...values },
      message,
      page,
    })
    for (const [kind, firings] of Map.groupBy(stuck, incidentKindOf)) {
      const oldestFiring = firings.reduce((one, other) => (other.id < one.id ? other : one))
      const ids =
        oneLine(oldestFiring.key) + (firings.length > 1 ? ` (+${firings.length - 1})` : '')
      const reason = problemOf(oldestFiring)!.sentence
      const description = {
        dead: `cannot be run by its workers (${reason}); fix the cause, then run "settee saga forward"`,
        troubled: `is stuck: ${reason}`,
        unhandledEvent: `has an unused event: ${reason}`,
      }[kind]
      yield {
        ...incident(
          kind,
          { ids, reason },
          `saga "${saga}" with id "${oneLine(oldestFiring.key)}"${firings.length > 1 ? ` (+${firings.length - 1})` : ''} ${description}`,
        ),
        page: firings.length > 1 ? `${page}?only=stuck` : pageOf(oldestFiring),
      }
    }
    const count = job.backlog.firings.size - stuck.filter(isOver).length
    if (count > 0 && this.workerCountOf(job) === 0)
      yield incident(
        'unserved',
        { count },
        `no application orchestrates saga "${saga}" (${count} open); run that version until all its sagas have ended`,
      )
    const shortage = shortageOf(this.scheduler.state, this.scheduler.limits, job)
    if (shortage !== '')
      yield incident(
        'full',
        {},
        `no new saga "${saga}" can start: ${shortage}; raise --job.max-open and --job.max-open-size`,
      )
  }
}

function incidentKindOf(firing: Firing): 'dead' | 'troubled' | 'unhandledEvent' {
  if (firing.phase === 'dead') return 'dead'
  return hasUnhandledEvents(firing) ? 'unhandledEvent' : 'troubled'
}

/**
 * Whether the stored problem lists unused events. The text of a problem's message cannot match this
 * search by accident, because JSON escapes the quotes in it.
 */
export function hasUnhandledEvents({ memory }: Firing): boolean {
  return memory!.trouble.includes('"events":[')
}

/** Returns why the saga is stuck, or undefined if it is not. */
export function problemOf({ phase, runs, memory }: Firing): Problem | undefined {
  if (phase === 'dead') return { key: '', sentence: sanitize(runs[0]?.reason ?? '') }
  if (memory!.trouble === '') return undefined
  try {
    const { key, sentence } = JSON.parse(memory!.trouble) as Problem
    return { key: key.toWellFormed(), sentence: sanitize(sentence) }
  } catch {
    return { key: '', sentence: unreadable }
  }
}

export const unreadable = 'the data that the worker stored for this saga cannot be read'

/** Makes a worker's text safe to display: one line, limited length, and no secrets. */
export function sanitize(text: string): string {
  const ellipsis = text.length > maxMessageLength ? '…' : ''
  return oneLine(hideSecretsOf('', text.slice(0, maxMessageLength))) + ellipsis
}

export function titleOf({ name }: Job): Record<'saga' | 'version', string> {
  const [saga = '', version = ''] = name.slice(jobPrefix.length).split('@')
  return { saga, version }
}

/** Returns the path of the page in the console. */
export function pageOf({ job, key }: Firing): string {
  return `/sagas/${encodeURIComponent(titleOf(job).saga)}/${encodeURIComponent(key)}`
}
