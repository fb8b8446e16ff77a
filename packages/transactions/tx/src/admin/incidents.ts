/** Builds the incidents for stopped transactions and orphaned branches. */
import type { Incident } from '@settee/boot/internal'
import type { OrphanedBranch, TransactionSummary } from '../api.ts'
import { countTransactions, listTransactions, type RetrySchedule } from '../core/read-model.ts'
import { isRepairable } from '../core/repair.ts'
import type { CoordinatorState } from '../core/state.ts'
import { BranchType } from '../protocol/status.ts'
import { nameOf, pageOf } from './labels.ts'
import { describeFailingBranch, describeFailure } from './stuck-branches.ts'

const maxIncidents = 500

/** Incidents for the transactions that have stopped and need an operator. */
export function findStoppedRollbacks(
  state: CoordinatorState,
  schedule: RetrySchedule,
): readonly Omit<Incident, 'module'>[] {
  const { items, next } = listTransactions(
    state,
    { state: 'failed', limit: maxIncidents },
    schedule,
  )
  const incidents = items.map((summary) => describeStopped(summary, state))
  const count = countTransactions(state, 0, state).failedCount - items.length
  if (next === null || count <= 0) return incidents
  return incidents.concat({
    id: 'tx:stopped',
    kind: 'moreStopped',
    message: `${count} older transactions have stopped too, and need an operator`,
    values: { count },
    since: incidents.at(-1)!.since,
    page: `/transactions?state=failed&before=${next}`,
  })
}

function describeStopped(
  { xid, name, key, status, beganAt, endedAt }: TransactionSummary,
  state: CoordinatorState,
): Omit<Incident, 'module'> {
  const direction = status.includes('Rollback') ? 'rollback' : 'commit'
  const subject = `the ${direction} of "${nameOf(name, key)}"`
  const transaction = state.transactions.get(xid)
  const failingBranch = transaction && describeFailingBranch(transaction, 0)
  const repairable = transaction?.branches.find((branch) => isRepairable(transaction, branch))
  const incident = {
    id: `tx:${xid}`,
    // A retry or a repair that fails again sets `endedAt` anew.
    since: failingBranch?.since ?? endedAt ?? beganAt,
    page: pageOf(xid),
  }
  if (failingBranch === undefined || repairable?.type === BranchType.AT) {
    return {
      ...incident,
      kind: 'rollbackStopped',
      message: `${subject} has stopped; its rows stay locked until you choose which values they keep`,
      values: { xid, name, key, status, reason: '' },
    }
  }
  const { branchId, resourceId, application, lastError: reason } = failingBranch
  const cause =
    repairable === undefined
      ? describeFailure(failingBranch)
      : `${reason}; then run settee tx repair-branch ${xid} ${branchId} now`
  return {
    ...incident,
    kind: direction === 'commit' ? 'commitStopped' : 'rollbackFailed',
    message: `${subject} has stopped: ${cause}`,
    values: { xid, name, key, status, branchId, resourceId, application, reason },
  }
}

/** Incidents for orphaned branches, one per database. */
export function describeOrphans(
  orphans: readonly OrphanedBranch[],
): readonly Omit<Incident, 'module'>[] {
  const byResource = Map.groupBy(orphans, ({ resourceId }) => resourceId)
  return [...byResource].map(([resourceId, changes]) => {
    const { application } = changes[0]!
    const count = changes.length
    const subject = count === 1 ? '1 change' : `${count} changes`
    return {
      id: `tx:orphans:${resourceId}`,
      kind: 'orphan',
      message: `the outcome of ${subject} of "${application}" in "${resourceId}" is unknown; choose undo or keep`,
      values: { resourceId, application, count },
      since: Math.min(...changes.map(({ since }) => since)),
      page: `/orphans?resource=${encodeURIComponent(resourceId)}`,
    }
  })
}
