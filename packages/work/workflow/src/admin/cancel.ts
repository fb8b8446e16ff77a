/** Reads from a workflow's summary what has become of a cancellation. */
import { isOpen, isRunning } from '@settee/durable/internal/admin'
import type { CancelDecision, CancelState } from '@settee/durable/internal/admin'
import { isCancellation } from '@settee/durable/internal/core'
import { sanitize, unreadable, type Instances } from '@settee/durable/internal/server'
import { hasSignal, type Firing } from '@settee/scheduler/internal/module'
import type { Summary } from '../core/summary.ts'
import { messageCatalog } from '../message-catalog.ts'
import { findFamilyPivot } from './family-pivot.ts'
import { outcomeOf, readSummary } from './outcome.ts'
import { findProcessing } from './processing.ts'

type Cause = Extract<CancelDecision, { refusal: unknown }>['refusal']['cause']

const accepted: CancelState = { decision: { outcome: 'accepted' }, isPending: false }

/** Like {@link examineCancel}, but a new cancellation is also refused for a descendant's pivot. */
export async function examineFamily(
  instances: Instances,
  firing: Firing,
  signalId: string,
): Promise<CancelState> {
  const state = examineCancel(firing, signalId)
  if (state.decision !== undefined || state.isPending) return state
  const pivot = await findFamilyPivot(instances, firing)
  if (pivot === undefined) return examineCancel(firing, signalId)
  const { name, id, key } = pivot
  return refuse(
    'pivot',
    sanitize(messageCatalog.format('workflow.childPivotReached', { name, id, key })),
  )
}

export function examineCancel(firing: Firing, signalId: string): CancelState {
  if (!isOpen(firing)) {
    const { status } = outcomeOf(firing)
    if (status === 'cancelled' || status === 'compensated' || status === 'failed') return accepted
    return refuse('ended', messageCatalog.format('workflow.ended', { status }))
  }
  if (firing.stop !== '') return refuse('ended', messageCatalog.format('workflow.wasTerminated'))
  const summary = readSummary(firing.history!.summary)
  if (summary === undefined) return refuse('refused', unreadable)
  // An ended workflow that an operator has just retried still has the summary of its end.
  if (summary.status !== 'running') return { isPending: false, mayBeRefused: true }
  if (summary.isCancelled || summary.isCompensating) return accepted
  const index = firing.history!.signals.findLastIndex(isCancellation)
  const isPending = index >= summary.seen
  // The running attempt decides, because its pivot may yet fail without effect.
  if (isPending && isRunning(firing)) return { isPending }
  if (summary.pivot !== undefined)
    return refuse('pivot', messageCatalog.format('workflow.pivotReached', { key: summary.pivot }))
  if (summary.hasReturned) return refuse('ended', messageCatalog.format('workflow.hasReturned'))
  const refusal = hasSignal(firing, signalId) ? findRefusal(firing, summary, index) : undefined
  if (refusal !== undefined) return refuse('refused', sanitize(refusal))
  return { isPending, mayBeRefused: !comesFirst(firing, summary, index) }
}

/**
 * Whether the cancellation is the next thing that a worker handles. An earlier signal or timer, or
 * the start itself, lets the code run first, and the code may reach a pivot or return.
 */
function comesFirst({ history }: Firing, { seen }: Summary, index: number): boolean {
  return (
    index === seen && history!.problemJson === '' && history!.wakeAt > history!.signals[index]!.at
  )
}

/** The summary has only the newest refusal. An older one is in the entries. */
function findRefusal(firing: Firing, { refusal }: Summary, index: number): string | undefined {
  if (refusal === undefined || refusal.signal < index) return undefined
  return refusal.signal === index ? refusal.message : findProcessing(firing, index, 0)?.refusal
}

function refuse(cause: Cause, message: string): CancelState {
  return { decision: { refusal: { cause, message } }, isPending: false }
}
