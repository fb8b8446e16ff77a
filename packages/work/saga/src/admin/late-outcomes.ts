/** Completes the entries of the change log whose actions were stored for a worker. */
import type { Outcome } from '@settee/boot/internal'
import {
  defineService,
  findInstance,
  findLateOutcome,
  hasEnded,
} from '@settee/durable/internal/admin'
import type { OutcomeService, StoredAction } from '@settee/durable/internal/admin'
import { sanitize, type Instances } from '@settee/durable/internal/server'
import { isErased, isOver, type Firing } from '@settee/scheduler/internal/module'
import { messageCatalog } from '../message-catalog.ts'
import { readEntry, signalViewOf } from './log-views.ts'
import { viewOf } from './views.ts'

export const outcomeService: OutcomeService = defineService(
  'outcome',
  async (instances, { name, id, run, signal }: StoredAction): Promise<Outcome | null> => {
    const firing = await findInstance(instances, name, id, { run })
    const processing = findProcessing(firing, signal!)
    if (processing?.refusal !== undefined)
      return { outcome: 'failed', refusal: sanitize(processing.refusal) }
    if (processing !== undefined) return { outcome: 'done', after: viewOf(firing).status }
    if (hasEnded(firing) || isOver(firing)) {
      const refusal = messageCatalog.format('saga.ended')
      return { outcome: isErased(firing) ? 'lost' : 'failed', refusal }
    }
    // An early event gets no entry when a worker has read and accepted it.
    const isEvent =
      signalViewOf('pending', firing.history!.signals[signal!]).kind === 'pending.event'
    return isEvent && firing.history!.seen > signal! ? { outcome: 'done' } : null
  },
)

/** Returns the entry in which a worker has applied or refused a signal, among those after `from`. */
export function findProcessing(
  { history }: Firing,
  index: number,
  from = 0,
): { readonly refusal?: string } | undefined {
  for (const entry of history!.entries.slice(from).map(readEntry))
    if (entry?.is === 'heard' && entry.index === index) return entry
  return undefined
}

export function findOutcome(
  instances: Instances,
  action: StoredAction,
): Promise<Outcome | undefined> {
  return findLateOutcome(instances, outcomeService, action)
}
