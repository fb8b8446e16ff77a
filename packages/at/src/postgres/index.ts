/** The hold on `pg` that XA mode shares; no promise of stability. */
export { refuseOnPool } from './at-client.ts'
export { addTransaction, interceptPool, isDriverPool, type AtPool } from './at-pool.ts'
export { limitPool } from './limited-pool.ts'
export type { ClientMode, Handled, PgMode } from './mode.ts'
export { inOwnTransaction } from './own-transaction.ts'
export { rawText, sqlState, transactionStatus, withConnection } from './pg-driver.ts'
export type { Connection, PgClient, PgPool, PgQuery, PgResult } from './pg-driver.ts'
export { checkBackslash } from './planner.ts'
export { openLike } from './pool-beside.ts'
export { defaultResourceId } from './postgres-resource.ts'
export {
  parseStatements,
  splitStatements,
  transactionPlan,
  type TransactionPlan,
} from './statement-kinds.ts'
export { isIntercepted, runOnce } from './at-pool.ts'
export { keepCalls, queryClassOf, queueOf } from './pg-internals.ts'
export type { DriverClient, DriverQuery, PlainQuery, PlainQueryClass } from './pg-internals.ts'
export type { PgModuleLike } from './pg-module.ts'
