/** Internal exports for the application side of `@settee/saga`. They are not a stable API. */
export {
  BarrierCallTracker,
  interceptBarrier,
  interceptTransaction,
  openClients,
  resultCodec,
  type BarrierInterceptor,
  type OpenClient,
  type ResultCodec,
  type TransactionInterceptor,
  identifyTransaction,
  withinTransaction,
} from '@settee/tx/internal/resource'
export { jobClientOf, type EnqueueTransport } from './client/enqueuer.ts'
export { checkConfirmed, type SignalBranches } from './client/job-branch.ts'
export { encodeJobTrace } from './client/job-trace.ts'
export { configOf, linkOf } from './client/link.ts'
export { HandledRun, NotAttemptedError, type Attempt } from './client/run.ts'
export { checkId, checkSmallPayload, findNewIdProblem } from './protocol/call.ts'
export { fitsHeader, toHeaderKey } from './protocol/header-keys.ts'
export {
  endedProblem,
  lengthOfEntries,
  maxAwaitedIds,
  maxEntriesLength,
  maxEntryBytes,
  maxSignalsLength,
  never,
  watchWaitMs,
} from './protocol/durable.ts'
export type { Checkpoint, DurableApi, StoredSignal } from './protocol/durable.ts'
export { scheduleJobPrefix, parseJobName } from './protocol/job-name.ts'
export { stampOf, type Stamp } from './protocol/stamp.ts'
export { isRefusal } from './protocol/refusals.ts'
export { attachReport, scheduledIdOf, scheduledIdPrefix } from './protocol/reports.ts'
export { workerOf } from './shared-worker.ts'
export { workerHolderOf } from './worker-holder.ts'
