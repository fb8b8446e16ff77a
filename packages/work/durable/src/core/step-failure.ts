/** Decides from the error of an attempt whether the step had an effect, and whether it is retried. */
import { describeError, isRefusal, judgeFailure } from '@settee/kit/internal'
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

/** A step that is retried for a time, or without end, raises an incident at the first of these limits. */
const outageThreshold = { elapsedMs: 60_000, attempts: 20 }
/**
 * Every attempt is stored. From the 100th on, the shortest pause therefore grows with each attempt,
 * so that a step has about 350 attempts in its first month, and then one a day.
 */
const slowdown = { fromAttempt: 100, minMs: 1000, factor: 1.05, maxMs: 86_400_000 }

/** An attempt whose process died may have no time. */
type PastEnding = StepEnding & { readonly at?: number }

export interface FailurePolicy {
  readonly maxAttempts: number
  readonly retryForMs?: number | undefined
  readonly whenExhausted?: 'fail' | 'wait' | undefined
  /** The error codes that mean the same as `refuse`. */
  readonly refusesOn: readonly string[]
  /** Returns the pause after a failed attempt. The first attempt has the number 1. */
  readonly pauseMsAfter: (attempt: number) => number
}

/**
 * @param earlier the outcomes of the previous attempts.
 * @param now by the clock of the control plane.
 */
export function classifyByPolicy(
  thrown: unknown,
  earlier: readonly PastEnding[],
  policy: FailurePolicy,
  now = 0,
): StepEnding {
  const { refusesOn } = policy
  const verdict = judgeFailure(thrown)
  const error = describeError(verdict.error, maxErrorLength)
  if (isRefusal(thrown, refusesOn)) {
    // A refusal proves that the step had no effect only if no earlier attempt may have had an
    // effect. For example, "not enough money" may be caused by an earlier attempt that debited the
    // money.
    if (earlier.every(({ status }) => status === 'failed'))
      return { status: 'failed', error, isHopeless: true }
    return { status: 'unknown', error, isHopeless: true, isRefusal: true }
  }
  if (verdict.isFinal) return { status: 'unknown', error, isHopeless: true }
  return applyPolicy(error, earlier.filter(isCounted), policy, now, verdict.pauseMs)
}

/** Whether the policy ends the step if the attempt after `earlier` fails now. */
export function isLastByPolicy(
  earlier: readonly PastEnding[],
  policy: FailurePolicy,
  now: number,
): boolean {
  const { attempt, leftMs } = measureAttempts(earlier.filter(isCounted), policy, now)
  return policy.whenExhausted !== 'wait' && (attempt >= policy.maxAttempts || leftMs <= 0)
}

function isCounted({ isUncounted }: StepEnding): boolean {
  return isUncounted !== true
}

/**
 * The outcome of a step that waits with an incident. Workers of 0.3.0 ignore `incident`, and
 * `undecided` keeps them from compensating.
 */
export function holdStep(incident: 'mistake' | 'outage', error: string): StepEnding {
  return { status: 'unknown', error, incident, isHopeless: true, undecided: incident }
}

/** A mistake uses up no attempt, and the duration begins again after it. */
function measureAttempts(
  earlier: readonly PastEnding[],
  { retryForMs }: FailurePolicy,
  now: number,
) {
  const attempt = earlier.length - earlier.filter(isMistake).length + 1
  const failures = earlier.slice(earlier.findLastIndex(isMistake) + 1)
  const elapsedMs = now - (failures.find(({ at }) => at !== undefined)?.at ?? now)
  return { attempt, elapsedMs, leftMs: Math.ceil((retryForMs ?? Infinity) - elapsedMs) }
}

function applyPolicy(
  error: string,
  earlier: readonly PastEnding[],
  policy: FailurePolicy,
  now: number,
  askedMs: number | undefined,
): StepEnding {
  const { maxAttempts, retryForMs, whenExhausted, pauseMsAfter } = policy
  const { attempt, elapsedMs, leftMs } = measureAttempts(earlier, policy, now)
  if (attempt >= maxAttempts || leftMs <= 0 || leftMs < (askedMs ?? 0))
    return whenExhausted === 'wait' ? holdStep('outage', error) : { status: 'unknown', error }
  const retryMs = Math.min(slowDown(askedMs ?? pauseMsAfter(attempt), earlier), leftMs)
  const isLong = elapsedMs >= outageThreshold.elapsedMs || attempt >= outageThreshold.attempts
  const isOutage = retryForMs !== undefined && isLong
  return { status: 'unknown', error, retryMs, ...(isOutage && { incident: 'outage' }) }
}

export function withAskedPause(
  ending: StepEnding,
  thrown: unknown,
  earlier: readonly StepEnding[],
): StepEnding {
  const askedMs = ending.retryMs === undefined ? judgeFailure(thrown).pauseMs : undefined
  return askedMs === undefined ? ending : { ...ending, askedMs: slowDown(askedMs, earlier) }
}

export function slowDown(pauseMs: number, { length }: readonly StepEnding[]): number {
  const { fromAttempt, minMs, factor, maxMs } = slowdown
  const excess = length + 1 - fromAttempt
  return Math.ceil(Math.max(pauseMs, excess < 0 ? 0 : Math.min(minMs * factor ** excess, maxMs)))
}

export function isMistake(ending: StepEnding): boolean {
  return ending.incident === 'mistake'
}
