/** Turns the operations and signals of a history into API views. */
import { isOpen } from '@settee/durable/internal/admin'
import { problemOf, sanitize, splitName } from '@settee/durable/internal/server'
import { undoSuffix } from '@settee/durable/internal/text'
import type { Firing } from '@settee/scheduler/internal/module'
import type { Attempts, SignalView, StepView } from '../api.ts'
import { viewOfOperation } from '../core/operation-views.ts'
import type { AttemptView, OperationView } from '../core/operation-views.ts'
import type { Recording } from './recording.ts'
import { requestViewsOf } from './request-views.ts'
import { findRetryRefusals } from './retry-rules.ts'
import { valueViewOf } from './stored-values.ts'

const maxAttempts = 10
const maxSignals = 50

/** @param start the index of the first operation. */
export function stepViewsOf(
  firing: Firing,
  recording: Recording,
  start: number,
  limit: number,
): StepView[] {
  const { history, signals } = recording
  const retryRefusals = findRetryRefusals(firing, history)
  const operations = history.operations.values().drop(start).take(limit)
  return Array.from(operations, (operation) => {
    const view = viewOfOperation(history, operation, signals)
    const { key: step, kind, startedAt, endedAt = null, until = null, isPivot, target } = view
    return {
      step,
      kind,
      status: statusOf(firing, view),
      why: sanitize(view.compensation.at(-1)?.error ?? view.error ?? ''),
      startedAt,
      endedAt,
      until,
      isPivot,
      attempts: attemptsOf(view.attempts),
      compensation: attemptsOf(view.compensation),
      target: target && relativeOf(target),
      value: valueViewOf(firing, recording, `step:${step}`),
      progress: valueViewOf(firing, recording, `progress:${step}`),
      retryRefusal: retryRefusals.get(step) ?? null,
    }
  })
}

export function relativeOf({ job, id }: Record<'job' | 'id', string>) {
  return { workflow: splitName({ name: job }).name, id }
}

function statusOf(firing: Firing, view: OperationView): StepView['status'] {
  const { key, kind, status, attempts, compensation } = view
  const [last, lastUndo] = [attempts.at(-1)?.status, compensation.at(-1)?.status]
  if (lastUndo === 'succeeded' || lastUndo === 'skipped') return 'compensated'
  if (status !== 'open' && lastUndo === undefined)
    return last === 'skipped' || (last === 'unknown' && status === 'failed') ? last : status
  if (!isOpen(firing) || firing.stop !== '') return 'halted'
  if ([key, key + undoSuffix].includes(problemOf(firing)?.key ?? '')) return 'troubled'
  if (lastUndo !== undefined) return 'compensating'
  return kind === 'step' && last === 'running' ? last : 'resting'
}

function attemptsOf(attempts: readonly AttemptView[]): Attempts {
  const items = attempts.slice(-maxAttempts).map((attempt) => {
    const { startedAt, endedAt = null, status, error = '' } = attempt
    // An attempt has no outcome if its process died.
    const isLost = status === 'running' && attempt !== attempts.at(-1)
    return { startedAt, endedAt, status: isLost ? 'unknown' : status, why: sanitize(error) }
  })
  return { count: attempts.length, items }
}

/** Omits replies and consumed events, which are the values of their operations. */
export function signalViewsOf(firing: Firing, recording: Recording): SignalView[] {
  const { processed, refusals } = recording.history
  const views: SignalView[] = []
  for (let i = recording.signals.length - 1; i >= 0 && views.length < maxSignals; i--) {
    const { at, event, order, key = '', by = '' } = recording.signals[i]!
    if (recording.signals[i]!.request !== undefined) continue
    const isConsumed = order === undefined && processed.has(i) && !refusals.has(i)
    if ((event ?? order) === undefined || isConsumed) continue
    const disposition = refusals.has(i) ? 'refused' : processed.has(i) ? 'heard' : 'pending'
    views.push({
      at,
      kind: `${disposition}.${order ?? 'event'}`,
      step: sanitize(String(key)),
      name: sanitize(String(event ?? by)),
      why: sanitize(refusals.get(i) ?? ''),
      value: order === 'cancel' ? undefined : valueViewOf(firing, recording, `signal:${i}`),
    })
  }
  return [...views.toReversed(), ...requestViewsOf(firing, recording)].sort(
    (one, other) => one.at - other.at,
  )
}
