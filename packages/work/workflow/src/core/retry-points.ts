/** Decides from which steps a workflow can safely run again. */
import { messageCatalog } from '../message-catalog.ts'
import type { History } from './history.ts'
import type { Operation } from './operation.ts'

/** Maps the key of each operation that can be repeated to the reason why a retry from it is refused, or to ''. */
export function findRetryPoints(history: History): Map<string, string> {
  const points = new Map<string, string>()
  const generalRefusal = findGeneralRefusal(history)
  /** The code believes in the effect of `undone` up to this position of the script. */
  let believedUntil = -1
  let undone: Operation | undefined
  for (const operation of history.operations.values()) {
    if (isRepeatable(history, operation)) {
      const refusal =
        operation.position <= believedUntil
          ? messageCatalog.format('workflow.earlierUndone', { key: undone!.key })
          : ''
      points.set(operation.key, generalRefusal ?? refusal)
    }
    const isChildUndone = operation.isChildCancelled && operation.end?.hasPivot !== true
    if (operation.undoAttempts.length === 0 && !isChildUndone) continue
    const until = operation.end?.status === 'failed' ? operation.endPosition : Infinity
    if (until > believedUntil) [believedUntil, undone] = [until, operation]
  }
  return points
}

/** A child that has passed a pivot does not run again. The function gets its result. */
function isRepeatable(history: History, { begin, end, outcome }: Operation): boolean {
  if (begin.kind === 'step') return (end ?? outcome) !== undefined
  return end?.hasPivot === true ? history.blockingChild !== undefined : end?.status === 'failed'
}

function findGeneralRefusal(history: History): string | undefined {
  if (history.isExternal) return messageCatalog.format('workflow.externalNoRewind')
  if (history.cancellation !== undefined && (history.finish ?? history.blockingChild) === undefined)
    return messageCatalog.format('workflow.cancelling')
  if (history.close?.how === 'continued') return messageCatalog.format('workflow.continues')
  for (const operation of history.operations.values()) {
    if (operation.undoAttempts.length > 0 && !operation.isUndone)
      return messageCatalog.format('workflow.compensationOpen', { key: operation.key })
    if (operation.isChildCancelled && operation.end === undefined)
      return messageCatalog.format('workflow.cancellationOpen', { key: operation.key })
  }
  return undefined
}
