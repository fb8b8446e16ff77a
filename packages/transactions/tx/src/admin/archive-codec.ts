/**
 * A finished transaction as a record of the archive. It has no locks, row images or application
 * data, because the coordinator drops those when the transaction finishes.
 */
import type { RecordCodec, RecordReader, RecordWriter } from '@settee/journal/internal/archive'
import type { TimelineKind } from '../api.ts'
import { noBranchOptions } from '../core/application-data.ts'
import { eraseTransaction } from '../core/erase.ts'
import { noLocks } from '../core/lock-table.ts'
import type { TimelineEntry } from '../core/timeline.ts'
import type { Branch, EndedBy, Repair, Transaction } from '../core/transaction.ts'
import { GlobalStatus, type BranchStatus, type BranchType } from '../protocol/status.ts'

/** A block with a rolled back transaction has this text, so a search can skip the other blocks. */
export const rolledBackTag = '#rolled back'

const [idSlot, timeSlot] = [0, 1]
const BranchFlag = { error: 1, repair: 2, xa: 4, proof: 8, presumed: 16 } as const

export const transactionCodec: RecordCodec<Transaction> = {
  version: 1,
  write: writeTransaction,
  read: readTransaction,
  orderOf: ({ transactionId }) => transactionId,
  idOf: () => 0,
  startedAtOf: ({ beganAt }) => beganAt,
  endedAtOf: ({ endedAt }) => endedAt!,
  erasure: {
    subjectOf: ({ transactionId }) => String(transactionId),
    locate: (subject) => ({ order: Number(subject) }),
    erase: eraseTransaction,
  },
}

function writeTransaction(transaction: Transaction, writer: RecordWriter): void {
  const { xid, transactionId, beganAt, status, ending, branches, timeline } = transaction
  writer.delta(idSlot, transactionId)
  writer.delta(timeSlot, beganAt)
  writer.sharedText(addressOf(xid, transactionId))
  // A name with a business key is rarely repeated, and sharing it would cost more than it saves.
  if (transaction.name.endsWith(']')) writer.text(transaction.name)
  else writer.sharedText(transaction.name)
  writer.sharedText(transaction.applicationId)
  writer.sharedText(transaction.transactionServiceGroup)
  writer.sharedText(status === GlobalStatus.Committed ? '' : rolledBackTag)
  writer.number(status)
  writer.number(transaction.timeoutMs)
  writer.offset(transaction.endedAt, beganAt)
  writer.number(transaction.isResolved === true ? 1 : 0)
  writer.offset(ending === null ? null : ending.at, beganAt)
  if (ending !== null) {
    writer.sharedText(ending.by)
    writer.sharedText(ending.reason)
  }
  writer.number(branches.length)
  for (const branch of branches) writeBranch(branch, transaction, writer)
  writer.number(timeline.length)
  for (const entry of timeline) {
    writer.offset(entry.at, beganAt)
    writer.sharedText(entry.kind)
    writer.offset(entry.branchId, transactionId)
    writer.offset(entry.status, 0)
    writer.sharedText(entry.reason)
  }
}

/** An id from the clock has 15 digits until 2028 and 16 after that, so no search is needed. */
function addressOf(xid: string, transactionId: number): string {
  if (transactionId < 1e14) return xid.slice(0, xid.lastIndexOf(':'))
  return xid.slice(0, transactionId < 1e15 ? -16 : -17)
}

function readTransaction(reader: RecordReader): Transaction {
  const [transactionId, beganAt] = [reader.delta(idSlot), reader.delta(timeSlot)]
  const xid = `${reader.text()}:${transactionId}`
  const [name, applicationId, group] = [reader.text(), reader.text(), reader.text(), reader.text()]
  const status = reader.number() as GlobalStatus
  const [timeoutMs, endedAt] = [reader.number(), reader.offset(beganAt)]
  const isResolved = reader.number() === 1
  const at = reader.offset(beganAt)
  const ending = at === null ? null : { by: reader.text() as EndedBy, at, reason: reader.text() }
  const branches = reader.list((index) => readBranch(reader, index, transactionId, beganAt))
  const timeline = reader.list((): TimelineEntry => ({
    at: reader.offset(beganAt)!,
    kind: reader.text() as TimelineKind,
    branchId: reader.offset(transactionId),
    status: reader.offset(0) as GlobalStatus | null,
    reason: reader.text(),
  }))
  // prettier-ignore
  const transaction: Transaction = {
    xid, transactionId, name, applicationId, transactionServiceGroup: group, timeoutMs, beganAt, status,
    isActive: false, ending, endedAt, branches, openCount: 0, sagaCall: null, timeline,
  }
  if (isResolved) transaction.isResolved = true
  return transaction
}

function writeBranch(branch: Branch, transaction: Transaction, writer: RecordWriter): void {
  const { lastError, repair, xa } = branch
  writer.number(
    (lastError === null ? 0 : BranchFlag.error) |
      (repair === null ? 0 : BranchFlag.repair) |
      (xa === undefined ? 0 : BranchFlag.xa) |
      (xa?.hasProof === true ? BranchFlag.proof : 0) |
      (xa?.isPresumed === true ? BranchFlag.presumed : 0),
  )
  writer.offset(branch.branchId, transaction.transactionId)
  writer.number(branch.type)
  writer.sharedText(branch.resourceId)
  writer.sharedText(branch.clientId)
  writer.number(branch.status)
  writer.number(branch.failureCount)
  writer.offset(branch.failingSince, transaction.beganAt)
  if (lastError !== null) writer.sharedText(lastError)
  writer.sharedText(branch.statement)
  if (repair !== null) {
    writer.sharedText(repair.choice)
    writer.sharedText(repair.by)
  }
  if (xa !== undefined) writer.offset(xa.since, transaction.beganAt)
}

function readBranch(reader: RecordReader, index: number, baseId: number, beganAt: number): Branch {
  const flags = reader.number()
  const branch: Branch = {
    branchId: reader.offset(baseId)!,
    order: index + 1,
    type: reader.number() as BranchType,
    resourceId: reader.text(),
    clientId: reader.text(),
    status: reader.number() as BranchStatus,
    failureCount: reader.number(),
    failingSince: reader.offset(beganAt),
    lastError: flags & BranchFlag.error ? reader.text() : null,
    statement: reader.text(),
    repair:
      flags & BranchFlag.repair
        ? { choice: reader.text() as Repair['choice'], by: reader.text() }
        : null,
    applicationData: '',
    marks: noBranchOptions,
    isEnded: true,
    locks: noLocks,
    dirty: '',
  }
  if ((flags & BranchFlag.xa) === 0) return branch
  const xa = { since: reader.offset(beganAt)!, hasProof: (flags & BranchFlag.proof) !== 0 }
  return { ...branch, xa: flags & BranchFlag.presumed ? { ...xa, isPresumed: true } : xa }
}
