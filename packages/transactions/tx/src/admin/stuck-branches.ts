/** Shows operators the branches whose phase two keeps failing, and raises incidents for them. */
import type { Incident } from '@settee/boot/internal'
import type { FailingBranch, StuckBranch } from '../api.ts'
import { directionOf, failingBranchesOf, displayIdOf } from '../core/failing-branch.ts'
import type { CoordinatorState } from '../core/state.ts'
import { applicationOf, isFailed, type Branch, type Transaction } from '../core/transaction.ts'
import { maxSmallContextLength } from '../protocol/large-context.ts'
import { manualStepOf, manualSteps } from './manual-steps.ts'
import { formatXaStatement } from './xa-statement.ts'
import { BranchType, nameOf } from '../protocol/status.ts'
import { splitName } from '../protocol/transaction-name.ts'
import { txMessageCatalog } from '../message-catalog.ts'

/**
 * The maximum number of separate incidents per resource. Further transactions that are stuck at
 * that resource share one incident.
 */
const maxIncidentsPerResource = 10

/**
 * Lists the branches that have stopped or have been failing since `stuckBefore`, oldest first.
 *
 * @param stuckBefore the coordinator's time in ms.
 */
export function listStuckBranches(state: CoordinatorState, stuckBefore: number): StuckBranch[] {
  const stuckBranches: StuckBranch[] = []
  for (const transaction of state.transactions.values()) {
    const [branch] = failingBranchesOf(transaction)
    if (branch !== undefined && isStuck(transaction, branch, stuckBefore)) {
      stuckBranches.push(viewBranch(transaction, branch))
    }
  }
  return stuckBranches.toSorted(compareAge)
}

type Position = Pick<StuckBranch, 'since' | 'branchId'>

function compareAge(one: Position, other: Position): number {
  return one.since - other.since || Number(one.branchId) - Number(other.branchId)
}

export function pageStuckBranches(
  branches: readonly StuckBranch[],
  page: { resource?: string | undefined; after?: string | undefined; limit: number },
): readonly StuckBranch[] {
  const { resource, after = '0/0', limit } = page
  const [since, branchId = ''] = after.split('/')
  return branches
    .filter((one) => compareAge(one, { since: Number(since), branchId }) > 0)
    .filter((one) => resource === undefined || one.resourceId === resource)
    .slice(0, limit)
}

/**
 * The branch that blocks a transaction, with the data that an operator needs to finish it manually.
 */
export function describeFailingBranch(
  transaction: Transaction,
  stuckBefore: number,
  branchId?: string,
): FailingBranch | undefined {
  const branch = failingBranchesOf(transaction).find(
    (one) => branchId === undefined || displayIdOf(transaction, one) === branchId,
  )
  if (branch === undefined) return undefined
  const view = viewBranch(transaction, branch)
  return {
    ...view,
    isStuck: isStuck(transaction, branch, stuckBefore),
    data: dataOf(view, branch.applicationData),
    manualStep: manualSteps[manualStepOf(view)],
  }
}

function dataOf(view: StuckBranch, applicationData: string): string {
  if (view.type === 'XA') return formatXaStatement(view, applicationData)
  if (view.type !== 'TCC') return ''
  const omittedCount = applicationData.length - maxSmallContextLength
  if (omittedCount <= 0) return applicationData
  return `${applicationData.slice(0, maxSmallContextLength)}… (+${omittedCount})`
}

/** A branch that has once needed an operator stays stuck while it is retried or repaired. */
function isStuck({ status, timeline }: Transaction, branch: Branch, stuckBefore: number): boolean {
  if (isFailed(status) || (branch.failingSince ?? Infinity) <= stuckBefore) return true
  return timeline.some(
    ({ kind, branchId }) => kind === 'branchFailed' && branchId === branch.branchId,
  )
}

function viewBranch(transaction: Transaction, branch: Branch): StuckBranch {
  const { xid, name, applicationId, endedAt, beganAt } = transaction
  return {
    xid,
    branchId: displayIdOf(transaction, branch),
    ...splitName(name),
    direction: directionOf(transaction),
    type: nameOf(BranchType, branch.type) as StuckBranch['type'],
    application: applicationOf(branch) || applicationId,
    resourceId: branch.resourceId,
    since: branch.failingSince ?? endedAt ?? beganAt,
    attemptCount: branch.failureCount,
    lastError: branch.lastError ?? txMessageCatalog.format('tx.sagaReport'),
  }
}

/**
 * Incidents for the branches that are still being retried. A stopped branch already has its own
 * incident.
 */
export function findStuckIncidents(
  state: CoordinatorState,
  stuckBefore: number,
): readonly Omit<Incident, 'module'>[] {
  const retriedBranches = listStuckBranches(state, stuckBefore).filter(
    ({ xid }) => !isFailed(state.transactions.get(xid)!.status),
  )
  return [...Map.groupBy(retriedBranches, ({ resourceId }) => resourceId)].flatMap(
    ([resourceId, branches]) => {
      const incidents = branches.slice(0, maxIncidentsPerResource).map(buildIncident)
      const count = branches.length - incidents.length
      if (count === 0) return incidents
      return incidents.concat({
        id: `tx:stuck:${resourceId}`,
        kind: 'moreStuck',
        message: `${count} more transactions are stuck at "${resourceId}"; list them with settee tx stuck`,
        values: { resourceId, count },
        since: branches[maxIncidentsPerResource]!.since,
        page: `/transactions?state=retrying&failingAt=${encodeURIComponent(resourceId)}`,
      })
    },
  )
}

function buildIncident(branch: StuckBranch): Omit<Incident, 'module'> {
  const { xid, branchId, name, key, direction, resourceId, application, lastError, since } = branch
  return {
    id: `tx:${xid}`,
    kind: direction === 'commit' ? 'commitStuck' : 'rollbackStuck',
    message: `the ${direction} of "${`${name} ${key}`.trim()}" is stuck: ${describeFailure(branch)}`,
    values: { xid, branchId, name, key, resourceId, application, reason: lastError },
    since,
    page: `/transactions/${encodeURIComponent(xid)}`,
  }
}

/** The cause and the remedy, for the message of an incident. */
export function describeFailure(branch: StuckBranch): string {
  const { xid, branchId, resourceId, application, lastError } = branch
  return (
    `branch ${branchId} ("${resourceId}" of "${application}") fails: ${lastError}; ` +
    `fix the cause and run settee tx retry ${xid}, or give it up with ` +
    `settee tx resolve ${xid} ${branchId} --why REASON and do its work manually`
  )
}
