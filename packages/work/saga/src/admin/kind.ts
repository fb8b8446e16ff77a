/** Describes sagas to the code that they share with workflows. */
import { badOption } from '@settee/durable/internal/core'
import { createCodec, hasUnhandledEvents, type Kind } from '@settee/durable/internal/server'
import { sagaError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { sagaMetrics } from '../metrics.ts'
import { remainsOfSaga, sagaLayout } from './archive-layout.ts'
import { errorCodeOf } from './error-code.ts'
import { outcomeOf } from './outcome.ts'

export const sagaKind: Kind = {
  name: 'saga',
  undeliveredPrefix: 'undelivered:',
  codec: createCodec(),
  layout: sagaLayout,
  remainsOf: remainsOfSaga,
  outcomes: ['succeeded', 'compensated', 'failed', 'abandoned', 'unreadable'],
  metrics: sagaMetrics,
  outcomeOf,
  errorCodeOf,
  // The verdict is part of the last log entry. An abandoned saga has none, but it is cancelled.
  archiveHintOf: (status) => (status === 'abandoned' ? 'cancelled' : `"verdict":"${status}"`),
  incidentKinds: ['dead', 'unhandledEvent', 'troubled'],
  incidentKindOf(firing) {
    if (firing.phase === 'dead') return 'dead'
    return hasUnhandledEvents(firing) ? 'unhandledEvent' : 'troubled'
  },
  describeIncident(kind, reason) {
    if (kind === 'dead')
      return `cannot be run by its workers (${reason}); fix the cause, then run "settee saga forward"`
    return kind === 'troubled' ? `is stuck: ${reason}` : `has an unused event: ${reason}`
  },
  badOption,
  refuseErasure: refusalError,
}

export function refusalError(reason: string): Error {
  return sagaError(
    'SETTEE_SAGA_CONFLICT',
    messageCatalog.format('saga.actionRefused', { error: reason }),
  )
}
