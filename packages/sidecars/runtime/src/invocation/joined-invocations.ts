/**
 * Keeps half of a failed invocation from committing. The application writes through further requests
 * to its runtime, which only the xid ties to the invocation. So the invocations of one transaction
 * that run at the same time share a scope.
 */
import type { AppContext } from '@settee/boot/internal'
import {
  currentContext,
  currentPart,
  PendingWork,
  runWithContext,
  vetoCommit,
  type RequestContext,
  type TransactionScope,
} from '@settee/kit/internal'
import { isDeclined } from '@settee/rpc/internal/application'
import { transactions } from '@settee/tx/internal/client'

interface Served {
  readonly context: RequestContext
  readonly scope: TransactionScope
  count: number
}

const servedByXid = new Map<string, Served>()

/** Returns the context for a request of the application that has this xid. */
export function contextOfXid(xid: string): RequestContext {
  return servedByXid.get(xid)?.context ?? { xid }
}

/**
 * Call it before an invocation is passed to the application, and await the returned function before
 * the caller gets the outcome.
 */
export function joinInvocation(
  ctx: AppContext,
): (outcome: { readonly hasFailed: boolean } | { readonly error: unknown }) => Promise<void> {
  const { xid } = currentContext()
  if (xid === undefined) return async () => {}
  const callPart = currentPart()
  if (!servedByXid.has(xid)) {
    const context = { xid }
    servedByXid.set(xid, { context, scope: new PendingWork(context).scope!, count: 0 })
  }
  const served = servedByXid.get(xid)!
  const { scope } = served
  served.count++
  return async (outcome) => {
    if (--served.count === 0) servedByXid.delete(xid)
    // Without a response, the application may still be running.
    const isLost = 'error' in outcome && !isDeclined(outcome.error)
    if (!isLost && !scope.whole.hasWritten && scope.doomedBy === undefined) return
    callPart?.beginCall()
    // A call that throws is vetoed by its own scope.
    if ('error' in outcome) return void transactions(ctx)
    if (outcome.hasFailed || scope.doomedBy !== undefined) await veto(ctx, scope)
  }
}

/** Runs an invocation of another application. If its outcome is unknown, nothing commits. */
export async function invokeJoined<Result>(
  ctx: AppContext,
  invoke: () => Promise<Result>,
): Promise<Result> {
  if (currentContext().xid === undefined || currentPart() !== undefined) return invoke()
  const context = { ...currentContext() }
  const scope = new PendingWork(context).scope!
  try {
    return await runWithContext(context, invoke)
  } finally {
    if (scope.doomedBy !== undefined) await veto(ctx, scope)
  }
}

function veto(ctx: AppContext, scope: TransactionScope): Promise<void> {
  // The runtime connects to the coordinator at first use.
  transactions(ctx)
  return vetoCommit(scope, scope.doomedBy?.cause ?? 'the application has answered with an error')
}
