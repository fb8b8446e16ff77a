/**
 * The steps that end a transaction, shared by several commands: end branches, release locks, set
 * the final status, and move the transaction to the history. A failed transaction waits for an
 * operator instead.
 */
import { BranchType, GlobalStatus, type BranchStatus } from '../protocol/status.ts'
import { noBranchOptions } from './application-data.ts'
import { noLocks } from './lock-table.ts'
import type { Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import {
  isCommitting,
  isRollingBack,
  isSaga,
  isTimeoutRollback,
  needsPhaseTwo,
  type Branch,
  type Transaction,
} from './transaction.ts'

/** One command's time, and the effects it has collected so far. */
export interface Step {
  readonly now: number
  readonly effects: Effect[]
}

/**
 * Ends the branches that need no call, and the transaction if no branch is left. Otherwise phase
 * two continues with the open branches.
 *
 * @param calledBranch the branch whose call has returned, if nothing else has changed. The other
 *   branches, of which there may be thousands, are then not checked again.
 */
export function advance(
  state: CoordinatorState,
  transaction: Transaction,
  step: Step,
  calledBranch?: Branch,
): void {
  const isCommit = isCommitting(transaction.status)
  if (isCommit) {
    dropIdleBranches(
      state,
      transaction,
      step,
      calledBranch === undefined ? undefined : [calledBranch],
    )
  } else if (isRollingBack(transaction.status)) {
    dropTrailingIdleBranches(state, transaction, step)
  } else {
    return
  }
  if (transaction.sagaCall === null && transaction.openCount === 0) {
    finish(state, transaction, step, { status: finalStatus(transaction.status) })
    return
  }
  if (transaction.status === GlobalStatus.Committing && hasOnlyAtBranchesOpen(transaction)) {
    state.setStatus(transaction, GlobalStatus.AsyncCommitting)
    step.effects.push({
      kind: 'settled',
      xid: transaction.xid,
      status: GlobalStatus.Committed,
    })
  }
  // AT branches are committed concurrently, so the remaining open branches have already been
  // called.
  if (isCommit && calledBranch?.type === BranchType.AT) return
  step.effects.push({ kind: 'drive', xid: transaction.xid })
}

/**
 * Sets the direction of phase two. A commit releases the locks immediately, because AT changes are
 * already committed in the databases.
 */
export function setDirection(
  state: CoordinatorState,
  transaction: Transaction,
  step: Step,
  status: GlobalStatus,
): void {
  state.setStatus(transaction, status)
  if (isCommitting(status)) releaseLocks(state, transaction, transaction.branches, step)
}

/** AT branches have committed in phase one; only their undo logs are left to be deleted. */
export function hasOnlyAtBranchesOpen(transaction: Transaction): boolean {
  if (isSaga(transaction)) return false
  return transaction.branches.every((branch) => branch.isEnded || branch.type === BranchType.AT)
}

function finalStatus(status: GlobalStatus): GlobalStatus {
  if (isCommitting(status)) return GlobalStatus.Committed
  return isTimeoutRollback(status) ? GlobalStatus.TimeoutRollbacked : GlobalStatus.Rollbacked
}

/**
 * Ends the branches that need no call. Only for a commit, where no locks remain and order does not
 * matter.
 */
export function dropIdleBranches(
  state: CoordinatorState,
  transaction: Transaction,
  step: Step,
  branches: readonly Branch[] = transaction.branches,
): void {
  for (const branch of branches) {
    if (!branch.isEnded && !needsPhaseTwo(branch)) endBranch(state, transaction, branch, step)
  }
}

/**
 * Ends branches that need no call, from the last one backwards, and stops at the first that must be
 * rolled back. An earlier idle branch may own the lock of a row that a later branch has yet to
 * restore.
 */
function dropTrailingIdleBranches(
  state: CoordinatorState,
  transaction: Transaction,
  step: Step,
): void {
  for (let i = transaction.branches.length - 1; i >= 0; i--) {
    const branch = transaction.branches[i] as Branch
    if (branch.isEnded) continue
    if (needsPhaseTwo(branch)) return
    endBranch(state, transaction, branch, step)
  }
}

/** Marks `branch` as finished with phase two, and releases its locks. */
export function endBranch(
  state: CoordinatorState,
  transaction: Transaction,
  branch: Branch,
  step: Step,
): void {
  branch.isEnded = true
  transaction.openCount--
  // Another branch may keep the transaction open for long.
  if (state.largeContexts.size > 0 && state.largeContexts.has(branch.branchId))
    state.replaceContext(branch, '')
  releaseLocks(state, transaction, [branch], step)
}

/** Releases the locks of `branches`, with one effect for all of them. */
function releaseLocks(
  state: CoordinatorState,
  transaction: Transaction,
  branches: readonly Branch[],
  step: Step,
): void {
  if (branches.every(({ locks }) => locks.length === 0)) return
  if (!isCommitting(transaction.status) && transaction.status !== GlobalStatus.Committed) {
    const end = { endedAt: step.now, lastId: state.lastId }
    for (const { locks } of branches) state.undoneChanges.add(transaction, locks, end)
  }
  const releasedLocks = branches.flatMap(({ locks }) => locks)
  state.locks.release(releasedLocks)
  for (const branch of branches) branch.locks = noLocks
  step.effects.push({ kind: 'locksReleased', locks: releasedLocks })
}

/** Finishes the transaction: releases its locks and moves it to the history. */
export function finish(
  state: CoordinatorState,
  transaction: Transaction,
  step: Step,
  end: { readonly status: GlobalStatus; readonly reason?: string },
): void {
  const { status, reason = '' } = end
  state.setStatus(transaction, status)
  releaseLocks(state, transaction, transaction.branches, step)
  for (const branch of transaction.branches) {
    branch.isEnded = true
    state.replaceContext(branch, '')
    branch.marks = noBranchOptions
    branch.dirty = ''
    if (branch.sharesLocks) delete branch.sharesLocks
  }
  transaction.openCount = 0
  transaction.sagaCall = null
  transaction.isActive = false
  transaction.endedAt = step.now
  if (status === GlobalStatus.Committed) state.committedTotal++
  else if (isRolledBack(status)) state.rolledBackTotal++
  state.note(transaction, 'ended', { at: step.now, status, reason })
  state.archive(transaction)
  step.effects.push({ kind: 'settled', xid: transaction.xid, status })
}

function isRolledBack(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.Rollbacked ||
    status === GlobalStatus.TimeoutRollbacked ||
    status === GlobalStatus.Finished
  )
}

/**
 * Stops a transaction because retries cannot end one of its branches. The transaction keeps its
 * locks until an operator resumes or forgets it, so that no other transaction uses the possibly
 * inconsistent rows.
 */
export function fail(
  state: CoordinatorState,
  transaction: Transaction,
  step: Step,
  failure: { readonly status: GlobalStatus; readonly reason: string },
): void {
  const { status, reason } = failure
  state.setStatus(transaction, status)
  transaction.endedAt = step.now
  state.note(transaction, 'ended', { at: step.now, status, reason })
  step.effects.push({ kind: 'settled', xid: transaction.xid, status })
}

/** An attempt of phase two that failed. */
export interface BranchFailure {
  readonly branch: Branch
  /** The branch's status after the attempt. */
  readonly status: BranchStatus
  readonly error: string
}

/** Records a failed attempt in its branch. */
export function countFailure(state: CoordinatorState, failure: BranchFailure, now: number): void {
  const { branch } = failure
  branch.status = failure.status
  branch.failureCount++
  // After the clock was set back, a time in the future would hide the branch from the operator.
  branch.failingSince = Math.min(branch.failingSince ?? now, now)
  branch.lastError = state.clip(failure.error)
}

/**
 * Records a failed attempt that will be retried. The first failure changes the status, and the
 * waiting transaction manager gets its response.
 */
export function recordFailure(
  state: CoordinatorState,
  transaction: Transaction,
  failure: BranchFailure,
  step: Step,
): void {
  countFailure(state, failure, step.now)
  const { branch, error } = failure
  const status = retryStatus(transaction.status)
  const isFirstFailure = status !== transaction.status
  if (isFirstFailure) state.setStatus(transaction, status)
  state.note(transaction, 'branchRetry', {
    at: step.now,
    branchId: branch.branchId,
    reason: error,
    ...(isFirstFailure && { status }),
  })
  if (isFirstFailure) step.effects.push({ kind: 'settled', xid: transaction.xid, status })
}

function retryStatus(status: GlobalStatus): GlobalStatus {
  if (isCommitting(status)) return GlobalStatus.CommitRetrying
  if (status === GlobalStatus.Rollbacking) return GlobalStatus.RollbackRetrying
  if (status === GlobalStatus.TimeoutRollbacking) return GlobalStatus.TimeoutRollbackRetrying
  return status
}
