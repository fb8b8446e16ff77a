/** Gives the modules of a control plane its SQL tables, and the store of rows in them. */
import type { Replica } from '@settee/journal/internal'
import { DelayedRemoval, openSqlite, SqlRowStore, Tables } from '@settee/journal/internal/tables'
import type { RowStore, TableDatabase } from '@settee/journal/internal/tables'
import { messageOf } from '@settee/kit/internal'
import type { Cluster } from './cluster.ts'
import type { AppContext } from './module.ts'

/** A cluster whose journal may be in a database. */
export interface ClusterWithTables extends Cluster {
  /** Connects at the first statement. Returns undefined with the Raft journal. */
  openTables?(): TableDatabase | undefined
}

interface SharedTables {
  readonly tables: Tables | undefined
  readonly removals: DelayedRemoval[]
}

const sharedKey = Symbol.for('settee.tables')

/**
 * Returns the tables in the journal's PostgreSQL or MySQL, or in SQLite for a single server (in
 * memory without `--data`). Returns undefined with the Raft journal. Opens nothing.
 */
export function tablesOf(ctx: AppContext): Tables | undefined {
  return shareTables(ctx).tables
}

/**
 * Returns the store for the rows that the state of `replica` refers to. Its `remove` resolves
 * immediately, and takes effect when no backup or repair can need the rows. Call it once in a
 * process, because all rows have one key space.
 */
export function openRowStore(
  ctx: AppContext,
  replica: Pick<Replica<never, unknown>, 'stats' | 'requestSnapshot'>,
): RowStore | undefined {
  const { tables, removals } = shareTables(ctx)
  if (tables === undefined) return undefined
  const snapshots = {
    readIndexes: () => replica.stats().journal,
    request: () => replica.requestSnapshot?.(),
  }
  const store = new DelayedRemoval(new SqlRowStore(tables), {
    clock: ctx.clock,
    isHeld: () => tables.isHeld,
    ...(!tables.isShared && ctx.dataDir !== null && { snapshots }),
    onFailed: (error) => ctx.log.warn(`unused rows are not removed yet: ${messageOf(error)}`),
  })
  removals.push(store)
  return store
}

function shareTables(ctx: AppContext): SharedTables {
  return ctx.share<SharedTables>(sharedKey, () => {
    const cluster: ClusterWithTables | undefined = ctx.cluster
    const database = cluster === undefined ? openSqlite(ctx.dataDir) : cluster.openTables?.()
    const value: SharedTables = { tables: database && new Tables(database), removals: [] }
    const stop = async (): Promise<void> => {
      for (const removal of value.removals) removal.stop()
      await value.tables?.close()
    }
    return { name: 'tables', value, instance: { stop } }
  })
}
