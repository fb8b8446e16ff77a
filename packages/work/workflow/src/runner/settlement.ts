/** Builds the value or the error that the code gets for an operation, always from what is stored. */
import { writeValue } from '@settee/bolt/internal'
import type { SetteeError } from '@settee/kit/internal'
import { parseJobName } from '@settee/scheduler/internal/durable'
import type { EntryOf, Signal } from '../core/entries.ts'
import type { History } from '../core/history.ts'
import type { Operation } from '../core/operation.ts'
import { decodeResult } from '../core/summary.ts'
import { workflowError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { decodeError, decodeValue } from '../values.ts'
import type { Request } from './request.ts'

export function valueOf({ draft }: Request, operation: Operation, signal?: Signal): unknown {
  const { begin, end, outcome } = operation
  if (begin.kind === 'step') return decodeValue(outcome!.value)
  if (begin.kind === 'condition') return end!.status === 'succeeded'
  if (begin.kind === 'start')
    return { id: begin.target!.id, ...(JSON.parse(signal?.reply!.result || '{}') as object) }
  if (begin.kind === 'child') return decodeValue(decodeResult(signal!.reply!.result).value)
  if (begin.kind !== 'wait' || end!.status === 'timedOut') return undefined
  const { events, present } = draft.wait!
  const [key] = events.find(([, { name }]) => name === signal!.event)!
  if (end!.value !== undefined) return present(key, (decodeValue(end!.value) as unknown[])[0])
  // The signal outlives this run of the function, so the code must not be able to change it.
  return present(key, decodeValue(writeValue(signal!.value)))
}

export function errorOf(history: History, operation: Operation, signal?: Signal): Error {
  const { begin, end, outcome } = operation
  if (end!.status === 'cancelled') return stopReasonOf(history, operation)
  if (begin.kind === 'scope') return scopeError(begin, end!)
  if (begin.kind !== 'step') return replyError(begin, signal!.reply!)
  return outcome?.value === undefined ? new Error(outcome?.error) : decodeError(outcome.value)
}

/** For an operation that is cancelled. */
export function stopReasonOf(
  { cancellation }: History,
  { isAborted, begin }: Operation,
): SetteeError {
  return isAborted || cancellation === undefined
    ? abortedError(begin.place?.scope ?? '')
    : cancelledError(cancellation)
}

export function abortedError(scope: string): SetteeError {
  const message = `the code in "${scope}" was aborted, because it has timed out or lost`
  return workflowError('SETTEE_WORKFLOW_CANCELLED', message, { details: { scope } })
}

/** If a function of the scope has failed, the code gets that error, and only reports use this one. */
function scopeError({ key, at, until }: EntryOf<'begin'>, { winner }: EntryOf<'end'>): Error {
  if (winner !== undefined || until === undefined) return new Error('its function has failed')
  const message = messageCatalog.format('workflow.scopeTimedOut', { key, ms: until - at })
  return workflowError('SETTEE_WORKFLOW_TIMEOUT', message, { details: { scope: key } })
}

export function cancelledError({ reason, isTimeout }: EntryOf<'cancel'>): SetteeError {
  const message = `the workflow was cancelled${reason === '' ? '' : `: ${reason}`}`
  return workflowError('SETTEE_WORKFLOW_CANCELLED', message, {
    details: { reason },
    ...(isTimeout && { cause: timeoutError() }),
  })
}

export function timeoutError(): SetteeError {
  return workflowError('SETTEE_WORKFLOW_TIMEOUT', 'the workflow has exceeded its time limit')
}

function replyError(begin: EntryOf<'begin'>, reply: NonNullable<Signal['reply']>): SetteeError {
  const { job, id } = begin.target!
  const subject = `workflow "${parseJobName(job).name}" with id "${id}"`
  if (reply.kind === 'missing')
    return workflowError('SETTEE_WORKFLOW_NOT_FOUND', `${subject} does not exist`)
  if (reply.kind === 'full')
    return workflowError('SETTEE_WORKFLOW_TOO_LARGE', `${subject} was refused: ${reply.result}`)
  if (reply.kind !== 'ended' && reply.kind !== 'terminated') {
    const texts: Record<string, string> = { taken: 'exists already', closed: 'has ended' }
    const message = `${subject} ${texts[reply.kind] ?? `was refused: ${reply.result}`}`
    return workflowError('SETTEE_WORKFLOW_CONFLICT', message, { details: { cause: reply.kind } })
  }
  const result = reply.kind === 'ended' ? decodeResult(reply.result) : undefined
  const { status: verdict = 'terminated', reason = '', value } = result ?? {}
  const message = `${subject} ended as ${verdict}${reason === '' ? '' : `: ${reason}`}`
  const cause = value === undefined ? undefined : decodeError(value)
  return workflowError('SETTEE_WORKFLOW_FAILED', message, { cause, details: { verdict, reason } })
}
