/** Connects the Nacos ports, which belong to config, to the registry. */
import type { Cluster, Module } from '@settee/boot/internal'
import { createNacosModule } from '@settee/config/internal/nacos'
import type { Clock } from '@settee/kit/internal'
import { directoryOf, staticInstancesOf } from '@settee/registry/internal/module'

/** The time in which the leader learns that a follower has stopped or died. */
const detectionMs = 3000
/** Java clients register again within 3 s of a reconnect, but the Python SDK only every 30 s. */
const moveMs = 40_000
/** Connections that close this long after the loss of a node may have passed through it. */
const lossPeriodMs = 30_000

/** The Nacos module. It must come after `config` and `registry` in the list of modules. */
export const nacos: Module = createNacosModule(async (ctx, { host, assertWritable }) => {
  const { serveNaming, sharedOf } = await import('@settee/registry/internal/nacos')
  const { cluster, clock, changes } = ctx
  return serveNaming({
    directory: directoryOf(ctx),
    host,
    persistent: {
      staticInstances: staticInstancesOf(ctx),
      changes,
      assertWritable,
      access: ctx.access,
    },
    updates: { store: sharedOf(ctx).instanceUpdates, changes, access: ctx.access },
    ...(cluster !== undefined && { reconnectMs: watchFollowers(cluster, clock) }),
    clock,
  })
})

/**
 * A client's connection also closes when the follower that forwards it stops. Returns a function
 * that gives the time for which the instances of a closed connection should now stay listed.
 */
function watchFollowers(cluster: Cluster, clock: Clock): () => number {
  const listReachable = () => cluster.peers.filter((one) => one.isReachable).map(({ id }) => id)
  let [reachable, lostAtMs] = [listReachable(), -Infinity]
  cluster.onChange(() => {
    const current = listReachable()
    if (reachable.some((id) => !current.includes(id))) lostAtMs = clock.monotonic()
    reachable = current
  })
  return () => (clock.monotonic() - lostAtMs < lossPeriodMs ? moveMs : detectionMs)
}
