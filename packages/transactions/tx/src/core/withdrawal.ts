/**
 * Withdraws an AT branch that registered before its statement and has written nothing. The
 * transaction goes on as if the branch had never registered, so phase two does not call it.
 */
import { BranchType, ExceptionCode, GlobalStatus } from '../protocol/status.ts'
import type { WithdrawBranchCommand } from './commands.ts'
import { refuse, unknownTransaction } from './refusal.ts'
import { answered, refused, type CommandResult, type Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import { findBranch, type Branch, type Transaction } from './transaction.ts'

/** Succeeds only if no commit will call the branch. An unknown branch counts as withdrawn. */
export function withdrawBranch(
  state: CoordinatorState,
  command: WithdrawBranchCommand,
): CommandResult {
  const { xid, branchId, now } = command
  const transaction = state.transactions.get(xid)
  const known = transaction ?? state.endOf(xid)
  if (known === undefined) return refused(unknownTransaction(xid, undefined, now))
  const { status } = known
  if (status === GlobalStatus.Committed || known.ending?.by === 'commit') {
    const text = `Could not withdraw branch xid = ${xid} branchId = ${branchId}`
    return refused(refuse(ExceptionCode.GlobalTransactionNotActive, text, 'it has been committed'))
  }
  // During a rollback the branch stays, because a call may be in flight. That call is harmless.
  if (transaction?.status !== GlobalStatus.Begin) return answered(status)
  const branch = findBranch(transaction, branchId)
  return answered(status, branch?.type === BranchType.AT ? remove(state, transaction, branch) : [])
}

function remove(state: CoordinatorState, transaction: Transaction, branch: Branch): Effect[] {
  const { branches, timeline } = transaction
  const { branchId, resourceId, order, locks } = branch
  branches.splice(branches.lastIndexOf(branch), 1)
  transaction.openCount--
  transaction.withdrawnCount = (transaction.withdrawnCount ?? 0) + 1
  const entryIndex = timeline.findLastIndex(
    (entry) => entry.kind === 'branchRegistered' && entry.branchId === branchId,
  )
  if (entryIndex !== -1) timeline.splice(entryIndex, 1)
  if (locks.length === 0) return []
  state.locks.release(locks)
  // Of the branches that may need these rows, this one is the last to be rolled back.
  const nextOwner = branches.find(
    (other) => other.order > order && other.sharesLocks && other.resourceId === resourceId,
  )
  if (nextOwner === undefined) return [{ kind: 'locksReleased', locks }]
  const movedLocks = locks.map((lock) => ({ ...lock, branchId: nextOwner.branchId }))
  for (const lock of movedLocks) state.locks.insert(lock)
  nextOwner.locks = [...nextOwner.locks, ...movedLocks]
  return []
}
