/**
 * Finds the operator actions that are available for a saga. Each candidate is tried in the engine,
 * on a copy of the saga log and without advancing the time, so that the engine's rules are not
 * duplicated here. Replaying the log does not call the application's functions.
 */
import { undoSuffix } from '@settee/durable/internal/text'
import type { Offer } from '../api.ts'
import { decide, shapeOf } from '../core/engine.ts'
import type { Flow, Graph, Outline } from '../core/graph.ts'
import { SagaLog, type Signal } from '../core/saga-log.ts'
import type { Definition } from './definition.ts'

type ActionRequest = Offer & { readonly action: NonNullable<Signal['order']> }

/** Creates an offer; without a step it applies to the whole saga. */
export function createOffer<Action extends Offer['action']>(
  action: Action,
  step = '',
  writes: Offer['writes'] = [],
): Offer & { readonly action: Action } {
  return { action, order: action, step, writes }
}

/**
 * Returns the actions that a worker would apply now. Throws if the log does not match the outline.
 * @param steps the steps at which the saga may be waiting.
 */
export function findAvailableActions(
  definition: Definition,
  sagaLog: SagaLog,
  steps: readonly string[],
): Offer[] {
  const { outline } = definition
  const [startEntry] = sagaLog.entries
  if (
    outline === undefined ||
    (startEntry?.is === 'start' && startEntry.shape !== shapeOf(outline))
  )
    return []
  const graph = { ...outline, ...withStubFunctions(outline), variablesOf: () => ({}) }
  const candidates = steps.flatMap((step): ActionRequest[] => {
    const isUndo = step.endsWith(undoSuffix)
    return [
      createOffer(isUndo ? 'compensate' : 'forward', step),
      createOffer('skip', step, isUndo ? [] : definition.stateAt(step)?.writes),
    ]
  })
  if (sagaLog.turn?.to !== 'compensate' && !steps.some((step) => step.endsWith(undoSuffix)))
    candidates.push(createOffer('compensate'))
  return candidates.filter((request) => wouldApply(graph, sagaLog, request))
}

function wouldApply(
  graph: Graph,
  { entries, slots }: SagaLog,
  { action, step }: ActionRequest,
): boolean {
  const sagaLog = new SagaLog(entries.filter(({ is }) => is !== 'heard'))
  const now = entries.at(-1)?.at ?? 0
  const signals: Signal[] = [{ at: now, order: action, key: step }]
  const runningCalls = [...slots].filter(
    ([, { attempts, ending }]) => attempts > 0 && ending === undefined,
  )
  decide({
    graph,
    input: undefined,
    sagaLog,
    signals,
    running: new Set(runningCalls.map(([key]) => key)),
    now,
    confirmedAt: 0,
  })
  return sagaLog.entries.some((one) => one.is === 'heard' && one.refusal === undefined)
}

function withStubFunctions({ start, states }: Outline<Flow>): Flow {
  const singleFlowStubs = { enter: () => [], isComplete: () => true }
  const stubbedStates = states.map((state) =>
    'flows' in state
      ? {
          ...state,
          flows: state.flows.map(withStubFunctions),
          ...(state.type !== 'parallel' && singleFlowStubs),
        }
      : state,
  )
  return { start, states: stubbedStates as Flow['states'] }
}
