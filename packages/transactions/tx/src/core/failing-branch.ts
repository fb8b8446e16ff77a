/**
 * Branches whose phase two keeps failing, which an operator can retry or resolve.
 *
 * Resolving ends a branch without a call, in the direction that was decided. It is journaled as a
 * successful attempt with the operator's reason as its text; a resource manager's success never has
 * a text.
 */
import { BranchStatus, BranchType } from '../protocol/status.ts'
import type { BranchOutcome } from './commands.ts'
import { resumedStatus, sagaCallOf } from './ending.ts'
import { nextBranches } from './phase-two.ts'
import { isCommitting, isFailed, isRetrying, isSaga } from './transaction.ts'
import type { Branch, Transaction } from './transaction.ts'

/**
 * The failing branches that block a transaction. There can be several only during a commit of AT
 * or XA branches, which are called concurrently.
 */
export function failingBranchesOf(transaction: Transaction): readonly Branch[] {
  const { status } = transaction
  if (isRetrying(status)) return nextBranches(transaction).filter((one) => one.failureCount > 0)
  if (!isFailed(status)) return []
  // The engine of a saga may have reported the failure before any call was made.
  if (isSaga(transaction)) return [transaction.sagaCall ?? sagaCallOf(transaction)]
  return nextBranches({ ...transaction, status: resumedStatus(status) })
}

/** The call that ends a saga has no branch id, so operators refer to it by the transaction id. */
export function displayIdOf(transaction: Transaction, { type, branchId }: Branch): string {
  return String(type === BranchType.SAGA && branchId < 0 ? transaction.transactionId : branchId)
}

export function directionOf({ status }: Transaction): 'commit' | 'rollback' {
  return isCommitting(resumedStatus(status)) ? 'commit' : 'rollback'
}

/** @param reason must not be empty. */
export function buildResolution(
  transaction: Transaction,
  { branchId }: Branch,
  reason: string,
): BranchOutcome {
  const status =
    directionOf(transaction) === 'commit'
      ? BranchStatus.PhaseTwo_Committed
      : BranchStatus.PhaseTwo_Rollbacked
  return { xid: transaction.xid, branchId, status, error: reason }
}
