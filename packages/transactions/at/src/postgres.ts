/**
 * PostgreSQL under global transactions, through `pg` or `postgres`.
 *
 * ```ts
 * import { at } from '@settee/at/postgres'
 *
 * const pool = at(tx, new pg.Pool({ database: 'order' }))
 * pool.on('error', (error) => console.warn(error.message))
 * await tx.run({ name: 'purchase' }, () => pool.query('UPDATE …')) // undone when the work throws
 * ```
 */
import {
  isDriverPool,
  isPgClient,
  isPostgresJs,
  type AtPool,
  type PgClientLike,
  type PgModuleLike,
  type PgPool,
  type PostgresJsLike,
} from '@settee/drivers/internal/postgres'
import type { OptionNames } from '@settee/kit/internal'
import { checkDriver } from '@settee/drivers/internal/versions'
import { txError, type ResourceHost, type TransactionHost } from '@settee/tx/internal/resource'
import { atOptionNames, checkAtOptions, wrapOnce } from './resource.ts'
import {
  createPostgresClientResource,
  createPostgresDriver,
  createPostgresJsResource,
  createPostgresResource,
  type PostgresOptions,
} from './postgres/postgres-resource.ts'

export type { DirtyReport } from './dirty-report.ts'
export { retryOnLockConflict } from './retry-on-lock-conflict.ts'
export type { AtPool } from '@settee/drivers/internal/postgres'
export { postgresUndoLogDdl } from './postgres/undo-table.ts'
export type { SeataNamespace } from './undo/jackson-codec.ts'

/** The options of AT mode for PostgreSQL. */
export type PostgresAtOptions = Omit<PostgresOptions, keyof ResourceHost | 'register'>

const optionNames: OptionNames<PostgresAtOptions> = {
  ...atOptionNames,
  undoLogTable: true,
  maxPlanBytes: true,
}

/**
 * Puts a `pg` Pool under the global transactions of `tx`. Changes that the pool makes inside a
 * global transaction are undone if that transaction rolls back.
 *
 * ```ts
 * const pool = at(tx, new pg.Pool({ database: 'orders' }))
 * pool.on('error', (error) => console.warn(error.message))
 * await tx.run({ name: 'purchase' }, () => pool.query('INSERT INTO orders VALUES ($1)', [id]))
 * ```
 *
 * Returns the same pool, with `transaction(fn)` added. The database needs the table that
 * {@link postgresUndoLogDdl} defines; the coordinator need not be reachable yet. The application is
 * responsible for ending the pool. By default a statement waits up to 10,000 ms for rows of other
 * transactions, and may change 10,000 rows. Seata's equivalent: DataSourceProxy in org.apache.seata.
 *
 * @throws SETTEE_DRIVER_UNSUPPORTED for a release of the driver that is not supported.
 * @throws SETTEE_TX_BAD_OPTION when the pool is already under global transactions.
 */
export function at<Pool extends PgPool>(
  tx: TransactionHost,
  pool: Pool,
  options?: PostgresAtOptions,
): AtPool<Pool>
/** Puts a single `pg` Client, or the `sql` function of `postgres`, under global transactions. */
export function at<Connection extends PgClientLike | PostgresJsLike>(
  tx: TransactionHost,
  connection: Connection,
  options?: PostgresAtOptions,
): Connection
export function at(
  { resources }: TransactionHost,
  target: PgPool | PgClientLike | PostgresJsLike,
  options: PostgresAtOptions = {},
): unknown {
  checkAtOptions('at()', options, optionNames)
  const register = resources.add.bind(resources)
  return wrapOnce(resources, target, () => open(target, { ...options, ...resources, register }))
}

/**
 * Wraps the module `pg` so that every connection it opens has AT mode. Use it for an ORM that opens
 * its own connections: pass the result as the option `driver` of TypeORM, `_driver` of Knex or
 * `dialectModule` of Sequelize.
 */
export function atDriver<Module extends PgModuleLike>(
  { resources }: TransactionHost,
  module: Module,
  options: PostgresAtOptions = {},
): Module {
  if (!('Client' in module && 'Pool' in module)) {
    throw txError('SETTEE_TX_BAD_OPTION', 'atDriver() of settee/at/postgres takes the module of pg')
  }
  checkAtOptions('atDriver()', options, optionNames)
  checkDriver(module, 'pg')
  const register = resources.add.bind(resources)
  return createPostgresDriver({ ...options, ...resources, module, register })
}

function open(target: PgPool | PgClientLike | PostgresJsLike, options: PostgresOptions): unknown {
  // Old releases of postgres fail `isPostgresJs`, but must still get the error about their version.
  if (typeof target === 'function' && 'unsafe' in target) checkDriver(target, 'postgres')
  else if (isPgClient(target) || isDriverPool(target)) checkDriver(target, 'pg')
  if (isPostgresJs(target)) return createPostgresJsResource({ ...options, sql: target }).sql
  if (isPgClient(target)) return createPostgresClientResource({ ...options, client: target }).client
  if (isDriverPool(target)) return createPostgresResource({ ...options, pool: target }).pool
  throw txError(
    'SETTEE_TX_BAD_OPTION',
    'at() of settee/at/postgres takes a Pool or Client of pg, or the sql function of postgres; ' +
      'for an ORM that opens its own connections, pass the pg module to atDriver()',
  )
}
