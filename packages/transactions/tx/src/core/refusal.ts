/**
 * The coordinator's refusals: Seata's exception code and exact text, followed by Settee's
 * explanation, such as who holds the row, or who ended the transaction, when and why. The texts
 * come from org.apache.seata.server.{coordinator.AbstractCore, transaction.at.ATCore}.
 */
import { unreachable } from '@settee/kit/internal'
import { describeLockTable } from '../protocol/constraint-lock.ts'
import { BranchType, ExceptionCode, GlobalStatus, nameOf } from '../protocol/status.ts'
import type { RegisterBranchCommand } from './commands.ts'
import type { EndRecord, Ending, LockRow, RowLock, Transaction } from './transaction.ts'
import { txMessageCatalog } from '../message-catalog.ts'

/** The holder of a lock that a request needs. */
export interface LockConflict {
  /** The row and its holder. */
  readonly lock: RowLock
  readonly holderName: string
  /** The application that began the transaction that holds the lock. */
  readonly holderApplication: string
  /** The application that changed the row in the holder's transaction. */
  readonly holderService: string
  /** The statement that changed the row; '' if unknown. */
  readonly holderStatement: string
  /** Also true for a failed holder, whose rollback an operator may resume. */
  readonly isHolderRollingBack: boolean
  /** The holder has stopped, and keeps the lock until an operator acts. */
  readonly hasHolderFailed?: true
}

export interface Refusal {
  readonly code: ExceptionCode
  /** Seata's text, unchanged. */
  readonly text: string
  /** Settee's explanation; empty if the text is sufficient. */
  readonly explanation: string
  /** Set when a row lock is the reason. */
  readonly conflict: LockConflict | null
}

/** The `msg` of a failed response on the wire, in Seata's format. */
export function refusalMessage(refusal: Refusal): string {
  const { text, explanation } = refusal
  if (explanation === '') return txMessageCatalog.format('tx.refusal', { error: text })
  return txMessageCatalog.format('tx.explainedRefusal', { error: text, why: explanation })
}

export function refuse(
  code: ExceptionCode,
  text: string,
  explanation = '',
  conflict: LockConflict | null = null,
): Refusal {
  return { code, text, explanation, conflict }
}

export function beginRefusal(xid: string, explanation: string): Refusal {
  return refuse(ExceptionCode.BeginFailed, `begin global request failed. xid=${xid}`, explanation)
}

/** @param end the transaction's outcome, if it is still remembered. */
export function unknownTransaction(xid: string, end: EndRecord | undefined, now: number): Refusal {
  return refuse(
    ExceptionCode.GlobalTransactionNotExist,
    `Could not found global transaction xid = ${xid}, may be has finished.`,
    end === undefined ? '' : explainEnd(end, now),
  )
}

export function lateBranchRefusal(transaction: Transaction, now: number): Refusal {
  const { xid, status } = transaction
  const prefix =
    `Could not register branch into global session ` +
    `xid = ${xid} status = ${nameOf(GlobalStatus, status)}`
  const explanation = explainEnd(transaction, now)
  return transaction.isActive
    ? refuse(
        ExceptionCode.GlobalTransactionStatusInvalid,
        `${prefix} while expecting ${nameOf(GlobalStatus, GlobalStatus.Begin)}`,
        explanation,
      )
    : refuse(
        ExceptionCode.GlobalTransactionNotActive,
        `${prefix}, cause by globalSession not active`,
        explanation,
      )
}

/** @param explanation which limit was exceeded, and what to do. */
export function branchNotStored(
  command: Pick<RegisterBranchCommand, 'xid' | 'branchId'>,
  explanation: string,
): Refusal {
  return refuse(
    ExceptionCode.FailedToAddBranch,
    `Failed to store branch xid = ${command.xid} branchId = ${command.branchId}`,
    explanation,
  )
}

export function unknownBranch(xid: string, branchId: number | bigint): Refusal {
  return refuse(
    ExceptionCode.BranchTransactionNotExist,
    `Could not found branch session xid = ${xid} branchId = ${branchId}`,
  )
}

/**
 * @param failFast true if waiting cannot help, because the holder's rollback needs rows that the
 *   caller has locked in its database.
 */
export function lockConflict(
  command: Pick<RegisterBranchCommand, 'xid' | 'branchId' | 'now'>,
  conflict: LockConflict,
  failFast: boolean,
): Refusal {
  const { lock, holderService, holderStatement } = conflict
  const statement = holderStatement === '' ? '' : ` with "${holderStatement}"`
  return refuse(
    failFast ? ExceptionCode.LockKeyConflictFailFast : ExceptionCode.LockKeyConflict,
    `Global lock acquire failed xid = ${command.xid} branchId = ${command.branchId}`,
    txMessageCatalog.format(heldRowCode(conflict), {
      row: describeRow(lock),
      resourceId: lock.resourceId,
      xid: lock.xid,
      branchId: lock.branchId,
      name: conflict.holderName,
      application: conflict.holderApplication,
      service: holderService + statement,
      heldMs: command.now - lock.since,
    }),
    conflict,
  )
}

/** Turns a lock conflict into the refusal of a waiter whose database locks the holder waits for. */
export function asGivingWay(refusal: Refusal): Refusal {
  if (refusal.code !== ExceptionCode.LockKeyConflict) return refusal
  const explanation = txMessageCatalog.format('tx.gaveWay', { error: refusal.explanation })
  return { ...refusal, code: ExceptionCode.LockKeyConflictFailFast, explanation }
}

function describeRow({ table, key }: LockRow): string {
  return `${describeLockTable(table)}:${key}`
}

function heldRowCode({ hasHolderFailed, isHolderRollingBack }: LockConflict) {
  if (hasHolderFailed === true) return 'tx.rowHeldByFailure'
  return isHolderRollingBack ? 'tx.rowHeldByRollback' : 'tx.rowHeld'
}

/** Refuses a request that does not wait, because an earlier request is queued for the row. */
export function queuedRowRefusal(
  command: Pick<RegisterBranchCommand, 'xid' | 'branchId' | 'now'>,
  row: LockRow,
  ahead: {
    readonly xid: string
    readonly name: string
    readonly applicationId: string
    readonly since: number
  },
): Refusal {
  return refuse(
    ExceptionCode.LockKeyConflict,
    `Global lock acquire failed xid = ${command.xid} branchId = ${command.branchId}`,
    `row ${describeRow(row)} of ${row.resourceId} is next for xid = ${ahead.xid} ` +
      `(transaction "${ahead.name}" of "${ahead.applicationId}"), which has waited ` +
      `${command.now - ahead.since} ms`,
  )
}

/** One edge of a deadlock: a transaction that waits for a row of the next one. */
export interface DeadlockLink {
  readonly xid: string
  readonly name: string
  readonly applicationId: string
  readonly row: LockRow
  /** Xid of the transaction that holds the row. */
  readonly holder: string
}

/** The maximum number of deadlocked transactions that the message names. */
const maxNamedEdges = 8

/** Refuses the youngest transaction of a deadlock. Its client must not retry the registration. */
export function deadlockRefusal(
  command: Pick<RegisterBranchCommand, 'xid' | 'branchId'>,
  links: readonly DeadlockLink[],
): Refusal {
  const edgeTexts = links
    .slice(0, maxNamedEdges)
    .map(
      ({ xid, name, applicationId, row, holder }) =>
        `xid = ${xid} (transaction "${name}" of "${applicationId}") waits for row ` +
        `${describeRow(row)} of ${row.resourceId}, held by xid = ${holder}`,
    )
  return refuse(
    ExceptionCode.LockKeyConflictFailFast,
    `Global lock acquire failed xid = ${command.xid} branchId = ${command.branchId}`,
    `deadlock: ${edgeTexts.join('; ')}${links.length > maxNamedEdges ? '; …' : ''}; ` +
      `xid = ${command.xid} is the youngest: roll it back and run it again`,
  )
}

/** Explains to a late request who ended the transaction, when and why. */
function explainEnd(transaction: EndRecord, now: number): string {
  const { ending, beganAt } = transaction
  if (ending === null || ending.at === 0) return ''
  const reason = ending.reason === '' ? '' : `: ${ending.reason}`
  return (
    `${describeDecision(transaction, ending)} ${now - ending.at} ms before this request and ` +
    `${ending.at - beganAt} ms after it began${reason}; ` +
    'late requests come from work that outlived its caller: ' +
    'await that work, or let the call time out before the transaction does'
  )
}

function describeDecision({ applicationId, timeoutMs }: EndRecord, { by }: Ending): string {
  switch (by) {
    case 'commit':
      return `the transaction manager "${applicationId}" committed it`
    case 'rollback':
      return `the transaction manager "${applicationId}" rolled it back`
    case 'timeout':
      return `the coordinator rolled it back because of its timeout of ${timeoutMs} ms`
    case 'veto':
      return `the coordinator refused the commit of "${applicationId}" and rolled it back`
    case 'report':
      return `the saga engine of "${applicationId}" reported its end`
    default:
      return unreachable(by)
  }
}

/** Whether branches of this type take global locks. */
export function takesLocks(type: BranchType): boolean {
  return type === BranchType.AT
}
