/** Keeps the holder of a global lock from starving while its waiters occupy the connections of a pool. */
import { makeRoomFor } from '@settee/drivers/internal'
import { isSetteeError, remember, type Clock, type SetteeError } from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'
import type { BlockedStatements } from './blocked-statements.ts'
import { watchLockWait, type Watched } from './watch.ts'

interface WaitEnvironment extends Watched {
  readonly resourceId: string
  readonly clock: Clock
  readonly blockedStatements?: BlockedStatements
}

interface AwaitedRows {
  readonly lockKeys: string
  /** The coordinator's refusal, which names the holder. */
  readonly error?: unknown
}

/** How often a waiter looks for its holder among the callers that wait for a connection, in ms. */
const poolCheckMs = 50

/** The latest transactions that have waited for a lock. One of them may have succeeded the holder. */
const successors = new Map<string, true>()
const maxSuccessors = 64

export function noteSuccessor(xid: string): void {
  remember(successors, maxSuccessors, xid, true)
}

/** The holders that have waiters in this process, by xid. */
const holders = new Map<string, { waiterCount: number; lacksConnection: boolean }>()

/**
 * Runs `wait`. Waiters can occupy a whole pool, so meanwhile the holder gets an extra connection if
 * it needs one. If the pool cannot open one, the waiter gives way.
 */
export async function waitForHolder<Result>(
  environment: WaitEnvironment,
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
    for (const xid of successors.keys()) makeRoomFor(xid)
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
