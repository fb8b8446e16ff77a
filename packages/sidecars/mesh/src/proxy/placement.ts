/** Where an attempt runs. A connection that is bound to a client keeps this for later requests. */
import type { Candidate } from '@settee/rpc/internal/routing'
import type { RouteConfig } from '../config/model.ts'
import type { Cluster, Member } from '../upstream/cluster.ts'
import type { Upstream } from '../upstream/upstream.ts'

export interface Placement {
  readonly upstream: Upstream
  readonly cluster: Cluster
  readonly candidate: Candidate<Member>
  /** The routing tag for which the endpoint was chosen, and whether it was strict; or empty. */
  readonly tagKey: string
}

/** Keeps a route with weights at the upstream that it has chosen before. */
export function findTargetAmong(
  placements: readonly Placement[],
  { to }: RouteConfig,
): Upstream | undefined {
  const isTarget = ({ config, isClosed }: Upstream): boolean =>
    !isClosed && to.some(({ upstream, weight }) => upstream === config.name && weight > 0)
  return placements.find(({ upstream }) => isTarget(upstream))?.upstream
}
