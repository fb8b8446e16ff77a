/** Records the actions with which an SDK answers a turn. */
import { never } from '@settee/scheduler/internal/durable'
import type { Effect } from '@settee/scheduler/internal/histories'
import type { Begin, EntryData } from '@settee/workflow/internal/external'
import { actionOf } from './events.ts'
import { endWait, recordResult } from './inputs.ts'
import type { Instance } from './instance.ts'
import type { Action, Timer, TurnResponse } from './messages.ts'
import { propagate, readReceivedScope } from './propagation.ts'
import { failureOf, jobOfApp, writeFailure, writeSignal } from './stored.ts'
import {
  writeStart,
  writeTermination,
  writeValueText,
  type StartHead,
  type StoredAction,
} from './stored.ts'

export interface Turn {
  /** The time that the workflow's code sees. */
  readonly at: number
  /** How many events of the inbox the SDK has got. */
  readonly count: number
  /** The trace of the children. */
  readonly trace: string
  readonly namespace: string
}

type Completion = NonNullable<Action['completion']>

const maxLabelLength = 200
const maxReasonLength = 500
const maxStackLength = 4000

/** Its timer never fires, so new code may give its id to another action. */
export function isEndlessWait(timer: Timer | undefined): boolean {
  return timer?.forEvent !== undefined && timer.fireAt.seconds * 1000 >= Date.UTC(9999)
}

function isRepeat({ openById }: Instance, { id, timer }: Action): boolean {
  const open = openById.get(id)
  return open !== undefined && (isEndlessWait(timer) || !isEndlessWait(actionOf(open).timer))
}

export function recordTurn(
  instance: Instance,
  turn: Turn,
  response: TurnResponse,
  now: number,
): void {
  const { version } = response
  const completion = response.actions.find((action) => action.completion)?.completion
  const actions = response.actions.filter((one) => !one.completion && !isRepeat(instance, one))
  const patches = version?.patches.filter((name) => !instance.patches.has(name)) ?? []
  const hasVersion = patches.length > 0 || version?.name !== undefined
  const size = actions.length + Number(completion !== undefined)
  const firstPosition = instance.takenCount
  const { count } = turn
  instance.add(
    {
      is: 'dapr',
      what: 'turn',
      count,
      size,
      ...(hasVersion && { version: { ...version, patches } }),
    },
    turn.at,
  )
  // One SDK sends an empty status if the code has set none.
  const customStatus = response.customStatus || undefined
  if (customStatus !== instance.customStatus)
    instance.add({ is: 'dapr', what: 'status', value: writeValueText(customStatus) }, now)
  for (const action of actions) {
    if (action.timer === undefined) recordCall(instance, turn, action, now)
    else instance.add(timerEntryOf(instance, action.id, action.timer), now)
  }
  if (actions.some(({ timer }) => timer?.forEvent)) endAnsweredWaits(instance, firstPosition, now)
  if (completion !== undefined) instance.add(closeEntryOf(instance, completion), now)
}

/** An event may arrive before the entry of its wait. */
function endAnsweredWaits(instance: Instance, firstPosition: number, now: number): void {
  const used = new Set(instance.operations.map(({ end }) => end?.signal))
  for (const { signal, position } of instance.raised)
    if (position >= firstPosition && !used.has(signal)) endWait(instance, signal, now)
}

function timerEntryOf(instance: Instance, id: number, timer: Timer): Begin {
  const at = Math.max(timer.fireAt.seconds * 1000 + Math.ceil(timer.fireAt.nanos / 1e6), 1)
  const begin = { is: 'begin', action: { id, timer }, ...(at < never && { until: at }) } as const
  const event = timer.forEvent?.name
  if (event === undefined) return { ...begin, key: instance.nextKey('sleep()'), kind: 'sleep' }
  return {
    ...begin,
    key: instance.nextKey(`waitFor(${shorten(event)})`),
    kind: 'wait',
    events: [event],
  }
}

/** Records an activity, a child, a detached start or an event for another workflow. */
function recordCall(instance: Instance, turn: Turn, action: Action, now: number): void {
  const { appId } = instance.identity
  const { target, namespace } = action.router.target
    ? action.router
    : ((action.task ?? action.child)?.router ?? action.router)
  const { effect, ...begin } = planCall(instance, turn, action, target || appId)
  const isForeign = Boolean(namespace) && namespace !== turn.namespace
  instance.add({ is: 'begin', ...begin }, now, isForeign ? undefined : effect)
  if (isForeign) {
    const failure = failureOf(
      'Unimplemented',
      `Settee does not route workflows to another namespace, such as "${namespace}"`,
    )
    recordResult(instance, instance.operations.at(-1)!, { result: undefined, failure }, now)
  } else if (begin.kind === 'step' && effect !== undefined)
    instance.add({ is: 'attempt', key: begin.key }, now)
}

type Plan = Omit<Begin, 'is'> & { readonly value?: string | undefined; readonly effect?: Effect }

function planCall(instance: Instance, { trace }: Turn, action: Action, appId: string): Plan {
  const { id: taskId, task, child, detached, event } = action
  const { name, input } = (task ?? child ?? detached ?? event)!
  const { identity } = instance
  const [job, tag] = [jobOfApp(appId), instance.tagAt(instance.operations.length)]
  const parent = { ...identity, name: instance.start.name, taskId, tag }
  const stored = toStoredAction(action, name)
  const plan = (kind: Begin['kind'], id: string) => ({
    key: instance.nextKey(kind === 'step' ? shorten(name) : `${kind}(${shorten(name)})`),
    kind,
    action: stored,
    target: { job, id },
  })
  const start = (kind: Begin['kind'], id: string, head: Partial<StartHead>): Plan => {
    const propagated = propagate(instance, stored.propagation)?.toString('base64')
    const payload = writeStart(
      { name, nonce: tag, version: stored.version, propagated, ...head },
      input,
    )
    const isDetached = kind === 'start'
    return {
      ...plan(kind, id),
      effect: { kind: 'start', tag, job, id, payload, trace, isDetached },
    }
  }
  if (child !== undefined)
    return start('child', child.id || `${identity.id}:${taskId.toString(16).padStart(4, '0')}`, {
      parent,
    })
  if (detached !== undefined)
    return start('start', detached.id, { startAt: detached.startAt || undefined })
  if (event !== undefined) {
    const signal = {
      job,
      id: event.instance.id,
      signalId: tag,
      text: writeSignal({ event: name }, input),
    }
    return {
      ...plan('signal', signal.id),
      effect: { kind: 'signal', tag, ...signal, isAction: false },
    }
  }
  if (appId !== identity.appId)
    return start('step', `activity-${tag.replace('/', '-')}`, {
      parent,
      activity: { executionId: task!.executionId },
    })
  const { target: _target, ...local } = plan('step', '')
  return { ...local, value: writeValueText(input) }
}

function toStoredAction({ id, task, child, detached }: Action, name: string): StoredAction {
  return {
    id,
    name,
    ...(task?.executionId && { executionId: task.executionId }),
    version: (task ?? child ?? detached)?.version || undefined,
    propagation: (task ?? child)?.propagation || undefined,
    retryOf: child?.retryOf,
  }
}

function closeEntryOf(
  instance: Instance,
  { status, result, failure, keptEvents, newVersion }: Completion,
): EntryData {
  if (status === 'COMPLETED') return { is: 'close', how: 'returned', value: writeValueText(result) }
  if (status === 'CONTINUED_AS_NEW') {
    const { name, parent } = instance.start
    const version = newVersion || undefined
    const propagated = propagate(instance, readReceivedScope(instance))?.toString('base64')
    const value = writeStart({ name, parent, version, propagated, isContinued: true }, result)
    const job = jobOfApp(instance.identity.appId)
    return {
      is: 'close',
      how: 'continued',
      job,
      kept: findKeptSignals(instance, keptEvents),
      value,
    }
  }
  if (status === 'TERMINATED' || status === 'CANCELED') {
    const reason = 'its code has ended it'
    return { is: 'close', how: 'cancelled', reason, value: writeTermination(reason, result) }
  }
  const error = failure ?? failureOf('Error', `the workflow has ended as ${status}`)
  return {
    is: 'close',
    how: 'failed',
    reason: error.message.slice(0, maxReasonLength),
    key: instance.results.unansweredFailures.at(-1)?.operation.key,
    stack: error.stack?.slice(0, maxStackLength),
    value: writeFailure(error),
  }
}

/**
 * Returns the signals of the events that the next generation gets: those that the SDK has not seen,
 * and those that it keeps. It consumes the events of one name in order, so it keeps the newest ones.
 */
function findKeptSignals(instance: Instance, keptEvents: Completion['keptEvents']): number[] {
  const groups = Map.groupBy(keptEvents, ({ raised }) => raised?.name.toLowerCase())
  const kept = instance.raised.toReversed().filter(({ signal, position }) => {
    const name = instance.signals[signal]!.event!.toLowerCase()
    return position >= instance.takenCount || groups.get(name)?.pop() !== undefined
  })
  return kept.map(({ signal }) => signal)
}

function shorten(name: string): string {
  return name.slice(0, maxLabelLength).toWellFormed()
}
