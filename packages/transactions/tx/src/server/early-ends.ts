/**
 * Decides which end records need no flush of their own. Once the decision to commit is durable, a
 * crash that loses the end of a branch only repeats its commit.
 */
import type { ProposeOptions } from '@settee/journal/internal'
import type { BranchOutcome } from '../core/commands.ts'
import type { CoordinatorState } from '../core/state.ts'
import { findBranch } from '../core/transaction.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'

const forced: ProposeOptions = { reserve: true }
const early: ProposeOptions = { reserve: true, linger: true, early: true }

/** Returns the options for the record that holds `outcomes`. */
export function chooseEndOptions(
  state: CoordinatorState,
  outcomes: readonly BranchOutcome[],
): ProposeOptions {
  return outcomes.every((outcome) => mayBeRepeated(state, outcome)) ? early : forced
}

function mayBeRepeated(state: CoordinatorState, outcome: BranchOutcome): boolean {
  // A success with a text is an operator's resolution.
  if (outcome.status !== BranchStatus.PhaseTwo_Committed || outcome.error !== '') return false
  const transaction = state.transactions.get(outcome.xid)
  // After a failure, an operator may have seen the transaction, and must not see it come back.
  const isFirstAttempt =
    transaction?.status === GlobalStatus.Committing ||
    transaction?.status === GlobalStatus.AsyncCommitting
  const branch = isFirstAttempt ? findBranch(transaction, outcome.branchId) : undefined
  if (branch === undefined) return false
  // The next confirm with this key would be followed by a repetition of this one.
  if (branch.marks.orderKey !== undefined) return false
  // Seata's XA client reports a repeated commit as a failure, and a saga engine may reverse its own.
  return branch.type === BranchType.AT || branch.type === BranchType.TCC
}
