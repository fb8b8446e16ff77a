/** Reads from a saga's log what has become of an application's cancellation. */
import { hasEnded, isRunning } from '@settee/durable/internal/admin'
import type { CancelDecision, CancelState } from '@settee/durable/internal/admin'
import type { Refusal } from '@settee/durable/internal/client'
import { isCancellation } from '@settee/durable/internal/core'
import { sanitize, unreadable } from '@settee/durable/internal/server'
import { hash53 } from '@settee/kit/internal'
import { isOver, type Firing } from '@settee/scheduler/internal/module'
import type { SagaLog } from '../core/saga-log.ts'
import { messageCatalog } from '../message-catalog.ts'
import { outcomeOf } from './outcome.ts'
import { sagaLogOf } from './views.ts'

export function examineCancel(firing: Firing, signalId: string): CancelState {
  const decision = findCancelDecision(firing, signalId)
  return { decision, isPending: !decision && hasPendingCancel(firing, sagaLogOf(firing)!) }
}

/** Returns the result of a cancellation, if the saga's log already determines it. */
function findCancelDecision(firing: Firing, signalId: string): CancelDecision | undefined {
  if (hasEnded(firing) || isOver(firing)) {
    const { status } = outcomeOf(firing)
    if (status === 'compensated' || status === 'failed') return { outcome: 'accepted' }
    return refuse('ended', `it has ended as ${status}`)
  }
  if (firing.stop !== '') return refuse('ended', 'an operator has abandoned it')
  const sagaLog = sagaLogOf(firing)
  if (sagaLog === undefined) return refuse('refused', unreadable)
  if (sagaLog.turn?.to === 'compensate') return { outcome: 'accepted' }
  if (isRunning(firing) && hasPendingCancel(firing, sagaLog)) return undefined
  const key = sagaLog.finalKey(true)
  if (key !== undefined) return refuse('pivot', messageCatalog.format('saga.pastPivot', { key }))
  const index = firing.history!.signalIds.indexOf(hash53(signalId))
  if (!sagaLog.processed.has(index)) return undefined
  const entry = sagaLog.entries
    .filter((one) => one.is === 'heard')
    .find((one) => one.index === index)
  const reason = sanitize(entry?.refusal ?? '')
  return refuse('refused', `its worker refused (${reason})`)
}

function hasPendingCancel({ history }: Firing, { processed }: SagaLog): boolean {
  return history!.signals.some((signal, index) => !processed.has(index) && isCancellation(signal))
}

function refuse(cause: Refusal['cause'], message: string): CancelDecision {
  return { refusal: { cause, message } }
}
