/** How a job, consumer or step steers its retries, and the one rule that reads what it has thrown. */
import { causesOf, defineErrors, errorsWithin, findSetteeError } from '../errors.ts'
import { isExpectedError, isSetteeError, type SetteeError } from '../errors.ts'
import { repetitionErrors } from '../request/repetition-errors.ts'

/** The codes begin with SETTEE_SAGA for every kind of handler, because histories store them. */
export const handlerErrors = {
  SETTEE_SAGA_BAD_OPTION: {
    retryable: false,
    summary:
      'A saga definition or an option is invalid. The message gives the position and the reason.',
  },
  SETTEE_SAGA_REFUSED: {
    retryable: false,
    summary:
      'A job, consumer or step reports that it had no effect and that a retry would not help.',
  },
  SETTEE_SAGA_RETRY_AFTER: {
    retryable: true,
    summary:
      'A job, consumer or step has failed, and has chosen the pause before its next attempt.',
  },
} as const

const handlerError = defineErrors(handlerErrors)

export const maxRetryAfterMs: number = 365 * 86_400_000

/**
 * Creates the error for a handler that had no effect and must not be retried. A job fails for good,
 * and a message becomes a dead letter. After a step, the earlier steps are compensated, and so is
 * this one if Settee has seen it commit, send or call something.
 *
 * ```ts
 * if (balance < amount) throw refuse('not enough money')
 * ```
 */
export function refuse(reason: string): SetteeError {
  return handlerError('SETTEE_SAGA_REFUSED', reason)
}

/**
 * Creates the error for a job, consumer, step or compensation that is to be retried after `ms`, up
 * to a year, in place of its backoff. The attempt counts as usual. With `NaN`, as from a header that
 * is no number, the backoff applies.
 *
 * ```ts
 * if (response.status === 429) throw retryAfter(30_000)
 * ```
 */
export function retryAfter(ms: number, cause?: unknown): SetteeError {
  if (typeof ms !== 'number')
    return handlerError('SETTEE_SAGA_BAD_OPTION', 'retryAfter() needs milliseconds', { cause })
  const retryAfterMs = Math.min(Math.max(Math.ceil(ms), 0), maxRetryAfterMs)
  const options = { cause, details: { retryAfterMs } }
  return handlerError('SETTEE_SAGA_RETRY_AFTER', `retry after ${retryAfterMs} ms`, options)
}

/**
 * Passes on what a handler has returned, but throws the value of `refuse` or `retryAfter`, because
 * `return` in place of `throw` must not make the work succeed. A plain result stays synchronous.
 */
export function throwReturnedFailure(returned: unknown): unknown {
  const isPending = typeof (returned as PromiseLike<unknown> | undefined)?.then === 'function'
  return isPending ? Promise.resolve(returned).then(throwIfFailure) : throwIfFailure(returned)
}

function throwIfFailure(result: unknown): unknown {
  if (isSetteeError(result) && result.code in handlerErrors) throw result
  return result
}

/** What a thrown value means for the retries of a handler. */
export interface FailureVerdict {
  /** Whether a further attempt would not help. */
  readonly isFinal: boolean
  /** The pause that the handler has asked for with `retryAfter`. */
  readonly pauseMs: number | undefined
  /** The error that was passed to `retryAfter`, and otherwise the thrown value. */
  readonly error: unknown
}

export function judgeFailure(thrown: unknown): FailureVerdict {
  const outermost = findSetteeError(thrown)
  const isFinal =
    isRefusal(thrown) || isDecision(outermost) || findRepetitionMistake(thrown) !== undefined
  const isPause = isSetteeError(thrown, 'SETTEE_SAGA_RETRY_AFTER')
  return {
    isFinal,
    pauseMs: pauseOf(outermost),
    error: isPause ? (thrown.cause ?? thrown) : thrown,
  }
}

/** The error may come from a called service, so its details are checked again. */
function pauseOf(error: SetteeError | undefined): number | undefined {
  const ms = error?.code === 'SETTEE_SAGA_RETRY_AFTER' ? error.details['retryAfterMs'] : undefined
  return typeof ms === 'number' && ms >= 0 ? Math.min(Math.ceil(ms), maxRetryAfterMs) : undefined
}

/**
 * Looks through wrappers, such as those of ORMs, but not through a declared error. Its own code
 * says what happened, and a handler may have had an effect even though the cause had none.
 *
 * @param refusesOn the error codes that mean the same as `refuse`.
 */
export function isRefusal(thrown: unknown, refusesOn: readonly string[] = []): boolean {
  for (const error of causesOf(thrown)) {
    if (refusesOn.some((code) => code === (error as { code?: unknown }).code)) return true
    if (isSetteeError(error)) return error.code === 'SETTEE_SAGA_REFUSED'
  }
  return false
}

/** Whether the application has declared the error as final, or other work has failed for good. */
export function isDecision(error: unknown): boolean {
  if (!isSetteeError(error)) return false
  return (
    isExpectedError(error) ||
    ['SETTEE_JOB_FAILED', 'SETTEE_SAGA_FAILED', 'SETTEE_WORKFLOW_FAILED'].includes(error.code)
  )
}

/** Finds the proof that the handler's code is unsafe to repeat. The handler may have wrapped it. */
export function findRepetitionMistake(thrown: unknown): SetteeError | undefined {
  return errorsWithin(thrown)
    .keys()
    .find((one): one is SetteeError => isSetteeError(one) && one.code in repetitionErrors)
}
