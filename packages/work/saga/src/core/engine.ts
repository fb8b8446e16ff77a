/**
 * Decides what a saga does next, as a pure function of its graph, log, signals and the time.
 *
 *     forward ─ all steps ─────────────────────────────► succeeded
 *        │ failure, timeout or operator action, unless a pivot may have taken effect
 *        └► compensating, last step first ─────────────► compensated
 *
 * A compensation, or a step after the pivot, must succeed and is retried when it fails.
 */
import type { Problem } from '@settee/durable/internal/core'
import { undoSuffix } from '@settee/durable/internal/text'
import { hash53 } from '@settee/kit/internal'
import { messageCatalog } from '../message-catalog.ts'
import { eventsKey, refuseOperatorEvents, unusedEventsProblem, unhandledEvents } from './events.ts'
import type { Flow, Graph, Outline, Variables } from './graph.ts'
import { Pass, type Call, type EngineInput } from './pass.ts'
import type { Verdict } from './saga-log.ts'
import { mayHaveChangedData, Walk } from './walk.ts'

export interface Decision {
  readonly calls: readonly Call[]
  /** When to decide again, unless a step ends or a signal arrives earlier. */
  readonly wakeAt: number
  readonly problem: Problem | undefined
  readonly isFinished: boolean
  readonly variables: Variables
}

/** Appends entries to the saga log, and adds the keys of new calls to `running`. */
export function decide(engineInput: EngineInput): Decision {
  const { graph, input, sagaLog, signals } = engineInput
  const calls: Call[] = []
  for (;;) {
    const index = signals.findIndex(
      ({ order }, i) => order !== undefined && !sagaLog.processed.has(i),
    )
    const pass = new Pass(engineInput, signals[index])
    if (sagaLog.entries.length === 0) pass.add({ is: 'start', shape: shapeOf(graph) })
    if (pass.consumeAction('skip', eventsKey)) dismissEvents(pass, index)
    // A finished saga may still be evaluated once more, because a signal that was sent while it was
    // ending wakes it.
    const refusal = sagaLog.isFinished ? messageCatalog.format('saga.ended') : switchDirection(pass)
    const walk = new Walk(pass, graph, '', graph.variablesOf(input))
    const verdict = walk.stop === 'waiting' ? undefined : determineFinalStatus(pass, walk)
    calls.push(...pass.calls)
    if (index >= 0) pass.add({ is: 'heard', index, ...(pass.pendingAction && { refusal }) })
    if (index >= 0 || pass.isStale) continue
    refuseOperatorEvents(pass)
    if (verdict !== undefined && !sagaLog.isFinished) {
      pass.add({
        is: 'finish',
        verdict,
        why: pass.isCompensating ? sagaLog.turn!.why : (walk.error ?? ''),
      })
    }
    const { wakeAt, problem = unusedEventsProblem(engineInput) } = pass
    return { calls, wakeAt, problem, isFinished: verdict !== undefined, variables: walk.variables }
  }
}

/** Dismisses the unused events that arrived before the operator's action. */
function dismissEvents(pass: Pass, actionIndex: number): void {
  for (const index of unhandledEvents(pass.engineInput))
    if (index < actionIndex)
      pass.add({ is: 'heard', index, refusal: messageCatalog.format('saga.eventDismissed') })
}

/**
 * Switches to compensation on an operator action or a timeout. Returns the reason to record if no
 * step applies the pending action.
 */
function switchDirection(pass: Pass): string {
  const { graph, sagaLog } = pass.engineInput
  const { order, key = '' } = pass.pendingAction ?? {}
  if (order === 'compensate' && !key.endsWith(undoSuffix)) {
    // Compensation is allowed if the pivot's outcome is unknown, because the operator can verify
    // that the pivot had no effect.
    const irreversibleKey = sagaLog.finalKey(false)
    if (irreversibleKey !== undefined)
      return messageCatalog.format('saga.pastPivot', { key: irreversibleKey })
    pass.pendingAction = undefined
    if (!pass.isCompensating)
      pass.add({
        is: 'turn',
        to: 'compensate',
        why: messageCatalog.format('saga.compensationRequested'),
      })
  }
  if (order === 'cancel') return applyCancel(pass)
  const mayTimeOut =
    graph.timeoutMs > 0 && graph.recover === 'compensate' && sagaLog.turn === undefined
  if (
    mayTimeOut &&
    sagaLog.finalKey(true) === undefined &&
    pass.isDue(sagaLog.entries[0]!.at + graph.timeoutMs)
  ) {
    pass.add({
      is: 'turn',
      to: 'compensate',
      why: messageCatalog.format('saga.timedOut', { ms: graph.timeoutMs }),
    })
  }
  if (pass.isCompensating && sagaLog.slots.has(key) && !key.endsWith(undoSuffix))
    return messageCatalog.format('saga.alreadyCompensating', { key, undoKey: key + undoSuffix })
  return order === undefined ? '' : messageCatalog.format('saga.notAtStep', { key, action: order })
}

/**
 * Unlike an operator, an application cannot verify that a pivot with an unknown outcome had no
 * effect. Returns the reason of a refusal.
 */
function applyCancel(pass: Pass): string {
  if (!pass.isCompensating) {
    const key = pass.engineInput.sagaLog.finalKey(true)
    if (key !== undefined) return messageCatalog.format('saga.pastPivot', { key })
    const reason = String(pass.pendingAction!.value)
    pass.add({
      is: 'turn',
      to: 'compensate',
      why: messageCatalog.format('saga.cancelled', { reason }),
    })
  }
  pass.pendingAction = undefined
  return ''
}

/** Returns the final status, if there is one. Called when no step is running or waiting. */
function determineFinalStatus(pass: Pass, walk: Walk): Verdict | undefined {
  if (pass.isCompensating) {
    if (!walk.compensate()) return undefined
    return walk.visitedSteps.some(mayHaveChangedData) ? 'compensated' : 'failed'
  }
  if (walk.isUndone) return 'compensated'
  const { status } = walk
  if (status === 'succeeded' || status === 'failed') return status
  // This is Seata's CommitRetrying state, in which the timeout no longer applies.
  if (pass.engineInput.sagaLog.turn === undefined)
    pass.add({ is: 'turn', to: 'forward', why: walk.error ?? '' })
  const failures = walk.lastFailures()
  if (failures.length === 0) {
    pass.problem ??= {
      key: '',
      message: messageCatalog.format('saga.nothingToRetry', {
        error: walk.error ?? 'a step has not succeeded',
      }),
    }
  }
  for (const { key, repeat } of failures) {
    if (!pass.isRequested('skip', key) && !pass.shouldRetry(key, 'forward')) continue
    pass.add({ is: 'again', key })
    if (!pass.applySkip(key)) repeat()
  }
  return undefined
}

const shapeCache = new WeakMap<object, number>()

/**
 * Hashes the names, kinds and transitions of a graph, because a saga log is valid only for the same
 * values. The code of a step is not included, so it may change without a new version.
 */
export function shapeOf(graph: Outline<Graph>): number {
  if (!shapeCache.has(graph)) shapeCache.set(graph, hash53(serializeShape(graph)))
  return shapeCache.get(graph)!
}

function serializeShape({ start, states }: Outline<Flow>): string {
  const lines = states.map((state) => {
    const kind = state.type === 'task' ? state.kind : state.type
    return JSON.stringify([
      state.name,
      kind,
      state.next,
      'flows' in state ? state.flows.map(serializeShape) : [],
    ])
  })
  return start + lines.sort().join()
}
