/**
 * An xid that has arrived becomes part of the request, as with Seata's RootContext. For carriers of
 * the application's own, such as a message: `rpc`, and the middlewares of `boot`, do it by themselves.
 */
import { currentContext, maxXidLength, PendingWork, runWithContext } from '@settee/kit'
import { txError } from '../errors.ts'

/**
 * Runs `work` in the global transaction `xid`, or in none when the caller sent no xid: also when
 * the code that accepted the call ran in one. What `work` awaits sees the same; what comes after it
 * does not.
 *
 * Answer the caller with what the returned promise becomes, and not inside of `work`: it rejects
 * with SETTEE_TX_NOT_AWAITED when a call or statement that `work` has begun is still running, which
 * the caller would commit without.
 */
export function runWithXid<Result>(xid: string | undefined, work: () => Result): Result {
  const { xid: _around, ...context } = currentContext()
  const isUsable = xid !== undefined && xid !== '' && xid.length <= maxXidLength
  if (!isUsable) return runWithContext(context, work)
  const joined = { ...context, xid }
  const pending = new PendingWork(joined)
  const result = runWithContext(joined, work)
  if (!(result instanceof Promise)) return result
  return pending.finish(result, (sentence) =>
    txError('SETTEE_TX_NOT_AWAITED', `a call in the global transaction ${xid} failed: ${sentence}`),
  ) as Result
}
