/** The adapters of `mysql2` and `mariadb`. For Settee's own packages, not for applications. */
export { bindNames, queryCatalog, textOf, type CatalogRows } from './catalog.ts'
export { commitSql, rollbackSql } from './end-transaction.ts'
export {
  interceptModule,
  interceptMysql,
  isMysqlTarget,
  type Attach,
  type Mysql2PoolLike,
  type MysqlTarget,
} from './intercept.ts'
export { emitterBehind } from './mariadb-driver.ts'
export {
  callbackPoolOf,
  isExecute,
  cacheIfPrepare,
  isPrepare,
  isQuery,
  readsBinaryLog,
  type ExecuteCommand,
  type Mysql2Command,
  type Mysql2Connection,
  type Mysql2Packet,
  type Mysql2Pool,
  type QueryCommand,
  type QueryFactory,
  type ResultHeader,
  type ResultCallback,
} from './mysql2-driver.ts'
export { isIntercepted, sourceBeside } from './mysql2-pool.ts'
export { asSent } from './mysql2-text.ts'
export { createOwnConnections, withSession, type OwnConnections } from './own-connections.ts'
export { nonStrictModeSql, strictModeSql } from './own-settings.ts'
export { InternalSession } from './own-statements.ts'
export { createMysqlIdentity } from './identity.ts'
export { createRotatingSource, type RotatingSource } from './rotating-source.ts'
export { resourceIdOf } from './resource-id.ts'
export { errnoOf } from './server-errors.ts'
export {
  ServerStatus,
  type ApplicationSession,
  type AtConnection,
  type BoundValue,
  type ConnectAt,
  type MysqlAddress,
  type MysqlSession,
  type MysqlSource,
  type OwnSession,
  type RawResult,
  type RawValue,
  type SessionState,
  type StatementCall,
  type StatementResult,
  type StatementText,
} from './session.ts'
export { textLiteral } from './sql-literals.ts'
export type { InternalStatement } from './session.ts'
