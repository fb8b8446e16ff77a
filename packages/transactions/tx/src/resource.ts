/**
 * For packages that put a resource under global transactions, as `@settee/at` does with databases.
 */
export type { ChangedRow, ChangedRows, DirtyRow, DirtyRows, RepairChoice } from './api.ts'
export {
  interceptBarrier,
  resultCodec,
  type BarrierInterceptor,
  type ResultCodec,
} from './barrier/barrier.ts'
export { BarrierCallTracker } from './barrier/call-tracker.ts'
export {
  databaseOf as barrierDatabaseOf,
  type ConnectionOf as BarrierConnection,
  type Driver as BarrierDriver,
} from './barrier/drivers.ts'
export { describeDroppedTable, markOf, readMarksSql } from './barrier/sqlite-mark.ts'
export {
  idOf as barrierIdOf,
  isTableMissing,
  sanitizeName as barrierLabelOf,
} from './barrier/table.ts'
export { branchXid, lockOnlyXid } from '@settee/kit/internal'
export {
  createCarriedJoin,
  createJoin,
  defineBranch,
  type BranchDefinition,
  type BranchKey,
  type JoinOptions,
} from './client/function-branch.ts'
export { refuseLatePool } from './client/late-pool.ts'
export type {
  BranchPort,
  BranchRegistration,
  InternalRegistration,
  InternalResourceHost,
  Resource,
  ResourceHost,
  TransactionHost,
  UndoLogKey,
} from './client/resource.ts'
export type { DatabaseResource } from './client/resource-group.ts'
export {
  interceptTransaction,
  openClients,
  type OpenClient,
  type TransactionInterceptor,
} from './client/step-hook.ts'
export { runInNewBranch } from './client/tcc.ts'
export { instantOf } from './core/id-sequence.ts'
export { badOption, txError } from './errors.ts'
export { txMessageCatalog } from './message-catalog.ts'
export { longOf } from './protocol/fields.ts'
export {
  describeLockTable,
  formatConstraintTable,
  parseConstraintTable,
  removeConstraintLocks,
  type LockUse,
} from './protocol/constraint-lock.ts'
export { formatLockKeys, parseLockKeys } from './protocol/lock-key.ts'
export { decodeRepairDigest, repairChoices } from './protocol/repair.ts'
export { commitHoldResourceId, shardResourceId } from './protocol/snapshot.ts'
export type { SnapshotPort } from './client/snapshots.ts'
export { BranchStatus, BranchType } from './protocol/status.ts'
export { databaseOf } from './protocol/branch-location.ts'
export { anyName, anyNonAsciiKey, type ChangedColumns, type ReadRows } from './protocol/reads.ts'
export type { TrackedRead } from './client/read-set.ts'
export { identifyTransaction, withinTransaction } from './client/step-hook.ts'
