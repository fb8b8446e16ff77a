/** The hold on `mysql2` that XA mode shares; no promise of stability. */
export { analyzeMysql, parseStatements, questionIn } from './analyze-sql.ts'
export { modeOf } from './at-connection.ts'
export { errnoOf, queryCatalog } from './catalog.ts'
export { interceptMysql, isMysqlTarget, type Mysql2PoolLike } from './driver/intercept.ts'
export { isIntercepted, sourceBeside } from './driver/mysql2-pool.ts'
export type {
  ApplicationSession,
  AtConnection,
  MysqlSession,
  MysqlSource,
  SessionState,
  StatementCall,
} from './driver/session.ts'
export { rollbackSql } from './local-branch.ts'
export { createPlanner, resourceIdOf } from './mysql-resource.ts'
export { createOwnConnections } from './own-connections.ts'
export { withSession } from './undo-dialect.ts'
export { isExecute, isPrepare, isQuery, readsBinaryLog } from './driver/mysql2-driver.ts'
export type {
  ExecuteCommand,
  Mysql2Command,
  Mysql2Connection,
  Mysql2Packet,
  Mysql2Pool,
  QueryCommand,
  QueryFactory,
  ResultHeader,
} from './driver/mysql2-driver.ts'
export { asSent } from './driver/mysql2-text.ts'
export { defaultQuoting, writeLiteral, writeValues } from './driver/sql-literals.ts'
