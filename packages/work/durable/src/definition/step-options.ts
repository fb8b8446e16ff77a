/** Reads the options that the steps of sagas and of workflows have in common. */
import {
  backoffMs,
  backoffOption,
  countRange,
  durationRange,
  numberOptions,
  systemRandom,
  type BackoffOptions,
  type Random,
} from '@settee/kit/internal'
import type { FailurePolicy } from '../core/step-failure.ts'
import { badOption } from '../errors.ts'

/** The options that the steps of sagas and of workflows have in common. */
export interface AttemptOptions {
  /**
   * What to do when the step has succeeded but the compensation's barrier has no record of the
   * step. `compensate` runs the compensation; use this if the step may have run before a barrier
   * was added to it. `skip` omits the compensation; use this if the step sometimes returns without
   * calling its barrier. By default, Settee raises an incident and an operator decides.
   */
  readonly ifUnrecorded?: 'compensate' | 'skip'
  /**
   * After this many failed attempts, the step fails, which compensates a saga. If a pivot step may
   * have taken effect, the step instead keeps being retried and raises an incident. An error that the
   * application has declared with `retryable: false` ends the attempts at once. Default 3.
   */
  readonly maxAttempts?: number
  /**
   * The `code` of each error that proves that the attempt had no effect, such as
   * `['CARD_DECLINED']`. Such an error means the same as `refuse`. Does not apply to `compensate`.
   */
  readonly refusesOn?: readonly string[]
  /** Pauses between attempts. Default: 1,000 ms, doubling up to ten minutes. */
  readonly backoff?: Partial<BackoffOptions>
  /** Time limit of one attempt, after which its outcome counts as unknown. Default 300,000. */
  readonly timeoutMs?: number
}

export interface StepSettings {
  readonly timeoutMs: number
  readonly policy: FailurePolicy
  readonly ifUnrecorded: 'compensate' | 'skip' | undefined
}

const stepNumberOptions = {
  maxAttempts: [3, { ...countRange, max: 100 }],
  timeoutMs: [300_000, durationRange],
} as const
const defaultBackoff = { minMs: 1000, maxMs: 600_000, jitter: 0.2 }

/** Checks the values and fills in the defaults. The caller checks the names. */
export function readStepOptions(
  options: AttemptOptions,
  random: Random = systemRandom,
  fail: typeof badOption = badOption,
): StepSettings {
  const { refusesOn = [], ifUnrecorded } = options
  const { maxAttempts, timeoutMs } = numberOptions('', options, stepNumberOptions, fail)
  const backoff = backoffOption('backoff', options.backoff, defaultBackoff, fail)
  if (!Array.isArray(refusesOn) || refusesOn.some((code) => typeof code !== 'string' || !code))
    throw fail("refusesOn must be a list of error codes, such as ['CARD_DECLINED']")
  if (![undefined, 'compensate', 'skip'].includes(ifUnrecorded))
    throw fail(`ifUnrecorded must be "compensate" or "skip", not "${ifUnrecorded}"`)
  const pauseMsAfter = (attempt: number): number => backoffMs(attempt, backoff, random)
  return { timeoutMs, policy: { maxAttempts, refusesOn, pauseMsAfter }, ifUnrecorded }
}
