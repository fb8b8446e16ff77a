/** Turns the newest requests of a history into API views. */
import { sanitize } from '@settee/durable/internal/server'
import { describeError } from '@settee/kit/internal'
import type { Firing } from '@settee/scheduler/internal/module'
import type { SignalView } from '../api.ts'
import { nameOfRequest } from '../core/request-entries.ts'
import { decodeError } from '../values.ts'
import type { Recording } from './recording.ts'
import { valueViewOf } from './stored-values.ts'

/** For each disposition, so that a flood of requests cannot hide the one that is stuck. */
const maxViews = 10

export function requestViewsOf(firing: Firing, recording: Recording): SignalView[] {
  const { history, signals } = recording
  const counts = { pending: 0, heard: 0, answered: 0, refused: 0 }
  const views: SignalView[] = []
  for (let i = signals.length - 1; i >= 0; i--) {
    const signal = signals[i]!
    if (signal.request === undefined) continue
    const { status, value } = history.requests?.answers.get(i) ?? {}
    const open = history.processed.has(i) ? 'heard' : 'pending'
    const disposition =
      status === undefined ? open : status === 'succeeded' ? 'answered' : 'refused'
    if (counts[disposition]++ >= maxViews) continue
    views.push({
      at: signal.at,
      kind: `${disposition}.request`,
      step: '',
      name: sanitize(nameOfRequest(signal)),
      why:
        disposition === 'refused' && value ? sanitize(describeError(decodeError(value), 500)) : '',
      value: valueViewOf(firing, recording, `signal:${i}`),
      answer: valueViewOf(firing, recording, `answer:${i}`),
    })
  }
  return views.toReversed()
}
