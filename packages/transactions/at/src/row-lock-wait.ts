/**
 * Waits for global locks inside the application's local transaction, which cannot run again. Its row
 * locks stay held, so that the buyers of one product queue in the database, as they do without
 * Settee. The coordinator ends the wait early if the holder needs those rows: to roll back, or for a
 * statement (blocked-statements.ts).
 */
import { isSetteeError } from '@settee/kit/internal'
import { BranchType, lockOnlyXid, removeConstraintLocks } from '@settee/tx/internal/resource'
import { outsideHolderXid, reportFailed, type LockEnvironment } from './global-lock.ts'
import { waitForHolder } from './holder-wait.ts'

/**
 * Waits until no other global transaction holds rows that the caller has locked in the database. It
 * keeps no global lock, because no branch can change those rows anyway.
 *
 * @throws SETTEE_TX_LOCK_CONFLICT.
 */
export async function waitWithRowLocks(
  environment: LockEnvironment,
  xid: string,
  rows: { readonly lockKeys: string },
  lockWaitMs: number,
): Promise<void> {
  const { port, resourceId, holdLocks, withdrawBranch } = environment
  const lockKeys = removeConstraintLocks(rows.lockKeys, 'hold')
  const request = { resourceId, lockKeys, holdsRowLocks: true, branchType: BranchType.AT }
  const acquire = async (waitMs: number): Promise<void> => {
    const ownerXid = xid === lockOnlyXid ? outsideHolderXid() : xid
    if (ownerXid === lockOnlyXid && holdLocks !== undefined)
      return (await holdLocks({ ...request, lockWaitMs: waitMs })).release()
    const branchId = await port.registerBranch({ ...request, xid: ownerXid, lockWaitMs: waitMs })
    await (withdrawBranch?.(ownerXid, { branchId, resourceId }) ??
      reportFailed(environment, ownerXid, branchId))
  }
  // The first attempt does not wait, so that its refusal names the holder.
  await acquire(0).catch((error: unknown) => {
    if (!isSetteeError(error, 'SETTEE_TX_LOCK_CONFLICT') || error.details['failFast'] === true)
      throw error
    return waitForHolder(environment, { lockKeys, error }, () => acquire(lockWaitMs))
  })
}
