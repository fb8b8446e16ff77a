/** Decides from which steps a workflow can safely run again. */
import { messageCatalog } from '../message-catalog.ts'
import type { History } from './history.ts'
import type { Operation } from './operation.ts'
import { handlerScopePrefix } from './request-entries.ts'

/** Maps the key of each operation that can be repeated to the reason why a retry from it is refused, or to ''. */
export function findRetryPoints(
  history: History,
  isPoint = (operation: Operation): boolean => isRepeatable(history, operation),
): Map<string, string> {
  const points = new Map<string, string>()
  const handledUntil = findHandledUntil(history)
  const handled = messageCatalog.format('workflow.answeredSince')
  const generalRefusal = findGeneralRefusal(history)
  /** The code believes in the effect of `undone` up to this position of the script. */
  let believedUntil = -1
  let undone: Operation | undefined
  for (const operation of history.operations.values()) {
    if (isPoint(operation)) {
      let refusal = ''
      // An earlier step is no way out if a request has been answered since then.
      if (operation.position <= believedUntil)
        refusal =
          undone!.position < handledUntil
            ? messageCatalog.format('workflow.undoneBeforeAnswer', { key: undone!.key })
            : messageCatalog.format('workflow.earlierUndone', { key: undone!.key })
      points.set(
        operation.key,
        generalRefusal ?? (operation.position < handledUntil ? handled : undefined) ?? refusal,
      )
    }
    const isChildUndone = operation.isChildCancelled && operation.end?.hasPivot !== true
    if (operation.undoAttempts.length === 0 && !isChildUndone) continue
    const until = findEndOfBelief(history, operation)
    if (until > believedUntil) [believedUntil, undone] = [until, operation]
  }
  return points
}

/** Returns the position at which the code learns that the operation has been undone. */
function findEndOfBelief({ scopes }: History, operation: Operation): number {
  const { begin, end, endPosition, isAborted } = operation
  // A child that a scope has failed to cancel was not undone.
  if (isAborted && begin.kind === 'child' && end?.status === 'succeeded' && !operation.isUndone)
    return -1
  if (end?.status === 'failed' || (isAborted && end?.status === 'cancelled')) return endPosition
  return scopes?.findLostScope(operation)?.endPosition ?? Infinity
}

/** A child that has passed a pivot does not run again. The function gets its result. */
function isRepeatable(history: History, { begin, end, outcome, isUndone }: Operation): boolean {
  if (begin.kind === 'step') return (end ?? outcome) !== undefined
  if (isUndone) return true
  return end?.hasPivot === true ? history.blockingChild !== undefined : end?.status === 'failed'
}

/**
 * Returns the position of the script up to which requests were answered or have had effects. A
 * request that is cut off comes again at another moment, so its steps could take the keys of others.
 */
function findHandledUntil({ requests, operations, scopes }: History): number {
  if (requests === undefined) return 0
  let position = requests.answeredUntil
  for (const operation of operations.values()) {
    if (operation.begin.place === undefined || !operation.mayRemain) continue
    const outermost = [...scopes!.branchesOf(operation)].at(-1)!.scope.operation
    if (outermost.key.startsWith(handlerScopePrefix))
      position = Math.max(position, outermost.position)
  }
  return position
}

function findGeneralRefusal(history: History): string | undefined {
  if (history.isExternal) return messageCatalog.format('workflow.externalNoRewind')
  if (history.cancellation !== undefined && (history.finish ?? history.blockingChild) === undefined)
    return messageCatalog.format('workflow.cancelling')
  if (history.isRevoked) return messageCatalog.format('workflow.revoked')
  if (history.close?.how === 'continued') return messageCatalog.format('workflow.continues')
  for (const operation of history.operations.values()) {
    if (operation.undoAttempts.length > 0 && !operation.isUndone)
      return messageCatalog.format('workflow.compensationOpen', { key: operation.key })
    if (operation.isChildCancelled && operation.end === undefined)
      return messageCatalog.format('workflow.cancellationOpen', { key: operation.key })
  }
  return undefined
}
