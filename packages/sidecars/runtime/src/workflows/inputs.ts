/** Records what happens to a workflow between its turns: signals, timers and results of activities. */
import { randomUUID } from 'node:crypto'
import { historyFormat, type Operation } from '@settee/workflow/internal/external'
import { readReply } from './events.ts'
import type { Instance } from './instance.ts'
import type { ActivityResponse } from './messages.ts'
import { isTooLarge, maxValueBytes, writeFailure, writeSignal } from './stored.ts'
import { writeTermination, writeValueText, type DaprSignal } from './stored.ts'

const maxReasonLength = 200
const maxErrorLength = 2000
/** The types of the SDKs' errors for an activity that the application lacks. */
const missingActivityTypes: ReadonlySet<string> = new Set([
  'ActivityNotRegisteredError',
  'TaskActivityNotRegistered',
])

/**
 * Records the new signals and the due timers, in the order of their times.
 * @param now a time before which all signals are known.
 * @returns the running activities that an operator has repeated or skipped.
 */
export function admitInputs(instance: Instance, now: number): Operation[] {
  const { history, signals } = instance
  if (history.entryCount === 0)
    instance.add({ is: 'start', format: historyFormat, seed: randomUUID(), isDapr: true }, now)
  if (history.close !== undefined) admitAfterClose(instance, now)
  const interrupted: Operation[] = []
  for (let index = history.firstUnprocessed; index < signals.length; index++) {
    if (history.close !== undefined) return interrupted
    if (history.processed.has(index)) continue
    const signal = signals[index]!
    fireTimers(instance, Math.min(signal.at, now), now)
    if (signal.reply !== undefined) admitReply(instance, index, now)
    else if (signal.event !== undefined) admitEvent(instance, index, now)
    else if (signal.order === 'cancel') terminate(instance, index, now)
    else if (signal.order === 'retry' || signal.order === 'skip')
      interrupted.push(...admitAction(instance, index, now))
    else instance.add({ is: 'processed', signal: index }, now)
  }
  if (history.close === undefined) fireTimers(instance, now, now)
  return interrupted
}

/** Returns when the next timer is due, or Infinity. */
export function findNextTimerAt({ timers, history }: Instance): number {
  let at = Infinity
  if (history.close === undefined)
    for (const { begin } of timers) at = Math.min(at, begin.until ?? at)
  return at
}

export function recordResult(
  instance: Instance,
  operation: Operation,
  response: Pick<ActivityResponse, 'result' | 'failure'>,
  now: number,
): void {
  const [{ key }, { failure }] = [operation, response]
  const unknown = { is: 'outcome', key, status: 'unknown' } as const
  if (failure !== undefined && missingActivityTypes.has(failure.type)) {
    if (instance.blocked.has(operation)) return
    const error = 'the application has not registered it; deploy code that does'
    return instance.add({ ...unknown, incident: 'mistake', cause: failure.type, error }, now)
  }
  // The activity has had its effect, so only an operator repeats it.
  if (isTooLarge(response.result)) {
    const error = `its result exceeds ${maxValueBytes} bytes; skip it with a smaller result, or fix and retry it`
    return instance.add({ ...unknown, incident: 'outage', cause: 'TooLarge', error }, now)
  }
  const status = failure === undefined ? 'succeeded' : 'failed'
  const value = failure ? writeFailure(failure) : writeValueText(response.result)
  const error = failure && {
    error: failure.message.slice(0, maxErrorLength),
    ...(failure.stack && { stack: failure.stack.slice(0, maxErrorLength) }),
  }
  instance.add({ is: 'outcome', key, status, ...error, value }, now)
  instance.add({ is: 'end', key, status }, now)
}

/** For the display: ends the oldest wait for this event, if the SDK has announced one. */
export function endWait(instance: Instance, signal: number, now: number): void {
  const name = instance.signals[signal]!.event!.toLowerCase()
  for (const { key, begin, end } of instance.timers) {
    if (end === undefined && begin.events?.[0]!.toLowerCase() === name)
      return instance.add({ is: 'end', key, status: 'succeeded', signal }, now)
  }
}

/** Whether the operation is an event or a detached start, of whose failure no SDK learns. */
export function isOneWay({ begin: { kind } }: Operation): boolean {
  return kind === 'signal' || kind === 'start'
}

/** Admits the replies that the end waits for, and after the end an operator's retry. */
function admitAfterClose(instance: Instance, now: number): void {
  const { history, signals, results } = instance
  for (let signal = history.firstUnprocessed; signal < signals.length; signal++) {
    if (history.processed.has(signal)) continue
    const { reply, order, key } = signals[signal]!
    const operation = reply && instance.findByTag(reply.tag)
    if (operation !== undefined && isOneWay(operation)) admitReply(instance, signal, now)
    if (order !== 'retry' || key || history.finish?.status !== 'failed') continue
    const keys = [...results.unansweredFailures, ...results.pending]
      .map((result) => result.operation)
      .filter(({ begin, end }) => begin.target === undefined && end!.status === 'failed')
      .map((failed) => failed.key)
    return instance.add({ is: 'daprRetry', keys, signal }, now)
  }
}

function admitEvent(instance: Instance, signal: number, now: number): void {
  instance.add({ is: 'processed', signal }, now)
  endWait(instance, signal, now)
}

function fireTimers(instance: Instance, dueAt: number, now: number): void {
  if (findNextTimerAt(instance) > dueAt) return
  const due = [...instance.timers].filter(({ begin }) => (begin.until ?? Infinity) <= dueAt)
  for (const { key, begin, end } of due.sort(
    (one, other) => one.begin.until! - other.begin.until!,
  )) {
    const status = begin.kind === 'wait' ? 'timedOut' : 'succeeded'
    instance.add(end ? { is: 'dapr', what: 'fired', key } : { is: 'end', key, status }, now)
  }
}

/** A reply for an earlier generation is dropped. */
function admitReply(instance: Instance, signal: number, now: number): void {
  const reply = instance.signals[signal]!.reply!
  const operation = instance.findByTag(reply.tag)
  if (operation === undefined || operation.end !== undefined)
    return instance.add({ is: 'processed', signal }, now)
  const { key } = operation
  const status = readReply(operation, reply).failure === undefined ? 'succeeded' : 'failed'
  if (operation.begin.kind === 'step') instance.add({ is: 'outcome', key, status }, now)
  instance.add({ is: 'end', key, status, signal }, now)
}

/** Applies an operator's `retry` or `skip`. */
function admitAction(instance: Instance, signal: number, now: number): Operation[] {
  const { order, key = '', value } = instance.signals[signal]!
  const operation = instance.history.operations.get(key)
  const { kind, target } = operation?.begin ?? {}
  const isActivity = kind === 'step' && target === undefined
  if (operation?.end !== undefined || !(isActivity || (kind === 'sleep' && order === 'skip'))) {
    const refusal = `"${key}" is no open activity or timer of this application`
    instance.add({ is: 'processed', signal, refusal }, now)
    return []
  }
  if (order === 'retry') instance.unstarted.add(operation!)
  else {
    if (isActivity)
      instance.add({ is: 'outcome', key, status: 'skipped', value: writeValueText(value) }, now)
    instance.add({ is: 'end', key, status: 'succeeded' }, now)
  }
  instance.add({ is: 'processed', signal }, now)
  return [operation!]
}

/** Needs no turn, because Dapr runs no code of a terminated workflow. */
function terminate(instance: Instance, signal: number, now: number): void {
  const cancellation = instance.signals[signal]!
  const { parentTag, value, reason = 'it was terminated' } = cancellation
  if (parentTag !== undefined && parentTag !== instance.start.parent?.tag)
    return instance.add(
      { is: 'processed', signal, refusal: 'it is meant for an earlier workflow with this id' },
      now,
    )
  terminateChildren(instance, cancellation, now)
  const shortReason = reason.slice(0, maxReasonLength)
  instance.add(
    {
      is: 'close',
      how: 'cancelled',
      reason: shortReason,
      value: writeTermination(shortReason, value),
    },
    now,
  )
  instance.add({ is: 'cancel', signal, reason: shortReason }, now)
}

function terminateChildren(
  instance: Instance,
  { keepsChildren, value }: DaprSignal,
  now: number,
): void {
  for (const [position, { key, begin, end }] of instance.operations.entries()) {
    const isReached = begin.kind === 'step' || (begin.kind === 'child' && keepsChildren !== true)
    if (!isReached || begin.target === undefined || end !== undefined) continue
    const parentTag = instance.tagAt(position)
    const text = writeSignal(
      { order: 'cancel', reason: 'its parent was terminated', parentTag },
      value,
    )
    const signal = { ...begin.target, signalId: parentTag, text, isAction: true }
    instance.add({ is: 'cancelChild', key }, now, { kind: 'signal', tag: '', ...signal })
  }
}
