/** Prints what clients and operators saw during a scenario. */
import type { TestContext } from 'node:test'
import type { Client } from './client.ts'
import type { IncidentWatch } from './incident-watch.ts'
import type { Installation } from './installation.ts'

/** The times of the fault, as values of `performance.now()`. */
export interface FaultTimes {
  readonly beganAtMs: number
  readonly endedAtMs: number
}

const maxLogLines = 40

const isNotable = (line: string): boolean =>
  !line.includes('"level":"info"') || /"component":"(cluster|partition)"/.test(line)

const formatSeconds = (durationMs: number): string => `${(durationMs / 1000).toFixed(1)} s`

export function reportObservations(
  t: TestContext,
  clients: readonly Client[],
  incidents: IncidentWatch,
  { beganAtMs, endedAtMs }: FaultTimes,
): void {
  t.diagnostic(`the fault lasted ${formatSeconds(endedAtMs - beganAtMs)}`)
  for (const { name, acknowledged, errors } of clients) {
    const times = acknowledged.map(({ atMs }) => atMs).filter((atMs) => atMs > beganAtMs)
    const pauseMs = Math.max(...times.map((atMs, i) => atMs - (times[i - 1] ?? beganAtMs)))
    const resumedMs = times.find((atMs) => atMs > endedAtMs)! - endedAtMs
    const counts = Array.from(
      Map.groupBy(errors, (code) => code),
      ([code, { length }]) => `${length} × ${code}`,
    )
    t.diagnostic(
      `${name}: longest pause ${formatSeconds(pauseMs)}, first acknowledgement ` +
        `${formatSeconds(resumedMs)} after the fault, ${counts.join(', ') || 'no errors'}`,
    )
  }
  for (const [kind, { incident, firstAtMs, lastAtMs }] of incidents.sightings) {
    const [from, to] = [firstAtMs, lastAtMs].map((atMs) => formatSeconds(atMs - beganAtMs))
    t.diagnostic(`incident ${kind} from ${from} to ${to}: ${incident.message}`)
  }
}

export function reportLogs(t: TestContext, { nodes }: Installation): void {
  for (const { address, processes } of nodes) {
    for (const [i, { stderr }] of processes.entries()) {
      const lines = stderr.trim().split('\n').filter(isNotable).slice(-maxLogLines)
      t.diagnostic(`the log of ${address}, start ${i + 1}:\n${lines.join('\n')}`)
    }
  }
}
