/**
 * SQLite under global transactions, through `node:sqlite`.
 *
 * ```ts
 * import { at } from '@settee/at/sqlite'
 *
 * const pool = at(tx, new DatabaseSync('order.sqlite'))
 * await tx.run({ name: 'purchase' }, () => pool.query('UPDATE …')) // undone when the work throws
 * ```
 */
import type { DatabaseSync } from 'node:sqlite'
import { checkOptionNames, type OptionNames } from '@settee/kit/internal'
import {
  badOption,
  refuseLatePool,
  txError,
  type ResourceHost,
  type TransactionHost,
} from '@settee/tx/internal/resource'
import { wrapOnce } from './resource.ts'
import type { SqlitePool } from './sqlite/sqlite-pool.ts'
import { createSqliteResource, type SqliteResourceOptions } from './sqlite/sqlite-resource.ts'
import { createWrappedView, guardSqlitePool, guardWrites } from '@settee/drivers/internal/guard'

export type { DirtyReport } from './dirty-report.ts'
export { retryOnLockConflict } from './retry-on-lock-conflict.ts'
export type { SqliteClient, SqliteQueries } from './sqlite/sqlite-client.ts'
export type { SqlitePool } from './sqlite/sqlite-pool.ts'

/** The options of AT mode for SQLite. */
export type SqliteAtOptions = Omit<SqliteResourceOptions, 'database' | keyof ResourceHost>

const optionNames: OptionNames<SqliteAtOptions> = {
  resourceId: true,
  respectGlobalLocks: true,
  outsideTables: true,
  lockWaitMs: true,
  maxUndoLength: true,
  queueWaitMs: true,
  maxWaiting: true,
  transactionMs: true,
  busyMs: true,
  statementCacheSize: true,
  onDirty: true,
}

/**
 * Puts a `node:sqlite` database under the global transactions of `tx`, and returns a pool with the
 * interface of a `pg` Pool.
 *
 * ```ts
 * const database = at(tx, new DatabaseSync('orders.db'))
 * await tx.run({ name: 'purchase' }, () => database.query('INSERT INTO orders VALUES ($1)', [id]))
 * ```
 *
 * Creates the undo table automatically. By default a statement waits up to 10,000 ms for rows of
 * other transactions. In a global transaction, write through the returned pool: a write
 * through `database` is refused.
 *
 * @throws SETTEE_TX_BAD_OPTION when the database is already under global transactions.
 */
export function at(
  { resources }: TransactionHost,
  database: DatabaseSync,
  options: SqliteAtOptions = {},
): SqlitePool {
  if (!('prepare' in database && 'location' in database)) {
    throw txError('SETTEE_TX_BAD_OPTION', 'at() of settee/at/sqlite takes a DatabaseSync')
  }
  refuseLatePool('at()')
  checkOptionNames('at()', options, optionNames, badOption)
  guardWrites()
  const { pool, resource } = wrapOnce(resources, database, () =>
    createSqliteResource({ ...options, ...resources, database: createWrappedView(database) }),
  )
  guardSqlitePool(pool)
  resources.add(resource)
  return pool
}
