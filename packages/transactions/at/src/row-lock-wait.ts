/**
 * Waits for global locks inside the application's local transaction, which cannot run again. Its row
 * locks stay held, so that the buyers of one product queue in the database, as they do without
 * Settee. The coordinator ends the wait early if the holder needs those rows: to roll back, or for a
 * statement (blocked-statements.ts).
 */
import { makeRoomFor } from '@settee/drivers/internal'
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import {
  BranchType,
  lockOnlyXid,
  removeConstraintLocks,
  txError,
} from '@settee/tx/internal/resource'
import { outsideHolderXid, reportFailed, type LockEnvironment } from './global-lock.ts'
import { watchLockWait } from './watch.ts'

interface AwaitedRows {
  readonly lockKeys: string
  /** The coordinator's refusal, which names the holder. */
  readonly error?: unknown
}

/** How often a waiter looks for its holder among the callers that wait for a connection, in ms. */
const poolCheckMs = 50

/** The holders that have waiters in this process, by xid. */
const holders = new Map<string, { waiterCount: number; lacksConnection: boolean }>()

/**
 * Runs `wait`. Waiters can occupy a whole pool, so meanwhile the holder gets an extra connection if
 * it needs one. If the pool cannot open one, the waiter gives way.
 */
export async function waitForHolder<Result>(
  environment: LockEnvironment,
  rows: AwaitedRows,
  wait: () => Promise<Result>,
): Promise<Result> {
  const { clock, blockedStatements } = environment
  const holder = isSetteeError(rows.error) ? rows.error.details['holder'] : undefined
  if (typeof holder !== 'string') return watchLockWait(environment, rows, wait)
  const state = holders.getOrInsert(holder, { waiterCount: 0, lacksConnection: false })
  state.waiterCount++
  const checkPools = (): void => {
    state.lacksConnection = !makeRoomFor(holder)
    if (state.lacksConnection) blockedStatements?.reportAnyRow(holder)
    timer = clock.after(poolCheckMs, checkPools)
  }
  let timer = clock.after(poolCheckMs, checkPools)
  try {
    return await watchLockWait(environment, rows, wait)
  } catch (error) {
    const isPoolExhausted = state.lacksConnection && isSetteeError(error, 'SETTEE_TX_LOCK_CONFLICT')
    throw isPoolExhausted ? exhaustedPoolError(holder, error) : error
  } finally {
    timer.cancel()
    if (--state.waiterCount === 0) holders.delete(holder)
  }
}

/** The coordinator's message would blame a row, because it knows nothing of pools. */
function exhaustedPoolError(holder: string, { details }: SetteeError): SetteeError {
  const message =
    `could not acquire a global lock: its holder ${holder} waits for a connection of an exhausted pool, ` +
    'and no extra connection could be opened; write retryOnConflict: true in the options of tx.run, ' +
    "or raise the pool's max or connectionLimit and the database's limit of connections"
  return txError('SETTEE_TX_LOCK_CONFLICT', message, { details })
}

/**
 * Waits until no other global transaction holds rows that the caller has locked in the database. It
 * keeps no global lock, because no branch can change those rows anyway.
 *
 * @throws SETTEE_TX_LOCK_CONFLICT.
 */
export async function waitWithRowLocks(
  environment: LockEnvironment,
  xid: string,
  rows: Pick<AwaitedRows, 'lockKeys'>,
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
