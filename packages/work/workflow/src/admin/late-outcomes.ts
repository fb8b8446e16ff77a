/** Completes the entries of the change log whose actions were stored for a worker. */
import type { Outcome } from '@settee/boot/internal'
import {
  defineService,
  describeIds,
  findLateOutcome,
  isOpen,
  rowOf,
} from '@settee/durable/internal/admin'
import type { OutcomeService, StoredAction } from '@settee/durable/internal/admin'
import { sanitize, type Instances } from '@settee/durable/internal/server'
import { isErased } from '@settee/scheduler/internal/module'
import { describeBulk, type BulkChange } from '../bulk-outcomes.ts'
import { messageCatalog } from '../message-catalog.ts'
import { recordingsOf } from './recording.ts'
import { viewOf } from './views.ts'

/** @format */
export type PendingChange =
  | StoredAction
  | (BulkChange & { readonly stored: readonly StoredAction[] })

export const outcomeService: OutcomeService = defineService(
  'outcome',
  async (instances, { name: workflow, id, run, signal }: StoredAction): Promise<Outcome | null> => {
    const recordings = recordingsOf(instances)
    const firing = await recordings.find({ workflow, id, run })
    const { status } = viewOf(rowOf(firing))
    const done = { outcome: 'done', after: status } as const
    if (signal === undefined) return isOpen(firing) ? null : done
    const { processed, refusals } = (await recordings.read(firing)).history
    const refusal = refusals.get(signal)
    if (refusal !== undefined) return { outcome: 'failed', refusal: sanitize(refusal) }
    if (processed.has(signal)) return done
    if (isOpen(firing)) return null
    // A next generation gets the signal under another index.
    const isUnknown = status === 'continued' || isErased(firing) || firing.history!.isTrimmed
    const ended = messageCatalog.format('workflow.ended', { status })
    return { outcome: isUnknown ? 'lost' : 'failed', refusal: ended }
  },
)

export async function findOutcome(
  instances: Instances,
  pending: PendingChange,
): Promise<Outcome | undefined> {
  if (!('stored' in pending)) return findLateOutcome(instances, outcomeService, pending)
  const refusals = new Map<string, string>()
  for (const action of pending.stored) {
    const outcome = await findLateOutcome(instances, outcomeService, action)
    if (outcome === undefined) return undefined
    if (outcome.outcome === 'failed') refusals.set(action.id, outcome.refusal)
  }
  const ids = pending.ids.filter((id) => !refusals.has(id))
  const message = describeBulk({ ...pending, ids, refused: pending.refused + refusals.size })
  if (ids.length > 0) return { outcome: 'done', message, after: describeIds(ids) }
  return { outcome: 'failed', message, refusal: refusals.values().next().value! }
}
