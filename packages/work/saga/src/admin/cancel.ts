/**
 * An application's cancellation of a saga. It is stored as a signal, and a worker decides on it,
 * because only the worker knows whether it is about to start the pivot.
 */
import { hash53, isSetteeError } from '@settee/kit/internal'
import { isOver, type Firing } from '@settee/scheduler/internal/module'
import type { Refusal, Requests, Responses } from '../client-protocol.ts'
import type { SagaLog } from '../core/saga-log.ts'
import { messageCatalog } from '../message-catalog.ts'
import { sanitize, unreadable, type SagaMonitor } from './monitor.ts'
import { outcomeOf } from './outcome.ts'
import { hasEnded, sagaLogOf } from './views.ts'

type Decision = Responses['cancel']

export async function cancelSaga(
  monitor: SagaMonitor,
  firing: Firing,
  { id, signalId, text }: Requests['cancel'],
): Promise<Decision> {
  const { durables, writer } = monitor.scheduler
  const { job } = firing
  const earlierDecision = findCancelDecision(firing, signalId)
  if (earlierDecision !== undefined) return earlierDecision
  try {
    if (!hasPendingCancel(firing, sagaLogOf(firing)!))
      await durables.signal({ job: job.name, id, signalId, text }, true)
  } catch (error) {
    // The saga has just ended, and its outcome decides.
    if (!isSetteeError(error, 'SETTEE_JOB_CONFLICT')) throw error
  }
  // A signal does not wake a saga whose start is delayed.
  if (firing.phase === 'deferred' && firing.memory!.entries.length === 0)
    await writer.submit('due', { firing: firing.id })
  const hasWorker = isRunning(firing) || (!job.isPaused && monitor.workerCountOf(job) > 0)
  return findCancelDecision(firing, signalId) ?? { outcome: hasWorker ? 'pending' : 'queued' }
}

/** Returns the result of a cancellation, if the saga's log already determines it. */
export function findCancelDecision(firing: Firing, signalId: string): Decision | undefined {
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
  const index = firing.memory!.signalIds.indexOf(hash53(signalId))
  if (!sagaLog.processed.has(index)) return undefined
  const entry = sagaLog.entries
    .filter((one) => one.is === 'heard')
    .find((one) => one.index === index)
  const reason = sanitize(entry?.refusal ?? '')
  return refuse('refused', `its worker refused, as every worker of 0.2.0 does (${reason})`)
}

function hasPendingCancel({ memory }: Firing, { processed }: SagaLog): boolean {
  return memory!.signals.some(
    ({ text }, index) => !processed.has(index) && text.startsWith('{"order":"cancel"'),
  )
}

function isRunning({ runs }: Firing): boolean {
  return runs[0]?.phase === 'leased'
}

function refuse(cause: Refusal['cause'], message: string): Decision {
  return { refusal: { cause, message } }
}
