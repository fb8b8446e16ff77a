/**
 * One shard: its servers (replicas.ts) and its transactions (local-transaction.ts, branches.ts).
 */
import { processLogger, type Clock, type Logger } from '@settee/kit/internal'
import { shardResourceId } from '@settee/tx/internal/resource'
import type { EngineOptions, Limits, ShardPools } from '../engine/options.ts'
import type { Shard } from '../engine/components.ts'
import type { DialectName } from '../engine/ports.ts'
import { joinBranches } from './branches.ts'
import { beginLocalTransaction } from './local-transaction.ts'
import { replicationQueries } from './positions.ts'
import { ReplicaSet } from './replicas.ts'
import { openServer, type DatabaseServer } from './server.ts'

export interface ShardOptions {
  readonly dialect: DialectName
  readonly rulesName: string
  readonly name: string
  readonly pools: ShardPools<object>
  readonly tx?: EngineOptions<object>['tx'] | undefined
  readonly limits: Pick<Limits, 'connectTimeoutMs' | 'replicaWaitMs'>
  readonly clock: Clock
  readonly isProbe?: boolean
  /** Logs changes of a server's role or health. Default: process warnings. */
  readonly logger?: Logger | undefined
}

/**
 * Connects only on first use, does not keep the process alive, and does not modify the pools.
 * @throws SETTEE_DBPROXY_BAD_OPTION if `tx` already knows other servers by these names.
 */
export function openShard(options: ShardOptions): Shard {
  const { dialect, name, pools, tx, clock, logger = processLogger.component('dbproxy') } = options
  const { connectTimeoutMs, replicaWaitMs } = options.limits
  const allPools = 'replicas' in pools ? [pools.primary, ...pools.replicas] : [pools]
  const servers = allPools.map((pool) =>
    openServer(dialect, name, pool, { connectTimeoutMs, clock }),
  )
  const probeOptions = { connectTimeoutMs, responseTimeoutMs: connectTimeoutMs, clock }
  const probeOf = ({ pool }: DatabaseServer): DatabaseServer =>
    openServer(dialect, name, pool, probeOptions)
  const members = servers.map((server) => ({ server, probe: probeOf(server) }))
  const setOptions = {
    name,
    replicationQueries: replicationQueries[dialect],
    replicaWaitMs,
    clock,
    logger,
  }
  const replicaSet =
    allPools.length > 1 ? new ReplicaSet({ ...setOptions, servers: members }) : undefined
  const shard: Shard = {
    name,
    get primary() {
      return replicaSet?.primary ?? servers[0]!
    },
    hasReplicas: replicaSet !== undefined,
    servers: () => replicaSet?.status() ?? [],
    ready: async () => replicaSet?.ready(),
    findReplica: async () => replicaSet?.findReplica(),
    suspect: (server) => replicaSet?.suspect(server),
    begin: (run, begin, pipeline) => beginLocalTransaction(dialect, branches, run, begin, pipeline),
    async close() {
      replicaSet?.close()
      await Promise.all(members.flatMap(({ server, probe }) => [server.close(), probe.close()]))
      await branches?.close()
    },
  }
  const resourceId = shardResourceId(options.rulesName, name)
  const branches =
    tx && joinBranches(tx, { dialect, resourceId, servers, shard, isProbe: options.isProbe })
  return shard
}
