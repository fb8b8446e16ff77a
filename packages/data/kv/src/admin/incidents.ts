/** The incidents of a store, which its nodes, its commands and a control plane report alike. */
import type { Incident } from '@settee/boot/internal'
import type { Clock, Logger } from '@settee/kit/internal'

export type Finding = Pick<Incident, 'id' | 'kind' | 'message' | 'values'>
export type OpenIncident = Omit<Incident, 'module'>

/** The share of a limit from which an operator is warned. */
export const warningShare = 0.8

export function findFillingRange(range: number, sizeBytes: number, maxBytes: number): Finding[] {
  if (sizeBytes < warningShare * maxBytes) return []
  const percent = Math.floor((100 * sizeBytes) / maxBytes)
  const message =
    `range ${range} of the key-value store is ${percent} % full, and at 100 % refuses new keys, ` +
    'leases and locks; delete keys, or raise --kv.max-range-size (maxRangeBytes) on every node'
  return [{ id: `kvFilling/${range}`, kind: 'kvFilling', message, values: { range, percent } }]
}

/** An incident that ends and begins again within this time is not logged again. */
const quietMs = 60_000

/** Remembers since when each finding has been open, and logs the new ones. */
export class OpenIncidents {
  all: readonly OpenIncident[] = []
  readonly #clock: Clock
  readonly #log: Pick<Logger, 'warn'>
  readonly #loggedMs = new Map<string, number>()

  constructor(clock: Clock, log: Pick<Logger, 'warn'>) {
    this.#clock = clock
    this.#log = log
  }

  update(findings: readonly Finding[]): void {
    const since = new Map(this.all.map((incident) => [incident.id, incident.since]))
    const nowMs = this.#clock.monotonic()
    for (const { id, message } of findings) {
      if (since.has(id) || nowMs < (this.#loggedMs.get(id) ?? -Infinity) + quietMs) continue
      this.#loggedMs.set(id, nowMs)
      this.#log.warn(message)
    }
    this.all = findings.map((finding) => ({
      ...finding,
      since: since.get(finding.id) ?? this.#clock.now(),
      page: '/kv',
    }))
  }
}
