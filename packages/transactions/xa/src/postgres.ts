/** PostgreSQL in XA mode, through `pg`. */
import { openPostgresXaGuard } from '@settee/at/internal/proxy/postgres'
import { createStatementWatch } from '@settee/drivers/internal'
import {
  addTransaction,
  interceptPool,
  isDriverPool,
  resourceIdsOf,
  type AtPool,
  type PgMode,
  type PgPool,
} from '@settee/drivers/internal/postgres'
import { checkDriver } from '@settee/drivers/internal/versions'
import { badOption, refuseLatePool, type TransactionHost } from '@settee/tx/internal/resource'
import { createFinishedCheck, guardOptionsOf, limitsOf, type XaOptions } from './environment.ts'
import { XaClient, type PostgresEnvironment } from './postgres/client.ts'
import { PostgresDatabase } from './postgres/database.ts'
import { createPlanner } from './postgres/plan.ts'
import { watchTimeouts } from './postgres/timeouts.ts'
import { XaResource } from './resource.ts'

export type { XaOptions } from './environment.ts'

/** The pool, with `transaction(fn)`: BEGIN, `fn` once, and COMMIT, or ROLLBACK when it throws. */
export type XaPool<Pool extends PgPool> = AtPool<Pool>

/**
 * Puts a `pg` Pool under the global transactions of `tx`. The pool is modified in place. Inside a
 * global transaction, each local transaction and each standalone statement is prepared instead of
 * committed. Its rows stay locked and invisible until the global transaction ends, even for later
 * branches of the same transaction.
 *
 * ```ts
 * const pool = xa(tx, new pg.Pool({ database: 'orders' }))
 * pool.on('error', (error) => console.warn(error.message))
 * await tx.run({ name: 'purchase' }, () => pool.query('INSERT INTO orders VALUES ($1)', [id]))
 * ```
 *
 * The server needs `max_prepared_transactions`, and the database the table of
 * `postgresBarrierDdl()`. The application remains responsible for ending the pool. Based on
 * DataSourceProxyXA in org.apache.seata.
 *
 * @throws SETTEE_DRIVER_UNSUPPORTED for an unsupported release of the driver.
 * @throws SETTEE_TX_BAD_OPTION, also if the pool is already under global transactions.
 */
export function xa<Pool extends PgPool>(
  tx: TransactionHost,
  pool: Pool,
  options: XaOptions = {},
): XaPool<Pool> {
  if (!isDriverPool(pool)) throw badOption('xa() of settee/xa/postgres takes a Pool of pg')
  checkDriver(pool, 'pg')
  refuseLatePool('xa()')
  const { resources } = tx
  const limits = limitsOf(resources, options)
  const ids = resourceIdsOf(pool, options.resourceId)
  const { resourceId } = ids
  const database = new PostgresDatabase(pool, limits.answers)
  const guard = openPostgresXaGuard(
    guardOptionsOf(resources, options, { ...limits, resourceId }),
    pool,
  )
  const environment: PostgresEnvironment & PgMode = {
    ...resources,
    resourceId,
    limits,
    database,
    guard,
    resource: new XaResource(database, {
      ...resources,
      ...limits,
      ...ids,
      identity: database.identity,
      isFinished: createFinishedCheck(tx),
      onClose: guard.close,
    }),
    watch: createStatementWatch(resources, 'postgresql', resourceId),
    retryOnConflict: guard.retryOnConflict,
    planOf: createPlanner(),
    openClient: (session) => new XaClient(environment, session),
  }
  const { outsideWrites } = guard
  interceptPool(
    pool,
    Object.assign(() => environment, { outsideWrites }),
  )
  watchTimeouts(pool, (xid) => environment.resource.preventCommit(xid))
  resources.add(environment.resource)
  return addTransaction(environment, pool)
}
