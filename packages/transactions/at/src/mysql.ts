/**
 * MySQL and MariaDB under global transactions, through `mysql2` or `mariadb`.
 *
 * ```ts
 * import { at } from '@settee/at/mysql'
 *
 * const pool = at(tx, mysql.createPool({ database: 'order' }))
 * await tx.run({ name: 'purchase' }, () => pool.query('UPDATE …')) // undone when the work throws
 * ```
 */
import { isIntercepted, isMysqlTarget, type MysqlTarget } from '@settee/drivers/internal/mysql'
import type { OptionNames } from '@settee/kit/internal'
import { checkDriver } from '@settee/drivers/internal/versions'
import {
  badOption,
  txError,
  type ResourceHost,
  type TransactionHost,
} from '@settee/tx/internal/resource'
import { atOptionNames, checkAtOptions, wrapOnce } from './resource.ts'
import {
  createMysqlDriver,
  createMysqlResource,
  type MysqlOptions,
} from './mysql/mysql-resource.ts'

export type { DirtyReport } from './dirty-report.ts'
export { retryOnLockConflict } from './retry-on-lock-conflict.ts'
export type { MysqlTarget } from '@settee/drivers/internal/mysql'
export { mysqlUndoLogDdl } from './mysql/undo-table.ts'
export type { SeataNamespace } from './undo/jackson-codec.ts'

/** The options of AT mode for MySQL and MariaDB. */
export type MysqlAtOptions = Omit<MysqlOptions, keyof ResourceHost>

const optionNames: OptionNames<MysqlAtOptions> = {
  ...atOptionNames,
  database: true,
  undoLogTable: true,
  maxPlans: true,
}

/** The functions that the modules `mysql2`, `mysql2/promise` and `mariadb` have in common. */
export interface MysqlModuleLike {
  createConnection(...args: never[]): unknown
  createPool(...args: never[]): unknown
}

/**
 * Puts a pool or connection of `mysql2` or `mariadb` (callback or promise API) under the global
 * transactions of `tx`. The object is modified in place, so existing references cannot bypass AT
 * mode.
 *
 * ```ts
 * const pool = at(tx, mysql.createPool({ database: 'orders' }))
 * await tx.run({ name: 'purchase' }, () => pool.execute('INSERT INTO orders VALUES (?)', [id]))
 * ```
 *
 * The database needs the table that {@link mysqlUndoLogDdl} defines. By default a statement waits
 * up to 10,000 ms for rows of other transactions, and may change 10,000 rows. Seata's equivalent:
 * DataSourceProxy in org.apache.seata.
 *
 * @throws SETTEE_DRIVER_UNSUPPORTED for a release of the driver that is not supported.
 * @throws SETTEE_TX_BAD_OPTION when the pool is already under global transactions.
 */
export function at<Target extends MysqlTarget>(
  { resources }: TransactionHost,
  target: Target,
  options: MysqlAtOptions = {},
): Target {
  if (!isMysqlTarget(target)) {
    throw txError(
      'SETTEE_TX_BAD_OPTION',
      'at() of settee/at/mysql takes a pool or connection of mysql2 or mariadb; for an ORM that ' +
        'opens its own connections, pass the driver module to atDriver()',
    )
  }
  checkDriver(target, 'mysql2', 'mariadb')
  if (isIntercepted(target))
    throw badOption(
      'the pool is already under global transactions; pass each pool to at() or xa() only once',
    )
  checkAtOptions('at()', options, optionNames)
  const register = resources.add.bind(resources)
  return wrapOnce(resources, target, () =>
    createMysqlResource({ ...options, ...resources, pool: target, register }),
  )
}

/**
 * Wraps the module `mysql2` or `mariadb` so that every connection it opens has AT mode. Use it for
 * an ORM that opens its own connections: pass the result as the option `driver` of TypeORM,
 * `_driver` of Knex or `dialectModule` of Sequelize.
 */
export function atDriver<Module extends MysqlModuleLike>(
  { resources }: TransactionHost,
  module: Module,
  options: MysqlAtOptions = {},
): Module {
  if (!('createPool' in module && 'createConnection' in module)) {
    throw txError(
      'SETTEE_TX_BAD_OPTION',
      'atDriver() of settee/at/mysql takes the module of mysql2 or mariadb',
    )
  }
  checkDriver(module, 'mysql2', 'mariadb')
  checkAtOptions('atDriver()', options, optionNames)
  const register = resources.add.bind(resources)
  return createMysqlDriver({ ...options, ...resources, module, register })
}
