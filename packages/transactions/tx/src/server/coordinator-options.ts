/** The options of the coordinator's shell, and the defaults of its limits. */
import type { Journal } from '@settee/journal/internal'
import {
  countRange,
  defaultMaxDisplacedIds,
  durationOrZeroRange,
  sizeRange,
} from '@settee/kit/internal'
import type { Clock, Meter, Random, SetteeError } from '@settee/kit/internal'
import type { TransactionArchive } from '../admin/archive.ts'
import type { BranchOutcome } from '../core/commands.ts'
import type { CoordinatorOptions } from '../core/limits.ts'
import type { LockQueueOptions } from '../core/lock-queue.ts'
import type { BranchCall, PhaseTwoOptions } from '../core/phase-two.ts'

export interface CoordinatorShellOptions {
  readonly journal: Journal
  readonly clock: Clock
  readonly random: Random
  /** Prefix of xids: `ip:port` under which clients reach this coordinator. */
  readonly address: () => string
  /** Makes a phase-two call. `done` is called once, even if no resource manager is connected. */
  readonly callBranch: (call: BranchCall, done: (outcome: BranchOutcome) => void) => void
  /**
   * Called when the journal has failed. No more requests are accepted, and the process should exit.
   */
  readonly onFailed: (error: SetteeError) => void
  /** Called when this process becomes the leader. */
  readonly onLead?: () => void
  /** Whether joint commits and idempotency keys may be stored. Default: always. */
  readonly hasFormat6?: (() => boolean) | undefined
  /** While it returns true, no transaction begins or times out, and no branch is called. */
  readonly isHeld?: (() => boolean) | undefined
  readonly meter?: Meter | undefined
  readonly archive?: TransactionArchive | undefined
  readonly core?: CoordinatorOptions
  readonly phaseTwo?: PhaseTwoOptions
  readonly lockQueue?: LockQueueOptions
  /** Transactions that may begin within a second. Default 100,000. */
  readonly maxBeginsPerSecond?: number
  /** The same limit for each application. Default 100,000. */
  readonly maxBeginsPerApplication?: number | undefined
  readonly maxRemembered?: number | undefined
  readonly maxContextMemoryBytes?: number | undefined
  /** Longest wait of a transaction manager for the end of phase two, in ms. Default 10,000. */
  readonly settleWaitMs?: number
  /** Bytes of journal growth after which a snapshot is written. Default 64 MiB. */
  readonly snapshotEveryBytes?: number
}

export const defaultContextMemoryBytes: number = 256 * 2 ** 20

export const limitTable = {
  maxBeginsPerSecond: [100_000, countRange],
  maxBeginsPerApplication: [100_000, countRange],
  maxRemembered: [defaultMaxDisplacedIds, { ...countRange, max: 50_000_000 }],
  // Escaping can double a context in a snapshot, which the journal limits to 1 GiB.
  maxContextMemoryBytes: [defaultContextMemoryBytes, { ...sizeRange, max: 384 * 2 ** 20 }],
  settleWaitMs: [10_000, durationOrZeroRange],
  snapshotEveryBytes: [64 * 2 ** 20, sizeRange],
} as const
