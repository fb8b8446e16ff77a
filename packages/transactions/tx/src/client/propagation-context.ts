/**
 * Puts a received xid into the request context, like Seata's RootContext. Use it for the
 * application's own transports, such as messages; `rpc` and the middlewares of `boot` do it
 * automatically.
 */
import {
  currentContext,
  maxXidLength,
  PendingWork,
  runWithContext,
  withoutXid,
} from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { txMessageCatalog } from '../message-catalog.ts'

/**
 * Runs `work` in the global transaction `xid`. If the caller sent no xid, `work` runs outside any
 * transaction, even if the calling code runs in one. Everything that `work` awaits sees the same
 * xid; later code does not.
 *
 * Respond to the caller when the returned promise settles, not inside `work`. The promise rejects
 * with SETTEE_TX_NOT_AWAITED if a call or statement that `work` started is still running, because
 * the caller would commit without it.
 */
export function runWithXid<Result>(xid: string | undefined, work: () => Result): Result {
  const context = withoutXid(currentContext())
  const isUsable = xid !== undefined && xid !== '' && xid.length <= maxXidLength
  if (!isUsable) return runWithContext(context, work)
  const joinedContext = { ...context, xid }
  const pendingWork = new PendingWork(joinedContext)
  let result: Result
  try {
    result = runWithContext(joinedContext, work)
  } catch (error) {
    void pendingWork.abandon(error)
    throw error
  }
  if (!(result instanceof Promise)) return result
  return pendingWork.finish(result, (error) =>
    txError('SETTEE_TX_NOT_AWAITED', txMessageCatalog.format('tx.callFailed', { xid, error })),
  ) as Result
}
