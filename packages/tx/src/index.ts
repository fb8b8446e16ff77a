export { barrier, type Barrier, type BarrierKey } from './barrier/barrier.ts'
export type { BarrierDatabase } from './barrier/drivers.ts'
export { mysqlBarrierDdl, postgresBarrierDdl } from './barrier/table.ts'
export {
  defineBranch,
  type BranchDefinition,
  type BranchKey,
  type JoinOptions,
} from './client/function-branch.ts'
export { runWithXid } from './client/propagation-context.ts'
export type { Propagation } from './client/propagation.ts'
export { transactions } from './client/transactions.ts'
export { createTx, type Tx, type TxOptions, type TxRunOptions } from './client/tx.ts'
export { txErrors, type TxErrorCode } from './errors.ts'
export { GlobalStatus } from './protocol/status.ts'
