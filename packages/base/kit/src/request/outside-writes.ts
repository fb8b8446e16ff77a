/** Refuses a write that the rollback of the surrounding global transaction would not undo. */
import type { SetteeError } from '../errors.ts'
import { branchError } from './branch-errors.ts'
import { callWithContext, currentContext, type RequestContext } from './context.ts'
import { currentPart } from './transaction-scope.ts'

const defaultAdvice =
  'write after the commit with tx.afterCommit(), use a TCC action, or use tx.outside() if the write must stay after a rollback'

/** @param name such as `a write to a state store`. */
export function findWriteRefusal(
  name: string,
  advice: string = defaultAdvice,
  context: RequestContext = currentContext(),
): SetteeError | undefined {
  const { xid, tccTryXid } = context
  // The cancel of a TCC try undoes its writes.
  if (xid === undefined || xid === tccTryXid) return undefined
  const scope = currentPart(context)?.scope
  // A timer that was started in a transaction has its context for good.
  if (scope?.hasEnded === true) return undefined
  const message = `${name} was refused, because a rollback of the global transaction ${xid} would not undo it; ${advice}`
  const refusal = branchError('SETTEE_TX_PROPAGATION', message, { details: { xid } })
  return scope?.noteRefusal(name, refusal) ?? refusal
}

export function withoutXid(context: RequestContext): RequestContext {
  const { xid: _xid, tccTryXid: _tccTryXid, ...rest } = context
  return rest
}

/** For Settee's own requests and writes, which are no part of the caller's transaction. */
export function callOutsideTransaction<Result>(call: () => Result): Result {
  const context = currentContext()
  return context.xid === undefined ? call() : callWithContext(withoutXid(context), call)
}
