/** A finished transaction as a row of the archive's table, and the SQL views of those rows. */
import type { TableLayout } from '@settee/boot/internal/archive'
import { firstIdAt } from '../core/id-sequence.ts'
import { applicationOf, type Branch, type Transaction } from '../core/transaction.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import { splitName } from '../protocol/transaction-name.ts'

const [typeNames, statusNames] = [namesOf(BranchType), namesOf(BranchStatus)]

/** The names and meanings of the views' columns are documented, and must not change. */
export const transactionLayout: TableLayout<Transaction> = {
  usualStatus: 'committed',
  views: {
    settee_transactions: {
      xid: { fact: 0, type: 'text' },
      transaction_id: 'order',
      name: 'name',
      business_key: 'key',
      application: 'application',
      status: 'status',
      ended_by: { fact: 1, type: 'text' },
      reason: { fact: 2, type: 'text' },
      started_at: 'startedAt',
      ended_at: 'endedAt',
      erased_at: 'erasedAt',
    },
    settee_transaction_branches: {
      transaction_id: 'order',
      transaction_ended_at: 'endedAt',
      branch_id: { child: 0, type: 'integer' },
      mode: { child: 1, type: 'text' },
      resource: { child: 2, type: 'text' },
      application: { child: 3, type: 'text' },
      status: { child: 4, type: 'text' },
      failure_count: { child: 5, type: 'integer' },
      last_error: { child: 6, type: 'text' },
      statement: { child: 7, type: 'text' },
    },
  },
  rowOf({ xid, name: joinedName, applicationId, status, ending, branches }) {
    const { name, key } = splitName(joinedName)
    return {
      name,
      key,
      application: applicationId,
      status: status === GlobalStatus.Committed ? 'committed' : 'rolledBack',
      facts: [xid, ending?.by ?? null, ending?.reason || null],
      children: branches.map(describeBranch),
    }
  },
  sizeOf({ branches, timeline }) {
    let sizeBytes = 600
    for (const { statement } of branches) sizeBytes += 300 + statement.length
    for (const { reason } of timeline) sizeBytes += 80 + reason.length
    return sizeBytes
  },
  orderAt: firstIdAt,
}

function namesOf(numbers: Readonly<Record<string, number>>): Map<number, string> {
  return new Map(Object.entries(numbers).map(([name, number]) => [number, name]))
}

function describeBranch(branch: Branch): (string | number | null)[] {
  return [
    branch.branchId,
    typeNames.get(branch.type) ?? null,
    branch.resourceId,
    applicationOf(branch),
    statusNames.get(branch.status) ?? null,
    branch.failureCount,
    branch.lastError,
    branch.statement || null,
  ]
}
