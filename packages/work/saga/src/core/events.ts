/**
 * Finds the events that a saga has accepted but will never consume. They raise an incident, unless
 * the worker can refuse them to the operator who sent them.
 */
import type { Problem } from '@settee/durable/internal/core'
import { messageCatalog } from '../message-catalog.ts'
import type { Flow, Wait } from './graph.ts'
import type { EngineInput, Pass } from './pass.ts'
import type { Signal } from './saga-log.ts'

/** The key of the `skip` action that dismisses unused events. No state can have this name. */
export const eventsKey = '!events'

/**
 * Returns the indexes of the signals that are unused events. Each wait that the saga can still
 * reach will consume one event, and that event does not count as unused.
 */
export function unhandledEvents({ graph, sagaLog, signals }: EngineInput): number[] {
  const unprocessed = [...signals.keys()].filter(
    (index) => signals[index]!.event !== undefined && !sagaLog.processed.has(index),
  )
  if (unprocessed.length === 0) return unprocessed
  const waits = waitsOf(graph, '')
  const isRunningForward = !sagaLog.isFinished && sagaLog.turn?.to !== 'compensate'
  const awaitedEvents = waits
    .filter(
      ([key]) =>
        isRunningForward && (sagaLog.slots.get(key)?.ending?.status ?? 'failed') === 'failed',
    )
    .map(([, { event }]) => event)
  return unprocessed.filter((index) => {
    if (signals[index]!.problem !== undefined) return true
    const event = signals[index]!.event!
    const wait = awaitedEvents.indexOf(event)
    if (wait >= 0) awaitedEvents.splice(wait, 1)
    const mayBeUnused = waits.some(([, one]) => one.event === event && one.mayBeUnused === true)
    return wait < 0 && !mayBeUnused
  })
}

/**
 * Refuses an operator's event if its data is invalid, or if the wait that it names has not consumed
 * it. Call it after the last pass.
 */
export function refuseOperatorEvents(pass: Pass): void {
  const { sagaLog, signals } = pass.engineInput
  for (const [index, { event, key, by, problem }] of signals.entries()) {
    if (event === undefined || by === undefined || sagaLog.processed.has(index)) continue
    if (problem !== undefined) {
      const refusal = messageCatalog.format('saga.invalidEvent', { event, problem })
      pass.add({ is: 'heard', index, refusal })
    } else if (key !== undefined) {
      const refusal = messageCatalog.format('saga.notWaitingForEvent', { event, key })
      pass.add({ is: 'heard', index, refusal })
    }
  }
}

/** Returns the wait whose schema applies to an event, if there is one. */
export function findWaitWithSchema(flow: Flow, { event, key }: Signal): Wait | undefined {
  return waitsOf(flow, '').find(
    ([waitKey, wait]) => wait.hasSchema && wait.event === event && (key ?? waitKey) === waitKey,
  )?.[1]
}

export function unusedEventsProblem(engineInput: EngineInput): Problem | undefined {
  const events = unhandledEvents(engineInput)
  if (events.length === 0) return undefined
  const names = [...new Set(events.map((index) => engineInput.signals[index]!.event))]
  const message = messageCatalog.format('saga.unusedEvents', {
    names: names
      .slice(0, 5)
      .map((name) => `"${name}"`)
      .join(', '),
  })
  return { key: '', message, events }
}

/**
 * Returns the wait states with their log keys. Each wait has only one key, because only
 * `defineSaga` creates waits, and its sagas visit each state once.
 */
function waitsOf({ states }: Flow, prefix: string): (readonly [string, Wait])[] {
  return states.flatMap((state) => {
    if (state.type === 'wait') return [[prefix + state.name, state] as const]
    if (state.type !== 'parallel') return []
    return state.flows.flatMap((flow, i) => waitsOf(flow, `${prefix}${state.name}[${i}]/`))
  })
}
