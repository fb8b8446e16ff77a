/** The read-only handlers of the admin API, and the incidents for open circuit breakers. */
import type { ApiHandlers, Incident } from '@settee/boot/internal'
import { recentSeconds, type guardApi, type ResourceRow, type UnmatchedName } from '../api.ts'
import { retainedSeconds, lastSeconds, summarize } from '../core/resource-stats.ts'
import { notReportedError, type ServerState } from '../server/state.ts'
import { findCoverage } from './rule-coverage.ts'

/**
 * How long a breaker must stay open before it raises an incident. A breaker that closes sooner is
 * working as intended.
 */
const incidentAfterMs = 30_000

export function createHandlers(
  server: ServerState,
  unmatched: () => readonly UnmatchedName[],
): ApiHandlers<typeof guardApi.methods> {
  const { stats, now } = server
  return {
    resources: () => listResources(server),
    async rules(name) {
      const published = await server.rulesOf(name)
      return { ...published, ...findCoverage(server, name, published.rules) }
    },
    unmatched,
    seconds(name) {
      const trackedResource = stats.find(name, now())?.resources.get(name.resource)
      if (trackedResource === undefined)
        throw notReportedError(name, `the resource "${name.resource}"`)
      const seconds = lastSeconds(trackedResource, retainedSeconds, now())
      return { ...name, ...summarize(trackedResource, recentSeconds, now()), seconds }
    },
  }
}

function allResources({ stats, now }: ServerState) {
  return stats.applications(now()).flatMap(({ application, namespace, resources }) =>
    Array.from(resources, ([resource, tracked]) => ({
      application,
      resource,
      namespace,
      tracked,
    })),
  )
}

function listResources(server: ServerState): readonly ResourceRow[] {
  return allResources(server)
    .map(({ tracked, ...name }) =>
      Object.assign(name, summarize(tracked, recentSeconds, server.now())),
    )
    .toSorted((a, b) =>
      `${a.application} ${a.resource}` < `${b.application} ${b.resource}` ? -1 : 1,
    )
}

/**
 * Replaces lone surrogates, because `encodeURIComponent` would throw on them and break the whole
 * list of incidents.
 */
function encodeName(name: string): string {
  return encodeURIComponent(name.toWellFormed())
}

export function pageOf({
  application,
  namespace,
  resource,
}: Omit<UnmatchedName, 'nearest'>): string {
  return `/guard/${[application, resource].map(encodeName).join('/')}?namespace=${encodeName(namespace)}`
}

export function findOpenBreakers(server: ServerState): readonly Omit<Incident, 'module'>[] {
  return allResources(server).flatMap(({ application, namespace, resource, tracked }) => {
    const since = Math.min(
      ...Array.from(tracked.states.values(), (state) => state.openSinceMs ?? Infinity),
    )
    if (server.now() - since < incidentAfterMs) return []
    // A breaker without calls stays open because no probe can close it. It refuses nothing, so it
    // raises no incident.
    const { refusedCount, errorCount } = summarize(tracked, retainedSeconds, server.now())
    if (refusedCount + errorCount === 0) return []
    const page = pageOf({ application, namespace, resource })
    const message = `the circuit breaker of "${resource}" in "${application}" stays open; fix the failing dependency, or change the rule`
    return [
      {
        id: page,
        kind: 'openBreaker',
        message,
        values: { application, resource },
        since: Math.round(since),
        page,
      },
    ]
  })
}
