/**
 * Represents a shard to the coordinator as one XA resource, whose phase two goes to the current
 * primary.
 *
 * A `Tx` keeps a resource until the `Tx` itself stops, and receives phase-two requests for the
 * resource until then. The resource therefore outlives the shard, and the next shard with the same
 * name takes it over.
 */
import { sourceBeside, type Mysql2Pool } from '@settee/drivers/internal/mysql'
import type { PgPool } from '@settee/drivers/internal/postgres'
import type { ResourceHost, TransactionHost } from '@settee/tx/internal/resource'
import {
  createFinishedCheck,
  limitsOf,
  MysqlDatabase,
  PostgresDatabase,
  XaResource,
} from '@settee/xa/internal'
import type { XaDatabase } from '@settee/xa/internal'
import type { Shard } from '../engine/components.ts'
import type { DialectName, Server } from '../engine/ports.ts'
import { badOption } from '../errors.ts'
import { barrierTable, openOwnTable } from './own-tables.ts'

export interface Branches {
  readonly resource: XaResource
  /** The database of the current primary. */
  database(): Promise<PostgresDatabase | MysqlDatabase>
  close(): Promise<void>
}

export interface BranchesOptions {
  readonly dialect: DialectName
  readonly resourceId: string
  readonly servers: readonly Server[]
  readonly shard: Pick<Shard, 'primary' | 'ready'>
  /** Whether `settee_barrier` must already exist. */
  readonly isProbe?: boolean | undefined
}

interface ResourceUser extends Omit<Branches, 'resource'> {
  readonly serverNames: string
}

interface Entry {
  readonly resource: XaResource
  readonly open: Set<ResourceUser>
  /** A shard that still uses the resource or, if there is none, the last shard that used it. */
  current: ResourceUser
}

const entriesByHost = new WeakMap<ResourceHost, Map<string, Entry>>()

/**
 * @throws SETTEE_DBPROXY_BAD_OPTION if this process already uses the resource id for other servers.
 */
export function joinBranches(tx: TransactionHost, options: BranchesOptions): Branches {
  const host = tx.resources
  const { resourceId } = options
  const user = createUser(host, options)
  const entries = entriesByHost.get(host) ?? new Map<string, Entry>()
  entriesByHost.set(host, entries)
  const entry = entries.get(resourceId) ?? addResource(tx, resourceId, user)
  entries.set(resourceId, entry)
  if (entry.open.size === 0) {
    void entry.current.close()
    entry.current = user
  } else if (entry.current.serverNames !== user.serverNames) {
    throw badOption(
      `this process already uses the resource "${resourceId}" for ${entry.current.serverNames}, and cannot also use it for ${user.serverNames}: ` +
        'its transactions would be completed on the wrong database; give these rules another name',
    )
  }
  entry.open.add(user)
  const close = (): Promise<void> => {
    entry.open.delete(user)
    entry.current = entry.open.values().next().value ?? entry.current
    return user.close()
  }
  return { resource: entry.resource, database: user.database, close }
}

function createUser(
  host: ResourceHost,
  { dialect, servers, shard, isProbe }: BranchesOptions,
): ResourceUser {
  const { answers } = limitsOf(host, {})
  const databases = new Map<Server, PostgresDatabase | MysqlDatabase>()
  const open = (server: Server): PostgresDatabase | MysqlDatabase => {
    const { pool, name } = server
    const openTable = isProbe ? undefined : () => openOwnTable(dialect, server, barrierTable)
    if (dialect === 'postgres') return new PostgresDatabase(pool as PgPool, answers, openTable)
    const source = sourceBeside(pool as Mysql2Pool)
    const database = source.address?.database
    if (database === undefined) throw badOption(`the pool of ${name} must name its database`)
    return new MysqlDatabase(source, database, answers, openTable)
  }
  const names = servers.map(({ name }) => name)
  return {
    serverNames: names.toSorted().join(', '),
    async database() {
      await shard.ready()
      const { primary } = shard
      if (!databases.has(primary)) databases.set(primary, open(primary))
      return databases.get(primary)!
    },
    async close() {
      const closing = [...databases.values()].map((database) => database.close())
      databases.clear()
      await Promise.allSettled(closing)
    },
  }
}

function addResource(tx: TransactionHost, resourceId: string, user: ResourceUser): Entry {
  const host = tx.resources
  const current = (): Promise<XaDatabase> => entry.current.database()
  const database: XaDatabase = {
    end: async (branch, ending, hasProof) => (await current()).end(branch, ending, hasProof),
    claim: async (branch, ending) => (await current()).claim(branch, ending),
    read: async (branch) => (await current()).read(branch),
    isPrepared: async (branch) => (await current()).isPrepared(branch),
    // Recovery of orphaned branches is left to the processes that still use the shard.
    listPrepared: async () => (entry.open.size === 0 ? [] : (await current()).listPrepared()),
    listExpired: async (...range) =>
      entry.open.size === 0 ? [] : (await current()).listExpired(...range),
    forget: async (ids) => (await current()).forget(ids),
    close: () => entry.current.close(),
  }
  const resource = new XaResource(database, {
    ...host,
    ...limitsOf(host, {}),
    resourceId,
    isFinished: createFinishedCheck(tx),
  })
  const entry: Entry = { resource, open: new Set(), current: user }
  host.add(resource)
  return entry
}
