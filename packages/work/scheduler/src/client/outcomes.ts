/** Turns what a handler has returned or thrown into the outcome of its attempt. */
import { findRepetitionMistake, isSetteeError, judgeFailure, messageOf } from '@settee/kit/internal'
import { jobError } from '../errors.ts'
import { maxEncodedBytes, measureBytes } from '../histories/protocol/fields.ts'
import { unstoredMark } from '../protocol/job-client.ts'
import { managerOf } from '../protocol/job-name.ts'
import { maxResultBytesOf, type Outcome, type Start } from '../protocol/worker-api.ts'
import { encodePayload } from './job.ts'
import { NotAttemptedError, UnreadableError, type Attempt } from './run.ts'

export type Failure = Pick<Outcome, 'kind' | 'pauseMs' | 'isUnreadable'> & { error: unknown }

export function classifyFailure(attempt: Attempt, thrown: unknown): Failure {
  const { hasBegun, hasSucceeded, stopReason, start } = attempt
  const error = stopReason ?? thrown ?? 'the handler failed without a reason'
  if (hasSucceeded) return { kind: 'hopeless', error }
  if (thrown instanceof NotAttemptedError) return { kind: 'released', error }
  // A scheduler that sends no details cannot keep the run for newer code.
  if (error instanceof UnreadableError)
    return start.details
      ? { kind: 'released', error, isUnreadable: true }
      : { kind: 'hopeless', error }
  if (!hasBegun) {
    if (isSetteeError(error, 'SETTEE_GUARD_REFUSED')) return { kind: 'released', error }
    return { kind: isSetteeError(error, 'SETTEE_JOB_BAD_PAYLOAD') ? 'hopeless' : 'failed', error }
  }
  if (stopReason !== undefined)
    return { kind: stopReason.details['why'] === 'closed' ? 'lost' : 'failed', error }
  // The steps of a saga or workflow have already been judged. What its runner throws is a fault.
  if (managerOf(start.job) !== undefined)
    return { kind: findRepetitionMistake(error) ? 'hopeless' : 'failed', error }
  const { isFinal, ...verdict } = judgeFailure(error)
  return { kind: isFinal ? 'hopeless' : 'failed', ...verdict }
}

/** Throws if a follow-up job needs a result that cannot be stored. */
export function encodeResult(start: Start, result: unknown): string {
  // If `(ctx) => handler` were passed without `fromContext`, every run would otherwise succeed
  // without doing the work.
  if (typeof result === 'function') {
    throw jobError(
      'SETTEE_JOB_BAD_OPTION',
      'the handler returned a function; write fromContext((ctx) => handler)',
    )
  }
  if (result === undefined) return ''
  if (start.wantsResult)
    return encodeWithinLimit(
      start,
      'the handler has done its work, but its result for the next job',
      result,
    )
  if (start.details?.keepsResult !== true) return ''
  try {
    return encodeWithinLimit(start, 'its result', result)
  } catch (error) {
    // Most handlers return something by chance, and nobody asks for it.
    return unstoredMark + messageOf(error).slice(0, 300)
  }
}

function encodeWithinLimit(start: Start, subject: string, result: unknown): string {
  const text = encodePayload(subject, result)
  const maxBytes = maxResultBytesOf(start.shardCount, start.details?.takesLargeResult === true)
  if (3 * text.length <= maxBytes || Buffer.byteLength(text) <= maxBytes) return text
  throw jobError('SETTEE_JOB_TOO_LARGE', `${subject} exceeds ${maxBytes} bytes`)
}

/** A checkpoint that no frame can hold would block all later reports, so it is left out. */
export function toWorkflowOutcome({ checkpoint, ...outcome }: Outcome): Outcome {
  if (checkpoint === undefined) return outcome
  if (measureBytes(checkpoint) > maxEncodedBytes)
    return { ...outcome, kind: 'hopeless', text: 'the checkpoint is too large' }
  return { ...outcome, checkpoint: { ...checkpoint, effects: checkpoint.effects ?? [] } }
}
