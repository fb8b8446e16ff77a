/**
 * Stores when each incident began. Most modules derive their incidents from memory, so an incident
 * would otherwise begin anew with each restart and each new leader.
 */
import { createIncidentReader, defineModule } from '@settee/boot/internal'
import type { AppContext, Incident, InternalModuleInstance, Module } from '@settee/boot/internal'
import { documentsOf } from '@settee/config/internal/module'
import type { Timer } from '@settee/kit/internal'

/** An object that maps `MODULE/ID` to the start, in ms since the Unix epoch. @format */
const documentName = 'incident-starts'
const storeIntervalMs = 2000
/** After a start, an incident may return only when an application has reconnected and retried. */
const returnMs = 5 * 60_000
/** Only the oldest incidents are stored, so that the document stays small. */
const maxStoredCount = 500

/** List it after `config`. */
export const incidentAges: Module = defineModule({
  name: 'incident-ages',
  summary: 'Keeps the age of each incident across restarts.',
  create: (ctx) => (ctx.dataDir === null && ctx.cluster === undefined ? {} : new IncidentAges(ctx)),
})

class IncidentAges implements InternalModuleInstance {
  readonly leaderPorts = []
  readonly #ctx: AppContext
  readonly #readIncidents: () => unknown
  /** The starts of the open incidents. */
  #starts = new Map<string, number>()
  /** The incidents of the previous leader that have not returned yet. */
  #inherited = new Map<string, number>()
  #inheritedUntilMs = 0
  #timer: Timer | undefined
  #isStoring = false

  constructor(ctx: AppContext) {
    this.#ctx = ctx
    this.#readIncidents = createIncidentReader(ctx)
  }

  async start(): Promise<void> {
    const stored = JSON.parse(this.#readDocument()) as Record<string, number>
    this.#inherited = new Map(Object.entries(stored))
    this.#inheritedUntilMs = this.#ctx.clock.monotonic() + returnMs
  }

  async open(): Promise<void> {
    this.#timer = this.#ctx.clock.after(storeIntervalMs, () => {
      this.#store()
      void this.open()
    })
  }

  async close(): Promise<void> {
    this.#timer?.cancel()
  }

  dateIncidents(incidents: readonly Incident[]): readonly Incident[] {
    if (this.#ctx.clock.monotonic() > this.#inheritedUntilMs) this.#inherited.clear()
    const starts = new Map<string, number>()
    const dated = incidents.map((incident) => {
      const key = `${incident.module}/${incident.id}`
      const known = this.#starts.get(key) ?? this.#inherited.get(key) ?? Infinity
      this.#inherited.delete(key)
      starts.set(key, Math.min(incident.since, known))
      return { ...incident, since: starts.get(key)! }
    })
    this.#starts = starts
    return dated
  }

  #readDocument(): string {
    return documentsOf(this.#ctx).own.read(documentName) ?? '{}'
  }

  #store(): void {
    if (this.#isStoring) return
    this.#readIncidents()
    const oldest = [...this.#inherited, ...this.#starts]
      .toSorted(([oneKey, one], [otherKey, other]) => one - other || (oneKey < otherKey ? -1 : 1))
      .slice(0, maxStoredCount)
    const content = JSON.stringify(Object.fromEntries(oldest))
    if (content === this.#readDocument()) return
    // After a failure, the next round tries again.
    this.#isStoring = true
    void documentsOf(this.#ctx)
      .own.write(documentName, content)
      .catch(this.#ctx.log.debug)
      .finally(() => (this.#isStoring = false))
  }
}
