/** Gives the function the end of a scope, and notes what the losing branches have left behind. */
import type { History } from '../core/history.ts'
import { hasSucceeded, type Operation } from '../core/operation.ts'
import type { Branch } from '../core/scope-tree.ts'
import type { Execution } from './execution.ts'
import type { Request } from './request.ts'
import { errorOf } from './settlement.ts'

/** Returns false if the function of the recorded winner has not ended. */
export function deliverScopeEnd(execution: Execution, history: History, request: Request): boolean {
  const { key, draft, promise } = request
  const operation = history.operations.get(key)!
  const { status, winner } = operation.end!
  const ending = execution.scopes!.listEnded(key).find(({ name }) => name === winner)
  noteLeftovers(execution, history, operation)
  execution.scopes!.onEnd(request, operation)
  if (status === 'cancelled' || winner === undefined)
    execution.reject(request, errorOf(history, operation))
  else if (ending === undefined) return false
  else if (ending.hasFailed) {
    // The error stays that of the operation which has caused it.
    execution.unread.add(key, promise.node, ending.result)
    promise.fail(ending.result)
  } else execution.fulfil(request, draft.scope!.present(winner, ending.result))
  return true
}

function noteLeftovers(execution: Execution, history: History, scope: Operation): void {
  const { leftovers } = execution.scopes!
  const { status, winner } = scope.end!
  for (const { name, hasFailed, result } of execution.scopes!.listEnded(scope.key)) {
    const isHidden = hasFailed && (name !== winner || status === 'cancelled')
    const failed = isHidden ? history.operations.get(execution.findSource(result) ?? '') : undefined
    if (failed?.end?.status === 'failed') leftovers.push({ kind: 'cleanUp', key: failed.key })
  }
  if (scope.isCancelled && !scope.isAborted) return
  for (const branch of history.scopes!.get(scope.key)!.branches.values())
    for (const member of branch.members)
      if (isLeftBehind(member, branch, history))
        leftovers.push({ kind: 'leftEffect', key: member.key })
}

/**
 * A step that has succeeded before the abort stays in effect by design, as it does after a failure.
 * A branch that has ended first and then lost to a pivot has had no abort, and all its work is extra.
 */
function isLeftBehind(member: Operation, branch: Branch, { pivots }: History): boolean {
  const { key, begin, end, outcome, isAborted, mayRemain } = member
  if (end === undefined || (!mayRemain && begin.kind !== 'wait')) return false
  if (begin.kind === 'step' && !hasSucceeded(outcome)) return isAborted
  const { end: scopeEnd } = branch.scope.operation
  if (branch.name === scopeEnd!.winner || begin.place!.isShielded === true) return false
  const isExtra = isAborted || branch.abortPosition === undefined
  return (
    pivots.has(key) || (isExtra && end.status === 'succeeded' && scopeEnd!.winner !== undefined)
  )
}
