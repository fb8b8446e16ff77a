/**
 * Applies the reports of resource managers and saga engines. The result of a branch's phase one
 * determines whether phase two calls it, and whether the transaction may commit (transaction.ts).
 * Based on Seata's AbstractCore.branchReport and SagaCore.doGlobalReport.
 */
import { BranchStatus, ExceptionCode, GlobalStatus, nameOf } from '../protocol/status.ts'
import type { GlobalReportCommand, ReportBranchCommand } from './commands.ts'
import { sagaCallOf } from './ending.ts'
import { isDirtyReport } from './repair.ts'
import { refuse, unknownBranch, unknownTransaction, type Refusal } from './refusal.ts'
import { answered, refused, type CommandResult } from './result.ts'
import { advance, fail, finish, setDirection, type Step } from './settle.ts'
import type { CoordinatorState } from './state.ts'
import {
  findBranch,
  isCommitting,
  isFailed,
  isRollingBack,
  isSaga,
  isTimeoutRollback,
  type Branch,
  type Transaction,
} from './transaction.ts'
import { txMessageCatalog } from '../message-catalog.ts'

export function reportBranch(state: CoordinatorState, command: ReportBranchCommand): CommandResult {
  const refusal = findReportRefusal(state, command)
  if (refusal !== null) return refused(refusal)
  const { xid, now, branchId, status } = command
  const transaction = state.transactions.get(xid) as Transaction
  const branch = findBranch(transaction, branchId) as Branch
  branch.status = status
  if (isDirtyReport(status, command.applicationData)) branch.dirty = command.applicationData
  else if (command.applicationData !== '') state.replaceContext(branch, command.applicationData)
  const reason = nameOf(BranchStatus, status)
  state.note(transaction, 'branchReported', { at: now, branchId, reason })
  const step: Step = { now, effects: [] }
  advance(state, transaction, step)
  return answered(transaction.status, step.effects)
}

/** Returns the refusal that the report would get now, or null. */
export function findReportRefusal(
  state: CoordinatorState,
  command: ReportBranchCommand,
): Refusal | null {
  const { xid, branchId, status, applicationData } = command
  const transaction = state.transactions.get(xid)
  if (transaction === undefined) {
    return unknownTransaction(xid, state.endOf(xid), command.now)
  }
  const branch = findBranch(transaction, branchId)
  if (branch === undefined || branch.isEnded || branch === transaction.sagaCall) {
    return unknownBranch(xid, branchId)
  }
  const limitName = isDirtyReport(status, applicationData)
    ? 'maxDirtyLength'
    : 'maxApplicationDataLength'
  const limit = state.limits[limitName]
  if (applicationData.length <= limit) return null
  return refuse(
    ExceptionCode.BranchReportFailed,
    `Failed to store branch xid = ${xid} branchId = ${branchId}`,
    `applicationData has ${applicationData.length} characters; ${limitName} allows ${limit}`,
  )
}

/**
 * Only sagas end by a report. For an unknown transaction the reported status is returned, as in
 * Seata.
 */
export function globalReport(state: CoordinatorState, command: GlobalReportCommand): CommandResult {
  const { xid, now, status } = command
  const transaction = state.transactions.get(xid)
  if (transaction === undefined) return answered(status)
  if (!isSaga(transaction)) return answered(transaction.status)
  const step: Step = { now, effects: [] }
  const direction = directionOf(transaction.status, status)
  if (direction === GlobalStatus.Begin) return answered(direction)
  transaction.ending ??= { by: 'report', at: now, reason: nameOf(GlobalStatus, status) }
  if (status === GlobalStatus.Committed) {
    finish(state, transaction, step, { status })
  } else if (status === GlobalStatus.Rollbacked || status === GlobalStatus.Finished) {
    const isTimeout = isTimeoutRollback(transaction.status)
    const finalStatus = isTimeout ? GlobalStatus.TimeoutRollbacked : GlobalStatus.Rollbacked
    finish(state, transaction, step, { status: finalStatus })
  } else if (isFailed(status)) {
    fail(state, transaction, step, { status, reason: txMessageCatalog.format('tx.sagaReport') })
  } else {
    redirect(state, transaction, step, direction)
  }
  return answered(transaction.status, step.effects)
}

function redirect(
  state: CoordinatorState,
  transaction: Transaction,
  step: Step,
  status: GlobalStatus,
): void {
  if (status !== transaction.status) {
    setDirection(state, transaction, step, status)
    transaction.endedAt = null
    const reason = txMessageCatalog.format('tx.sagaReport')
    state.note(transaction, 'resumed', { at: step.now, status, reason })
  }
  transaction.sagaCall ??= sagaCallOf(transaction)
  advance(state, transaction, step)
}

/** The status that a report leads to. An unknown outcome is rolled back, as in Seata. */
function directionOf(currentStatus: GlobalStatus, reportedStatus: GlobalStatus): GlobalStatus {
  if (isCommitting(reportedStatus)) return GlobalStatus.CommitRetrying
  if (isRollingBack(reportedStatus) || reportedStatus === GlobalStatus.UnKnown) {
    return isTimeoutRollback(currentStatus) || isTimeoutRollback(reportedStatus)
      ? GlobalStatus.TimeoutRollbackRetrying
      : GlobalStatus.RollbackRetrying
  }
  return isEndStatus(reportedStatus) ? reportedStatus : currentStatus
}

function isEndStatus(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.Committed ||
    status === GlobalStatus.Rollbacked ||
    status === GlobalStatus.Finished ||
    isFailed(status)
  )
}
