/** Reads from a saga's log how it has ended. */
import { sanitize } from '@settee/durable/internal/server'
import type { Firing } from '@settee/scheduler/internal/module'
import type { SagaView } from '../api.ts'
import { readEntry } from './log-views.ts'

type SagaOutcome = Pick<SagaView, 'status' | 'why'>

const outcomeCache = new WeakMap<Firing, SagaOutcome>()

/** Returns the status and reason of a saga that has ended. */
export function outcomeOf(firing: Firing): SagaOutcome {
  if (!outcomeCache.has(firing)) {
    const finishEntry = readEntry(
      firing.history!.entries.findLast((one) => one.includes('"is":"finish"')) ?? '',
    )
    const fallbackStatus = firing.phase === 'succeeded' ? 'unreadable' : 'abandoned'
    outcomeCache.set(
      firing,
      finishEntry?.is === 'finish'
        ? { status: finishEntry.verdict, why: sanitize(finishEntry.why) }
        : { status: fallbackStatus, why: '' },
    )
  }
  return outcomeCache.get(firing)!
}
