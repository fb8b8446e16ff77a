/**
 * The resources through which the proxy's clients join global transactions. The resource ids depend
 * only on the rules, so any proxy with the same rules serves phase two. For XA, see
 * ../shards/branches.ts.
 */
import { GlobalStatus, type Tx } from '@settee/tx/internal/client'
import type { Resource, ResourceHost } from '@settee/tx/internal/resource'
import type { Shard } from '../engine/components.ts'
import type { Engine } from '../engine/engine.ts'
import type { AtDatabase, BranchMode, Joins, Server } from '../engine/ports.ts'

export interface JoinOptions {
  readonly modes: readonly BranchMode[]
  /** AT: the maximum wait for a global lock, in ms. */
  readonly lockWaitMs: number
}

/** Adds the resources to `tx`, which closes them. Opens no connection to a database. */
export async function openJoins(engine: Engine, tx: Tx, options: JoinOptions): Promise<Joins> {
  const { modes, lockWaitMs } = options
  const host = tx.resources
  const databases: ((server: Server) => AtDatabase)[] = []
  if (modes.includes('at')) {
    const { openAtDatabase } = await (engine.dialect.name === 'postgres'
      ? import('../postgres/wire/at-branch.ts')
      : import('../mysql/wire/at-branch.ts'))
    for (const shard of engine.shards) {
      const resourceId = `dbproxy-at:${engine.rules.name}/${shard.name}`
      const atOptions = { ...host, resourceId, lockWaitWithRowLocksMs: lockWaitMs }
      const open = (server: Server): AtDatabase => openAtDatabase(server, atOptions)
      databases.push(addAtResource(host, shard, open))
    }
  }
  return {
    modes,
    isOpen: async (xid) => (await tx.getStatus(xid)) === GlobalStatus.Begin,
    holdCommit: engine.holdCommit!,
    openAt: (xid, { shard, server, link }, local) =>
      databases[shard]!(server).openBranch(xid, link, local),
  }
}

/** Adds one resource for the shard, whose phase two goes to the current primary. */
function addAtResource(
  host: ResourceHost,
  shard: Shard,
  open: (server: Server) => AtDatabase,
): (server: Server) => AtDatabase {
  const databases = new Map<Server, AtDatabase>()
  const databaseOf = (server: Server): AtDatabase =>
    databases.get(server) ?? databases.set(server, open(server)).get(server)!
  const current = (): Promise<Resource> =>
    shard.ready().then(() => databaseOf(shard.primary).resource)
  host.add({
    ...databaseOf(shard.primary).resource,
    commitBranch: async (...args) => (await current()).commitBranch(...args),
    rollbackBranch: async (...args) => (await current()).rollbackBranch(...args),
    deleteUndoLogs: async (...args) => (await current()).deleteUndoLogs(...args),
    findUndoLogs: async (...args) => (await current()).findUndoLogs!(...args),
    describeBranch: async (...args) => (await current()).describeBranch!(...args),
    async close() {
      await Promise.all(databases.values().map(({ resource }) => resource.close()))
    },
  })
  return databaseOf
}
