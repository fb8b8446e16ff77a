/** Finds the unsuccessful runs in a list that a retry or a new start has replaced, or that are dismissed. */
import { callOwner, defineService, findInstance } from '@settee/durable/internal/admin'
import { isArchived, runNumberOf, type Identity, type Row } from '@settee/durable/internal/admin'
import { selectReports, splitName, type Instances } from '@settee/durable/internal/server'
import { remember } from '@settee/kit/internal'
import { findLatestRun, type Firing } from '@settee/scheduler/internal/module'
import type { WorkflowView } from '../api.ts'
import { findDismissal } from './dismissals.ts'
import { viewOf } from './views.ts'

/** A retry keeps the run number, and a start with `ifEnded` raises it. */
type Successor = 'none' | 'retry' | 'start'

interface LatestRun {
  readonly run: number
  readonly runNumber: number
}

/** A page searches the archive for later runs for this long. The next request continues. */
const maxSearchMs = 1000
/** A search that has found no later run is repeated after this time. */
const maxAgeMs = 60_000
const maxCachedCount = 10_000

/** The results of those searches, by the id of the earlier firing. */
const caches = new WeakMap<Instances, Map<number, { successor: Successor; untilMs: number }>>()

export const latestRunService = defineService(
  'latestRun',
  async (instances, { name, id }: Identity): Promise<LatestRun> => {
    const firing = await findInstance(instances, name, id)
    return { run: firing.id, runNumber: runNumberOf(instances.monitor, firing) ?? 1 }
  },
)

/** Examines the ended runs of one page. */
export class EarlierRuns {
  readonly #instances: Instances
  readonly #cache: Map<number, { successor: Successor; untilMs: number }>
  #searchedMs = 0

  constructor(instances: Instances) {
    this.#instances = instances
    this.#cache = caches.getOrInsertComputed(instances, () => new Map())
  }

  /** Uses only what is known without a search. */
  isRetried(firing: Firing): boolean {
    return this.#peek(firing) === 'retry'
  }

  /** @param omitsRetried returns undefined for a run that was retried. */
  async describe(row: Row, omitsRetried: boolean): Promise<WorkflowView | undefined> {
    const view = viewOf(row)
    const { firing } = row
    if (view.endedAt === null || view.status === 'succeeded' || view.status === 'continued')
      return view
    const successor = this.#peek(firing!) ?? (await this.#search(firing!))
    if (successor === undefined) return view
    if (successor === 'retry' && omitsRetried) return undefined
    if (successor !== 'none') return { ...view, hasLaterRun: true }
    const isDismissed = (await findDismissal(this.#instances, firing!)) === 'dismissed'
    return isDismissed ? { ...view, isDismissed } : view
  }

  #peek(firing: Firing): Successor | undefined {
    const { eviction, state, clock } = this.#instances.monitor.scheduler
    const { job, key, id } = firing
    const run = eviction.peekId(job.name, key)
    if (run !== undefined)
      return this.#judge(firing, { run, runNumber: findLatestRun(state, job.name, key) ?? 1 })
    const cached = this.#cache.get(id)
    return cached && clock.monotonic() < cached.untilMs ? cached.successor : undefined
  }

  /** Returns undefined if the page has no time left, or if the search fails. */
  async #search(firing: Firing): Promise<Successor | undefined> {
    if (this.#searchedMs >= maxSearchMs) return undefined
    const { clock, peers } = this.#instances.monitor.scheduler
    const [identity, startMs] = [{ ...splitName(firing.job), id: firing.key }, clock.monotonic()]
    const latest = await callOwner(this.#instances, identity, latestRunService, identity).catch(
      () => undefined,
    )
    this.#searchedMs += clock.monotonic() - startMs
    if (latest === undefined) return undefined
    const successor = this.#judge(firing, latest)
    // This partition does not see the retry of an id that has moved to another one.
    const hasMoved =
      peers !== undefined && (await peers.locate(firing.job.name, firing.key)) !== peers.index
    if (successor === 'none' && hasMoved) return successor
    const untilMs = successor === 'none' ? clock.monotonic() + maxAgeMs : Infinity
    remember(this.#cache, maxCachedCount, firing.id, { successor, untilMs })
    return successor
  }

  /** A retry removes the earlier run from memory, and ends its report. */
  #judge(firing: Firing, { run, runNumber }: LatestRun): Successor {
    const { monitor } = this.#instances
    if (run === firing.id) return 'none'
    const hasReport = selectReports(monitor, { ...splitName(firing.job), id: firing.key }).some(
      ([, { firings }]) => firings.get(firing.key) === firing.id,
    )
    const isRetry =
      isArchived(firing) && !hasReport && runNumber <= (runNumberOf(monitor, firing) ?? 1)
    return isRetry ? 'retry' : 'start'
  }
}
