/** Lists and shows the connected processes of one kind, with their last reports. It stores nothing on disk. */
import type * as v from 'valibot'
import { bootError } from '../errors.ts'
import type { AppContext, Instance } from '../module.ts'
import { LatestReports, type LatestReport } from './latest-reports.ts'

/** What differs between the lists of sidecars, gateways and runtimes. */
export interface ProcessKind<Report, View> {
  /** Such as `sidecar`. */
  readonly noun: string
  readonly schema: v.GenericSchema<unknown, Report>
  readonly maxListed: number
  readonly maxShown: number
  /** Whether a shortened result begins with the unhealthy processes. Otherwise it stays sorted. */
  readonly putsUnhealthyFirst?: boolean
  describe(instance: Instance, latest: LatestReport<Report>): View
  sortKeyOf(view: View): string
  /** The names and ids by which `show` finds a process. */
  namesOf(view: View): readonly string[]
  /** A shortened result omits healthy processes first. */
  isHealthy(view: View): boolean
  explainNotFound(name: string): string
}

interface Selection<View> {
  readonly views: View[]
  readonly omittedCount: number
}

export class ReportDirectory<Report, View> {
  readonly #kind: ProcessKind<Report, View>
  readonly #listProcesses: () => readonly { readonly instance: Instance }[]
  readonly #reports: LatestReports<Report>

  constructor(
    kind: ProcessKind<Report, View>,
    listProcesses: () => readonly { readonly instance: Instance }[],
    ctx: Pick<AppContext, 'clock' | 'log'>,
  ) {
    this.#kind = kind
    this.#listProcesses = listProcesses
    this.#reports = new LatestReports(kind.noun, kind.schema, ctx)
  }

  record(input: unknown, from: Instance): void {
    this.#reports.record(input, from)
  }

  /** Whether no connected process has reported. */
  get isEmpty(): boolean {
    return this.#listProcesses().every(({ instance }) => this.#reports.of(instance) === undefined)
  }

  /** The connected processes that have reported, sorted. */
  all(): View[] {
    const kind = this.#kind
    const views = this.#listProcesses().flatMap(({ instance }) => {
      const latest = this.#reports.of(instance)
      return latest === undefined ? [] : [kind.describe(instance, latest)]
    })
    return views.toSorted((a, b) => (kind.sortKeyOf(a) < kind.sortKeyOf(b) ? -1 : 1))
  }

  /** @param skip the number of processes on earlier pages. */
  list(skip: number, isWanted: (view: View) => boolean = () => true): Selection<View> {
    return this.#shorten(this.all().filter(isWanted), this.#kind.maxListed, skip)
  }

  /** @throws SETTEE_HTTP_NOT_FOUND. */
  show(name: string): Selection<View> {
    const kind = this.#kind
    const found = this.all().filter((view) => kind.namesOf(view).includes(name))
    if (found.length === 0) throw bootError('SETTEE_HTTP_NOT_FOUND', kind.explainNotFound(name))
    return this.#shorten(found, kind.maxShown)
  }

  #shorten(views: View[], maxCount: number, skip = 0): Selection<View> {
    if (skip === 0 && views.length <= maxCount) return { views, omittedCount: 0 }
    const kind = this.#kind
    const { unhealthy = [], healthy = [] } = Object.groupBy(views, (view) =>
      kind.isHealthy(view) ? 'healthy' : 'unhealthy',
    )
    const kept = new Set([...unhealthy, ...healthy].slice(skip, skip + maxCount))
    return {
      views: kind.putsUnhealthyFirst ? [...kept] : views.filter((view) => kept.has(view)),
      omittedCount: Math.max(views.length - skip - maxCount, 0),
    }
  }
}
