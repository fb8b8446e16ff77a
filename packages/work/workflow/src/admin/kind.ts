/** Describes workflows to the code that they share with sagas. */
import { reportedProblemOf, type Kind } from '@settee/durable/internal/server'
import { undoSuffix } from '@settee/durable/internal/text'
import { endings } from '../api.ts'
import { badOption, workflowError } from '../errors.ts'
import { workflowMetrics } from '../metrics.ts'
import { workflowCodec } from './archive-codec.ts'
import { remainsOfWorkflow, workflowLayout } from './archive-layout.ts'
import { errorCodeOf } from './error-code.ts'
import { outcomeOf, readSummary } from './outcome.ts'

export const workflowKind: Kind = {
  name: 'workflow',
  undeliveredPrefix: 'undelivered-workflow:',
  codec: workflowCodec,
  layout: workflowLayout,
  remainsOf: remainsOfWorkflow,
  outcomes: [...endings, 'continued', 'unreadable'],
  metrics: workflowMetrics,
  outcomeOf,
  errorCodeOf,
  // The status is part of the result. A terminated workflow has none, but its firing is cancelled.
  archiveHintOf: (status) => (status === 'terminated' ? 'cancelled' : `"status":"${status}"`),
  // prettier-ignore
  incidentKinds: ['dead', 'unhandledEvent', 'mismatch', 'bug', 'compensation', 'troubled', 'afterPivot', 'unnoticed'],
  incidentKindOf(firing) {
    if (firing.phase === 'dead') return 'dead'
    const { key, kind, events } = reportedProblemOf(firing) ?? {}
    if (events !== undefined) return 'unhandledEvent'
    if (kind === 'mismatch' || kind === 'bug') return kind
    if (kind === 'unreadError' || kind === 'leftEffect' || kind === 'overdue') return 'unnoticed'
    if (key?.endsWith(undoSuffix)) return 'compensation'
    return readSummary(firing.history!.summary)?.pivot === undefined ? 'troubled' : 'afterPivot'
  },
  describeIncident(kind, reason) {
    if (kind === 'dead')
      return `cannot be run by its workers (${reason}); fix the cause, then run "settee workflow retry"`
    if (kind === 'unhandledEvent') return `has an unused event: ${reason}`
    if (kind === 'unnoticed') return `is still running, but needs a check: ${reason}`
    return `is stuck${kind === 'afterPivot' ? ' at or after its pivot' : ''}: ${reason}`
  },
  badOption,
  refuseErasure: (reason) => workflowError('SETTEE_WORKFLOW_CONFLICT', reason),
}
