/**
 * Acquires global locks for work outside global transactions. The coordinator passes a released
 * lock directly to the next transaction in its queue, so work that only polls would never find a
 * contended row free. An otherwise empty transaction therefore waits in that queue on behalf of the
 * work.
 */
import { BranchType } from '../protocol/index.ts'
import { lockHolderName } from '../protocol/transaction-name.ts'
import type { BranchPort, HeldLocks, LockRequest } from './resource.ts'
import type { TransactionManager } from './transaction-manager.ts'

/**
 * How long the locks may be held after the longest wait for them, in ms. The locks of a crashed
 * process remain for at least this long.
 */
const minHoldMs = 10_000

/**
 * @param track receives the promise of the transaction's commit, which the caller does not await.
 */
export async function holdLocks(
  manager: TransactionManager,
  port: BranchPort,
  request: LockRequest,
  track: (commit: Promise<unknown>) => void,
): Promise<HeldLocks> {
  const xid = await manager.begin(lockHolderName, request.lockWaitMs + minHoldMs)
  // If the commit request is lost, the transaction's timeout releases the locks.
  const release = (): void => track(manager.commit(xid).catch(() => {}))
  try {
    await port.registerBranch({ holdsRowLocks: false, ...request, xid, branchType: BranchType.AT })
  } catch (error) {
    release()
    throw error
  }
  return { xid, release }
}
