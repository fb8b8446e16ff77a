/** Decides from the error of an attempt whether the step had an effect, and whether it is retried. */
import {
  causesOf,
  describeError,
  findSetteeError,
  isExpectedError,
  isSetteeError,
} from '@settee/kit/internal'
import { maxErrorLength } from '../errors.ts'
import type { StepEnding } from './step-ending.ts'

/**
 * A step that must succeed is first retried after 1 s. The delay doubles up to ten minutes, and
 * automatic retries end after about 15 hours.
 */
export const retryPolicy = {
  minMs: 1000,
  maxMs: 600_000,
  attemptsBeforeIncident: 5,
  maxAttempts: 100,
}

export interface FailurePolicy {
  readonly maxAttempts: number
  /** The error codes that mean the same as `refuse`. */
  readonly refusesOn: readonly string[]
  /** Returns the pause after a failed attempt. The first attempt has the number 1. */
  readonly pauseMsAfter: (attempt: number) => number
}

/** @param earlier the outcomes of the previous attempts. */
export function classifyFailure(
  thrown: unknown,
  earlier: readonly StepEnding[],
  { maxAttempts, refusesOn, pauseMsAfter }: FailurePolicy,
): StepEnding {
  const error = describeError(thrown, maxErrorLength)
  if (isRefusal(thrown, refusesOn)) {
    // A refusal proves that the step had no effect only if no earlier attempt may have had an
    // effect. For example, "not enough money" may be caused by an earlier attempt that debited the
    // money.
    const hadNoEffect = earlier.every(({ status }) => status === 'failed')
    return { status: hadNoEffect ? 'failed' : 'unknown', error, isHopeless: true }
  }
  const declared = findSetteeError(thrown)
  if (declared !== undefined && isExpectedError(declared))
    return { status: 'unknown', error, isHopeless: true }
  const attempt = earlier.length + 1
  if (attempt >= maxAttempts) return { status: 'unknown', error }
  return { status: 'unknown', error, retryMs: Math.ceil(pauseMsAfter(attempt)) }
}

/**
 * Looks through wrappers, such as those of ORMs, but not through a declared error. Its own code
 * says what happened, and a step may have had an effect even though the cause had none.
 */
function isRefusal(thrown: unknown, refusesOn: readonly string[]): boolean {
  for (const error of causesOf(thrown)) {
    if (refusesOn.some((code) => code === (error as { code?: unknown }).code)) return true
    if (isSetteeError(error)) return error.code === 'SETTEE_SAGA_REFUSED'
  }
  return false
}
