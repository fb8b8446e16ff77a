/** The last report of each connected sidecar. Nothing is stored on disk. */
import { bootError, type AppContext, type Instance } from '@settee/boot'
import * as v from 'valibot'
import { problemsOf, SidecarReport, SidecarRow, type SidecarView } from '../api.ts'

const maxListed = 1000
const maxShown = 10
const silentAfterMs = 10_000

interface Received {
  /** The last valid report. */
  readonly report: SidecarReport | null
  readonly isReadable: boolean
  readonly at: number
}

export class SidecarDirectory {
  /** Each connection has its own `Instance`, so an entry ends with the connection. */
  readonly #received = new WeakMap<Instance, Received>()
  readonly #instances: () => readonly Instance[]
  readonly #ctx: Pick<AppContext, 'clock' | 'log'>

  constructor(instances: () => readonly Instance[], ctx: Pick<AppContext, 'clock' | 'log'>) {
    this.#instances = instances
    this.#ctx = ctx
  }

  record(input: unknown, from: Instance): void {
    const { issues, output } = v.safeParse(SidecarReport, input, { abortEarly: true })
    const previous = this.#received.get(from)
    if (issues !== undefined && previous?.isReadable !== false) {
      const problem = `${v.getDotPath(issues[0]) ?? 'it'} must be ${issues[0].expected}`
      this.#ctx.log.warn(`the report of the sidecar "${from.name}" cannot be read: ${problem}`)
    }
    const isReadable = issues === undefined
    const report = isReadable ? output : (previous?.report ?? null)
    this.#received.set(from, { report, isReadable, at: this.#ctx.clock.now() })
  }

  /** Sorted by name. A successor comes before its draining predecessor. */
  all(): SidecarView[] {
    const keyOf = ({ name, namespace, id, state }: SidecarView): string =>
      [name, namespace, id, Number(state === 'draining')].join(' ')
    return this.#instances()
      .flatMap((instance) => this.#describe(instance) ?? [])
      .toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
  }

  list(): { sidecars: SidecarRow[]; omittedCount: number } {
    const { sidecars, omittedCount } = limit(this.all(), maxListed)
    // Parsing drops the lists of each report.
    return { sidecars: sidecars.map((one) => v.parse(SidecarRow, one)), omittedCount }
  }

  /** @throws SETTEE_HTTP_NOT_FOUND. */
  show(key: string): { sidecars: SidecarView[]; omittedCount: number } {
    const found = this.all().filter(({ name, id, instance }) => [name, id, instance].includes(key))
    if (found.length > 0) return limit(found, maxShown)
    const message = `no connected sidecar has the name or id "${key}"; see settee mesh list`
    throw bootError('SETTEE_HTTP_NOT_FOUND', message)
  }

  #describe(instance: Instance): SidecarView | undefined {
    const received = this.#received.get(instance)
    if (received === undefined) return undefined
    const { name, namespace, id, lineageId = id, ip, zone, version } = instance
    const { report, at: reportedAt } = received
    const state = stateOf(received, this.#ctx.clock.now())
    return {
      name,
      namespace,
      id: lineageId,
      instance: id,
      ip,
      zone,
      version,
      state,
      reportedAt,
      report,
    }
  }
}

function stateOf({ report, isReadable, at }: Received, now: number): SidecarView['state'] {
  if (now - at > silentAfterMs) return 'silent'
  if (!isReadable) return 'unreadable'
  return report!.isDraining ? 'draining' : 'serving'
}

function limit(all: SidecarView[], max: number): { sidecars: SidecarView[]; omittedCount: number } {
  if (all.length <= max) return { sidecars: all, omittedCount: 0 }
  const isFine = (one: SidecarView) =>
    Number(one.state === 'serving' && problemsOf(one).length === 0)
  const sidecars = all.toSorted((a, b) => isFine(a) - isFine(b)).slice(0, max)
  return { sidecars, omittedCount: all.length - max }
}
