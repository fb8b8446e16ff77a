/** Reports the collectors that the control plane cannot export to. */
import type { Incident, ModuleInstance } from '@settee/boot/internal'
import type { ExportState } from './exporter.ts'

/** The instance of the `observe` module. */
export interface ObserveInstance extends ModuleInstance {
  readonly exporters: readonly { readonly state: ExportState }[]
}

/** A shorter outage probably means that the collector is restarting. */
const minOutageMs = 60_000
/** Without a request for this long, nothing is being lost, and the collector may work again. */
const maxQuietMs = 600_000

/** Returns one incident for each collector, however many signals it receives. */
export function findExportIncidents(
  exporters: ObserveInstance['exporters'],
  now: number,
): Omit<Incident, 'module'>[] {
  const incidents = new Map<string, Omit<Incident, 'module'>>()
  for (const { state } of exporters) {
    const { collector, outage } = state
    if (outage === undefined || collector.isControlPlane || incidents.has(collector.name)) continue
    const { since, lastAt, problem } = outage
    if (lastAt - since < minOutageMs || now - lastAt > maxQuietMs) continue
    const { name } = collector
    incidents.set(name, {
      id: `observe:collector:${name}`,
      kind: 'collectorFails',
      message: `the control plane cannot export to the collector ${name}: ${problem}; check the collector, or the telemetry is lost`,
      values: { name, problem },
      since,
      page: '/',
    })
  }
  return [...incidents.values()]
}
