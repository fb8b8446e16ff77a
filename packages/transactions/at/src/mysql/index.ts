/** AT mode on the MySQL connections of the database proxy, and released names. Not a stable API. */
export { analyzeMysql } from './analyze-sql.ts'
export { createAtConnection } from './at-connection.ts'
export { openMysqlDatabase, type MysqlOptions } from './mysql-resource.ts'
export { resourceIdOf } from '../compat/mysql.ts'

// These names have been released here. Settee's own packages import them from `drivers`.
export {
  asSent,
  createOwnConnections,
  defaultQuoting,
  errnoOf,
  interceptMysql,
  isExecute,
  isIntercepted,
  isMysqlTarget,
  isPrepare,
  isQuery,
  queryCatalog,
  readsBinaryLog,
  rollbackSql,
  sourceBeside,
  withSession,
  writeLiteral,
  writeValues,
  type ApplicationSession,
  type AtConnection,
  type ExecuteCommand,
  type Mysql2Command,
  type Mysql2Connection,
  type Mysql2Packet,
  type Mysql2Pool,
  type Mysql2PoolLike,
  type MysqlSession,
  type MysqlSource,
  type QueryCommand,
  type QueryFactory,
  type ResultHeader,
  type SessionState,
  type StatementCall,
} from '@settee/drivers/internal/mysql'
export {
  createPlanner,
  modeOf,
  parseStatements,
  questionIn,
} from '@settee/drivers/internal/mysql-statements'
