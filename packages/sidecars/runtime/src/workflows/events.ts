/** Turns the operations of a history into the events that an SDK replays. */
import {
  decodeResult,
  type Operation,
  type WorkflowResult,
} from '@settee/workflow/internal/external'
import type { Failure, HistoryEvent, StatusName } from './messages.ts'
import { appOfJob, failureOf, readFailure, readTerminationOutput, readValueText } from './stored.ts'
import type { DaprSignal, Start, StoredAction } from './stored.ts'

export interface DaprEnding {
  readonly status: StatusName
  readonly result?: string | undefined
  readonly failure?: Failure | undefined
}

export function actionOf({ begin }: Operation): StoredAction {
  return begin.action as StoredAction
}

export function startEventOf(
  { name, version, input, parent }: Start,
  instance: { readonly id: string; readonly executionId: string },
  appId: string,
): HistoryEvent {
  const parentInfo = parent && { ...parent, instance: { id: parent.id } }
  return {
    executionStarted: { name, version, input, instance, parent: parentInfo },
    router: { source: appId },
  }
}

export function beginEventOf(operation: Operation, appId: string): HistoryEvent {
  const { kind, target, value } = operation.begin
  const { id, name, executionId, timer, retryOf } = actionOf(operation)
  if (timer !== undefined) return { id, timerCreated: timer }
  const targetApp = target && appOfJob(target.job)
  const event = {
    id,
    router: { source: appId, target: targetApp === appId ? undefined : targetApp },
  }
  if (kind === 'step')
    return { ...event, taskScheduled: { name, executionId, input: readValueText(value) } }
  if (kind === 'child') return { ...event, childCreated: { id: target!.id, name, retryOf } }
  if (kind === 'start') return { ...event, detachedCreated: { id: target!.id } }
  return { ...event, eventSent: { id: target!.id, name } }
}

export function firedEventOf(operation: Operation): HistoryEvent {
  const { id, timer } = actionOf(operation)
  return { timerFired: { id, fireAt: timer!.fireAt } }
}

/** For an activity or child that has ended. */
export function endEventOf(operation: Operation, reply: DaprSignal['reply']): HistoryEvent {
  const { id, executionId } = actionOf(operation)
  const { result, failure } = reply ? readReply(operation, reply) : readOutcome(operation)
  if (operation.begin.kind === 'child')
    return failure ? { childFailed: { id, failure } } : { childCompleted: { id, result } }
  return failure
    ? { taskFailed: { id, failure, executionId } }
    : { taskCompleted: { id, result, executionId } }
}

function readOutcome({ outcome }: Operation): Omit<DaprEnding, 'status'> {
  const { status, value } = outcome!
  return status === 'failed' ? { failure: readFailure(value!) } : { result: readValueText(value) }
}

/** For an operation that has ended, other than a timer. */
export function findFailure(
  operation: Operation,
  signals: readonly DaprSignal[],
): Failure | undefined {
  const reply = signals[operation.end!.signal ?? -1]?.reply
  return (reply ? readReply(operation, reply) : readOutcome(operation)).failure
}

export function readReply(
  { begin }: Operation,
  reply: NonNullable<DaprSignal['reply']>,
): Omit<DaprEnding, 'status'> {
  const subject = `the workflow with the id "${begin.target!.id}"`
  if (reply.kind === 'done') return {}
  const ending = reply.kind === 'ended' ? endingOf(decodeResult(reply.result)) : undefined
  if (ending !== undefined && ending.status !== 'TERMINATED') return ending
  if (ending !== undefined || reply.kind === 'terminated')
    return { failure: failureOf('Terminated', `${subject} was terminated`) }
  if (reply.kind === 'taken')
    return { failure: failureOf('AlreadyExists', `${subject} already exists`) }
  return { failure: failureOf('Refused', reply.result || `${subject} is ${reply.kind}`) }
}

export function endingOf({ status, value, reason = '' }: WorkflowResult): DaprEnding {
  if (status === 'succeeded') return { status: 'COMPLETED', result: readValueText(value) }
  if (status === 'cancelled')
    return { status: 'TERMINATED', result: value && readTerminationOutput(value) }
  return {
    status: 'FAILED',
    failure: value === undefined ? failureOf('Error', reason) : readFailure(value),
  }
}
