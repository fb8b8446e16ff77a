/** Adds to the engine's rules for a retry those that only the control plane can know. */
import { isTerminated, type Firing } from '@settee/scheduler/internal/module'
import type { History } from '../core/history.ts'
import { findRetryPoints } from '../core/retry-points.ts'
import { messageCatalog } from '../message-catalog.ts'

/** Maps the key of each attempted step to the reason why a retry from it is refused, or to ''. */
export function findRetryRefusals(firing: Firing, history: History): Map<string, string> {
  const points = findRetryPoints(history)
  if (firing.history!.isTrimmed === true)
    for (const key of points.keys()) points.set(key, messageCatalog.format('workflow.incomplete'))
  if (!isTerminated(firing)) return points
  // A terminated workflow has received no further replies, so it would wait for them for ever.
  const unanswered = history.open.values().find(({ begin }) => begin.target !== undefined)
  if (unanswered === undefined) return points
  const refusal = messageCatalog.format('workflow.lostReply', { key: unanswered.key })
  for (const key of points.keys())
    if (history.operations.get(key)!.position > unanswered.position) points.set(key, refusal)
  return points
}
