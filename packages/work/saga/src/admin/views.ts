/** Builds the API view of one saga: its status and what it waits for. */
import { hasEnded, logViewOf, rowOf, searchViewOf, traceIdOf } from '@settee/durable/internal/admin'
import {
  hasUnhandledEvents,
  isReported,
  problemOf,
  sanitize,
  splitName,
  unreadable,
} from '@settee/durable/internal/server'
import type { Monitor } from '@settee/durable/internal/server'
import { undoSuffix } from '@settee/durable/internal/text'
import { never } from '@settee/scheduler/internal/durable'
import { isErased, isOver, type Firing } from '@settee/scheduler/internal/module'
import type { AwaitedEvent, Offer, SagaDetail, SagaView } from '../api.ts'
import { isSucceededOrSkipped, SagaLog, type Slot } from '../core/saga-log.ts'
import { messageCatalog } from '../message-catalog.ts'
import { createOffer, findAvailableActions } from './actions.ts'
import { definitionOf } from './definition.ts'
import { failureViewOf } from './failure.ts'
import { sagaKind } from './kind.ts'
import { entryViewsOf, inputOf, isFromOperator, readEntry, signalViewOf } from './log-views.ts'
import { outcomeOf } from './outcome.ts'

type Wait = SagaView['waits'][number]

const maxWaits = 10
const maxPendingSignals = 50

export function viewOf(firing: Firing): SagaView {
  const view = summarize(firing)
  return { ...view, ...searchViewOf(sagaKind, rowOf(firing)) }
}

function summarize(firing: Firing): SagaView {
  const { name: saga, version } = splitName(firing.job)
  const baseView = { saga, version, id: firing.key, startedAt: firing.scheduledAt }
  if (hasEnded(firing))
    return { ...baseView, ...outcomeOf(firing), endedAt: firing.endedAt, waits: [] }
  if (isOver(firing)) {
    const why = messageCatalog.format('saga.endedWithProblem', {
      verdict: outcomeOf(firing).status,
      error: problemOf(firing)!.message,
    })
    return { ...baseView, status: 'troubled', why, endedAt: null, waits: [] }
  }
  const sagaLog = sagaLogOf(firing)
  return {
    ...baseView,
    status: statusOf(firing, sagaLog),
    why: problemOf(firing)?.message ?? (sagaLog ? sanitize(sagaLog.turn?.why ?? '') : unreadable),
    endedAt: null,
    waits:
      sagaLog && firing.phase !== 'dead' ? waitsOf(firing, sagaLog).take(maxWaits).toArray() : [],
  }
}

export function detailOf(monitor: Monitor, firing: Firing): SagaDetail {
  const sagaLog = sagaLogOf(firing)
  const pendingSignals = firing.history!.signals.filter(
    (_, i) => sagaLog?.processed.has(i) === false,
  )
  return {
    ...viewOf(firing),
    input: inputOf(firing),
    ...(isErased(firing) && { isErased: true }),
    traceId: traceIdOf(firing),
    workerCount: monitor.workerCountOf(firing.job),
    isPaused: firing.job.isPaused,
    finalStep: sagaLog?.finalKey(true) ?? '',
    ...(isReported(monitor, firing) && { isReported: true }),
    offers: availableActionsOf(firing, sagaLog),
    awaitedEvents: awaitedEventsOf(firing, sagaLog),
    pending: pendingSignals.slice(-maxPendingSignals).map((one) => signalViewOf('pending', one)),
    signalCount: firing.history!.signals.length,
    operatorSignalCount: countOperatorSignals(firing, sagaLog),
    entries: entryViewsOf(firing),
    failure: failureViewOf(firing, sagaLog),
    log: logViewOf(monitor, firing),
  }
}

function countOperatorSignals({ history }: Firing, sagaLog: SagaLog | undefined): number {
  const refusals = sagaLog?.entries.flatMap((one) =>
    one.is === 'heard' && one.refusal ? one.index : [],
  )
  const refused = new Set(refusals)
  return history!.signals.filter((one, index) => !refused.has(index) && isFromOperator(one)).length
}

export function availableActionsOf(firing: Firing, sagaLog = sagaLogOf(firing)): Offer[] {
  if (firing.phase === 'dead') return [createOffer('forward')]
  if (sagaLog === undefined || hasEnded(firing) || firing.stop !== '') return []
  const dismissals: Offer[] = hasUnhandledEvents(firing) ? [createOffer('dismiss')] : []
  return isOver(firing) ? dismissals : [...stepActionsOf(firing, sagaLog), ...dismissals]
}

export function awaitedEventsOf(firing: Firing, sagaLog = sagaLogOf(firing)): AwaitedEvent[] {
  if (sagaLog === undefined || hasEnded(firing) || isOver(firing) || firing.stop !== '') return []
  const definition = definitionOf(firing.job)
  return waitsOf(firing, sagaLog)
    .filter(({ kind, event }) => kind === 'event' && event !== '')
    .map(({ step, event }) => ({ step, event, ...definition.describeSchema(event, step) }))
    .toArray()
}

function stepActionsOf(firing: Firing, sagaLog: SagaLog): Offer[] {
  const waits = waitsOf(firing, sagaLog).filter(({ kind }) => kind !== 'call')
  try {
    return findAvailableActions(
      definitionOf(firing.job),
      sagaLog,
      Array.from(waits.take(maxWaits), ({ step }) => step),
    )
  } catch {
    // Offer no actions. An operator can still request an action for a named step, and the worker
    // then decides whether to apply it.
    return []
  }
}

/** Returns undefined if any entry is unreadable, because a partial log would mislead. */
export function sagaLogOf({ history }: Firing): SagaLog | undefined {
  const entries = history!.entries.map(readEntry)
  return entries.every((one) => one !== undefined) ? new SagaLog(entries) : undefined
}

function statusOf({ phase, stop, history, runs }: Firing, sagaLog?: SagaLog): SagaView['status'] {
  if (stop !== '') return 'abandoned'
  if (phase === 'dead') return phase
  if (history!.problemJson !== '') return 'troubled'
  if (sagaLog === undefined) return 'unreadable'
  if (phase !== 'deferred' && runs[0]?.phase !== 'leased') return 'queued'
  if (sagaLog.turn?.to === 'compensate' || [...sagaLog.slots.keys()].at(-1)?.endsWith(undoSuffix))
    return 'compensating'
  return phase === 'deferred' ? 'resting' : 'running'
}

/** Yields the steps at which the saga is waiting, newest first. */
export function* waitsOf(firing: Firing, sagaLog: SagaLog): Generator<Wait> {
  const { slots, entries } = sagaLog
  const blockedKey = problemOf(firing)?.key
  if (blockedKey && !slots.has(blockedKey)) {
    const since = entries.at(-1)?.at ?? firing.scheduledAt
    yield { step: blockedKey, kind: 'person', event: '', since, until: null }
  }
  for (const [step, slot] of [...slots].reverse())
    if (isWaitingAt(sagaLog, step, slot))
      yield buildWait(firing, step, slot, entries.at(slot.endIndex - 1)!.at)
}

function isWaitingAt(
  { slots, turn }: SagaLog,
  step: string,
  { attempts, entered, ending }: Slot,
): boolean {
  if (slots.has(step + undoSuffix) || (ending !== undefined && isSucceededOrSkipped(ending)))
    return false
  if (step.endsWith(undoSuffix) || (ending === undefined && attempts > 0)) return true
  if (turn?.to === 'compensate') return false
  if (ending === undefined) return entered?.until !== undefined
  // The saga is not waiting at a failure that was caught, unless the saga reached its end with
  // incomplete steps and is now retrying them.
  return turn !== undefined || (ending.error !== undefined && ending.next === undefined)
}

function buildWait(
  { job, history }: Firing,
  step: string,
  { entered, ending }: Slot,
  since: number,
): Wait {
  const { type, event = '' } = definitionOf(job).stateAt(step) ?? {}
  const wait = (kind: Wait['kind'], until = 0) => ({
    step,
    kind,
    event,
    since,
    until: until || null,
  })
  if (ending?.retryMs !== undefined) return wait('retry', since + ending.retryMs)
  if (ending !== undefined) return wait(history!.wakeAt === never ? 'person' : 'retry')
  return entered === undefined
    ? wait('call')
    : wait(type === 'sleep' ? type : 'event', entered.until)
}
