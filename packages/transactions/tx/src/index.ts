import './compat/at-mode.ts'
import './compat/peer-members.ts'

export { barrier, type Barrier, type BarrierKey } from './barrier/barrier.ts'
export type { BarrierDatabase } from './barrier/drivers.ts'
export type { RedisScript } from './barrier/redis.ts'
export { mysqlBarrierDdl, postgresBarrierDdl } from './barrier/table.ts'
export type { TransactionStatus } from './client/by-xid.ts'
export type { BusinessActionContext } from './client/callers-try.ts'
export { runWithXid } from './client/propagation-context.ts'
export type { Propagation } from './client/propagation.ts'
export { remoteTcc, type RemoteTccDefinition } from './client/remote-tcc.ts'
export { rollbackOf, type RollbackOutcome } from './client/rollback-outcome.ts'
export { tcc, type TccAction, type TccDefinition, type TccStep } from './client/tcc.ts'
export { transactions } from './client/transactions.ts'
export { createTx, type Tx, type TxOptions, type TxRunOptions } from './client/tx.ts'
export {
  mysqlUndoLogDdl,
  postgresUndoLogDdl,
  type AtPool,
  type MysqlAtOptions,
  type MysqlModuleLike,
  type MysqlTarget,
  type PostgresAtOptions,
  type PostgresClientAtOptions,
  type SeataNamespace,
  type SqliteAtOptions,
  type SqliteClient,
  type SqlitePool,
  type SqliteQueries,
} from './compat/at-mode.ts'
export {
  createXidInterceptor,
  injectXid,
  injectXidIntoMetadata,
  joinTransaction,
  xidOf,
  xidOfMetadata,
  type ArrivedHeaders,
  type GrpcMetadata,
  type GrpcModule,
} from './compat/xid.ts'
export { txErrors, type TxErrorCode } from './errors.ts'
export { GlobalStatus } from './protocol/status.ts'
