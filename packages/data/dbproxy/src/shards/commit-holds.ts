/**
 * A commit hold is an empty TCC branch around the local commits of one transaction on several
 * shards. Until it reports success, a global commit becomes a rollback, and reads across shards wait.
 */
import {
  BranchStatus,
  BranchType,
  commitHoldResourceId,
  type ResourceHost,
} from '@settee/tx/internal/resource'

/** Resolves with the function that reports the success. */
export type HoldCommit = (xid: string) => Promise<() => Promise<void>>

/** A `Tx` keeps its resources until it stops, so a later engine with the same rules shares this one. */
const resourceIdsByHost = new WeakMap<ResourceHost, Set<string>>()

export function addCommitHolds(host: ResourceHost, rulesName: string): HoldCommit {
  const branch = { resourceId: commitHoldResourceId(rulesName), branchType: BranchType.TCC }
  const resourceIds = resourceIdsByHost.getOrInsert(host, new Set())
  if (!resourceIds.has(branch.resourceId)) {
    resourceIds.add(branch.resourceId)
    host.add({
      ...branch,
      commitBranch: async () => BranchStatus.PhaseTwo_Committed,
      rollbackBranch: async () => BranchStatus.PhaseTwo_Rollbacked,
      deleteUndoLogs: async () => {},
      close: async () => {},
    })
  }
  const registration = { ...branch, lockKeys: '', lockWaitMs: 0, holdsRowLocks: false }
  return async (xid) => {
    const branchId = await host.port.registerBranch({ ...registration, xid, reportsPhaseOne: true })
    const report = { ...branch, branchId, status: BranchStatus.PhaseOne_Done }
    return () => host.port.reportBranch(xid, report)
  }
}
