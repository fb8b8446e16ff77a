/** The released names of the deprecated entry point `@settee/scheduler/durable`. Add none. */
export {
  /** @deprecated Not part of the supported API. */
  type Attempt,
  /** @deprecated Not part of the supported API. */
  BarrierCallTracker,
  /** @deprecated Not part of the supported API. */
  type BarrierInterceptor,
  /** @deprecated Not part of the supported API. */
  type Checkpoint,
  /** @deprecated Not part of the supported API. */
  configOf,
  /** @deprecated Not part of the supported API. */
  type DurableApi,
  /** @deprecated Not part of the supported API. */
  type DurableDesk,
  /** @deprecated Not part of the supported API. */
  endedProblem,
  /** @deprecated Not part of the supported API. */
  endedTrouble,
  /** @deprecated Not part of the supported API. */
  HandledRun,
  /** @deprecated Not part of the supported API. */
  interceptBarrier,
  /** @deprecated Not part of the supported API. */
  lengthOfEntries,
  /** @deprecated Not part of the supported API. */
  type Letter,
  /** @deprecated Not part of the supported API. */
  linkOf,
  /** @deprecated Not part of the supported API. */
  maxEntriesLength,
  /** @deprecated Not part of the supported API. */
  maxEntryBytes,
  /** @deprecated Not part of the supported API. */
  never,
  /** @deprecated Not part of the supported API. */
  type StoredSignal,
  /** @deprecated Not part of the supported API. */
  workerOf,
} from '../durable.ts'
export {
  /** @deprecated Not part of the supported API. */
  oversee,
  /** @deprecated Not part of the supported API. */
  type Overseer,
  /** @deprecated Not part of the supported API. */
  Passages,
} from '@settee/tx/internal/resource'
