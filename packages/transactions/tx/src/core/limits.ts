/**
 * The limits of the coordinator's core. A request that exceeds a limit gets a refusal that names
 * it. Only the texts of reasons and errors are truncated silently.
 */

import {
  checkOptionNames,
  countOrZeroRange,
  countRange,
  durationOrZeroRange,
  durationRange,
  numberOptions,
  type NumberOptionTable,
} from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { maxSmallContextLength } from '../protocol/large-context.ts'

export interface CoordinatorOptions {
  /**
   * The maximum number of transactions that have begun and are not yet in the history. Default
   * 100,000.
   */
  readonly maxActiveTransactions?: number
  /** Default 10,000. */
  readonly maxBranchesPerTransaction?: number
  /** Rows that one branch may lock. Default 500,000. */
  readonly maxLockKeysPerBranch?: number
  /**
   * Size of a branch's applicationData in UTF-16 units. Default 64,000, as in Seata. A TCC branch of
   * Settee's client may be larger, and then counts towards `maxContextMemoryBytes`.
   */
  readonly maxApplicationDataLength?: number
  /** Length of names and ids in UTF-16 units. Default 2,000. */
  readonly maxNameLength?: number
  /** Longest timeout of a transaction, in ms. Default 24 h. */
  readonly maxTimeoutMs?: number
  /** The length at which reasons and error texts are truncated, in UTF-16 units. Default 1,000. */
  readonly maxReasonLength?: number
  /** The number of finished transactions that are kept with all details. Default 2,000. */
  readonly maxFinishedTransactions?: number
  /**
   * The number of older finished transactions for which only the outcome is remembered, at about
   * 250 B each. Default 20,000. After that, the status alone is remembered for ten more minutes.
   */
  readonly maxRememberedEnds?: number
  /** Size of a branch's report of dirty rows, in UTF-16 units. Default 1 Mi. */
  readonly maxDirtyLength?: number
  /** Timeline entries of one transaction. Default 64, at least 3. */
  readonly maxTimelineEntries?: number
  /**
   * How long after the transaction's timeout an XA resource may respond with XAER_NOTA (unknown
   * branch) before the branch counts as ended, in ms. A single server must also have run for this
   * long since its start. Default 60,000.
   */
  readonly xaerNotaRetryTimeoutMs?: number
}

export type CoordinatorLimits = Required<CoordinatorOptions>

const table: NumberOptionTable<keyof CoordinatorOptions> = {
  maxActiveTransactions: [100_000, countOrZeroRange],
  maxBranchesPerTransaction: [10_000, countRange],
  maxLockKeysPerBranch: [500_000, countRange],
  maxApplicationDataLength: [maxSmallContextLength, countOrZeroRange],
  maxNameLength: [2_000, countRange],
  maxTimeoutMs: [24 * 3_600_000, durationRange],
  maxReasonLength: [1_000, countOrZeroRange],
  maxFinishedTransactions: [2_000, countOrZeroRange],
  maxRememberedEnds: [20_000, countOrZeroRange],
  maxDirtyLength: [2 ** 20, countOrZeroRange],
  maxTimelineEntries: [64, { ...countRange, min: 3 }],
  xaerNotaRetryTimeoutMs: [60_000, durationOrZeroRange],
}

/** Fills in the defaults. Throws SETTEE_TX_BAD_OPTION. */
export function resolveLimits(options: CoordinatorOptions = {}): CoordinatorLimits {
  checkOptionNames('limits', options, table, badOption)
  return numberOptions('limits.', options, table, badOption)
}
