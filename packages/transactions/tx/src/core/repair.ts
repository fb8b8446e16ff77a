/**
 * Repairs a branch that cannot be rolled back because its rows were changed outside global
 * transactions. The resource manager reports the rows, the transaction stops, an operator chooses
 * the values, and the resource manager writes them.
 *
 *     RM ── BranchReport {"dirty":{…}} ──► stored with the branch, shown to operators
 *     RM ── RollbackFailed_Unretryable ──► RollbackFailed, rows stay locked
 *     operator ── repairBranch ──────────► RollbackRetrying
 *     RM ◄─ BranchRollback {"repair":{"choice":"before"}} ── Rollbacked ──► the next branch …
 *
 * The choice is sent with the digest of the report. The resource manager locks the rows, and writes
 * nothing if their digest is another one by then.
 *
 * An XA branch that was ended outside Settee has nothing to restore. An operator corrects its rows
 * and chooses "now", which ends the branch without a call.
 */
import {
  BranchStatus,
  BranchType,
  ExceptionCode,
  GlobalStatus,
  nameOf,
} from '../protocol/status.ts'
import type { RepairBranchCommand } from './commands.ts'
import { readDirtyRows } from './dirty-rows.ts'
import { resumedStatus } from './ending.ts'
import { refuse, unknownBranch, unknownTransaction, type Refusal } from './refusal.ts'
import { answered, refused, type CommandResult } from './result.ts'
import { advance, endBranch, type Step } from './settle.ts'
import type { CoordinatorState } from './state.ts'
import {
  findBranch,
  isFailed,
  needsPhaseTwo,
  type Branch,
  type Transaction,
} from './transaction.ts'
import { xaOutcomeOf } from './xa-outcome.ts'
import { txMessageCatalog } from '../message-catalog.ts'

export function repairBranch(state: CoordinatorState, command: RepairBranchCommand): CommandResult {
  const refusal = findRepairRefusal(state, command)
  if (refusal !== null) return refused(refusal)
  const { xid, branchId, choice, by, note, now } = command
  const transaction = state.transactions.get(xid) as Transaction
  const branch = findBranch(transaction, branchId) as Branch
  const digest = readDirtyRows(branch.dirty)?.digest
  branch.repair = { choice, by: state.clip(by), ...(digest !== undefined && { digest }) }
  const status = resumedStatus(transaction.status)
  state.setStatus(transaction, status)
  transaction.endedAt = null
  const reason =
    note === ''
      ? txMessageCatalog.format('tx.repaired', { by, branchId, choice })
      : txMessageCatalog.format('tx.repairedWithNote', { by, branchId, choice, error: note })
  state.note(transaction, 'resumed', {
    at: now,
    branchId,
    status,
    reason,
  })
  const step: Step = { now, effects: [] }
  if (branch.type === BranchType.XA) endBranch(state, transaction, branch, step)
  advance(state, transaction, step)
  return answered(status, step.effects)
}

/** Returns the refusal that a repair would get now, or null. */
export function findRepairRefusal(
  state: CoordinatorState,
  { xid, branchId, choice, now }: RepairBranchCommand,
): Refusal | null {
  const transaction = state.transactions.get(xid)
  if (transaction === undefined) return unknownTransaction(xid, state.endOf(xid), now)
  const branch = findBranch(transaction, branchId)
  if (branch === undefined || branch.isEnded || branch === transaction.sagaCall) {
    return unknownBranch(xid, branchId)
  }
  const { status } = transaction
  const refusalText =
    `Could not repair branch xid = ${xid} branchId = ${branchId} ` +
    `status = ${nameOf(GlobalStatus, status)}`
  const refuseRepair = (explanation: string): Refusal =>
    refuse(ExceptionCode.GlobalTransactionStatusInvalid, refusalText, explanation)
  if (branch.type === BranchType.XA && isRepairable(transaction, branch)) {
    return choice === 'now'
      ? null
      : refuseRepair('XA stores no row images; correct the rows yourself, and choose "now"')
  }
  if (branch.type !== BranchType.AT) return refuseRepair('only AT branches have rows to repair')
  if (branch !== transaction.branches.findLast(needsPhaseTwo)) {
    return refuseRepair(txMessageCatalog.format('tx.laterBranchFirst'))
  }
  return isRepairable(transaction, branch)
    ? null
    : refuseRepair(txMessageCatalog.format('tx.rollbackNotFailed'))
}

/**
 * Whether an operator may repair the branch now. A rollback in progress is not repairable: it may
 * still succeed, and the resource manager must not get a second, different request.
 */
export function isRepairable({ status, branches }: Transaction, branch: Branch): boolean {
  if (branch.type === BranchType.XA)
    return isFailed(status) && xaOutcomeOf(branch) === 'needs a person'
  const isStopped =
    status === GlobalStatus.RollbackFailed || status === GlobalStatus.TimeoutRollbackFailed
  return isStopped && branch.type === BranchType.AT && branch === branches.findLast(needsPhaseTwo)
}

/** Whether a branch report lists dirty rows. */
export function isDirtyReport(status: BranchStatus, applicationData: string): boolean {
  return (
    status === BranchStatus.PhaseTwo_RollbackFailed_Unretryable &&
    applicationData.startsWith('{"dirty":')
  )
}
