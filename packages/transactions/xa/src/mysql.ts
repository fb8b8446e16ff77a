/** MySQL and MariaDB in XA mode, through `mysql2`. */
import { openMysqlXaGuard } from '@settee/at/internal/proxy/mysql'
import { createStatementWatch, type OutsideWrites } from '@settee/drivers/internal'
import {
  interceptMysql,
  isIntercepted,
  isMysqlTarget,
  resourceIdOf,
  type ConnectAt,
  type Mysql2PoolLike,
} from '@settee/drivers/internal/mysql'
import { createPlanner } from '@settee/drivers/internal/mysql-statements'
import { checkDriver } from '@settee/drivers/internal/versions'
import { badOption, refuseLatePool, type TransactionHost } from '@settee/tx/internal/resource'
import { createFinishedCheck, guardOptionsOf, limitsOf, type XaOptions } from './environment.ts'
import { XaConnection, type MysqlEnvironment } from './mysql/connection.ts'
import { MysqlDatabase } from './mysql/database.ts'
import { createEngineCheck } from './mysql/engines.ts'
import { planStatements } from './mysql/plan.ts'
import { XaResource } from './resource.ts'

export type { XaOptions } from './environment.ts'

const maxPlans = 2000

/**
 * Puts a `mysql2` pool, with either API, under the global transactions of `tx`. The pool is
 * modified in place. Inside a global transaction, each local transaction and each standalone
 * statement is prepared instead of committed. Its rows stay locked and invisible until the global
 * transaction ends, even for later branches of the same transaction.
 *
 * ```ts
 * const pool = xa(tx, mysql.createPool({ database: 'orders' }))
 * await tx.run({ name: 'purchase' }, () => pool.execute('INSERT INTO orders VALUES (?)', [id]))
 * ```
 *
 * Requires MySQL 8.0.29 or MariaDB 10.5.2, and the table of `mysqlBarrierDdl()`. The application
 * remains responsible for ending the pool. Based on DataSourceProxyXA in org.apache.seata.
 *
 * @throws SETTEE_DRIVER_UNSUPPORTED for an unsupported release of the driver.
 * @throws SETTEE_TX_BAD_OPTION, also if the pool is already under global transactions.
 */
export function xa<Pool extends Mysql2PoolLike>(
  tx: TransactionHost,
  pool: Pool,
  options: XaOptions = {},
): Pool {
  // In older releases, a promise pool has `releaseConnection` only on its inner pool.
  if (!isMysqlTarget(pool) || !('releaseConnection' in Object('pool' in pool ? pool.pool : pool))) {
    throw badOption('xa() of settee/xa/mysql takes a pool of mysql2')
  }
  checkDriver(pool, 'mysql2')
  if (isIntercepted(pool)) throw badOption('the pool is already under global transactions')
  refuseLatePool('xa()')
  const { resources } = tx
  const limits = limitsOf(resources, options)
  const connectAt: ConnectAt = (session) => new XaConnection(environment, session)
  let xidOf: OutsideWrites['xidOf'] | undefined
  const outsideWrites = {
    isChecked: true,
    tracer: resources.tracer,
    xidOf: (text: unknown) => xidOf?.(text),
  }
  const source = interceptMysql(pool, Object.assign(connectAt, { outsideWrites }))
  const name = source.address?.database
  if (name === undefined || source.isAlone) {
    throw badOption('the pool of xa() must name its database, and be able to open connections')
  }
  const resourceId = resourceIdOf({ ...resources, ...options }, source.address)!
  const database = new MysqlDatabase(source, name, limits.answers)
  const guard = openMysqlXaGuard(
    guardOptionsOf(resources, options, { ...limits, resourceId }),
    source,
  )
  xidOf = (text) => guard.outsideWrites.xidOf(text)
  const environment: MysqlEnvironment = {
    ...resources,
    resourceId,
    limits,
    database,
    guard,
    resource: new XaResource(database, {
      ...resources,
      ...limits,
      resourceId,
      identity: database.identity,
      isFinished: createFinishedCheck(tx),
      onClose: guard.close,
    }),
    watch: createStatementWatch(resources, 'mysql', resourceId),
    planOf: createPlanner(maxPlans, planStatements),
    checkEngines: createEngineCheck(resources.clock),
  }
  resources.add(environment.resource)
  return pool
}
