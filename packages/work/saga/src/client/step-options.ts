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

/** `StepOptions` describes them. */
interface SharedOptions {
  readonly maxAttempts?: number
  readonly refusesOn?: readonly string[]
  readonly backoff?: Partial<BackoffOptions>
  readonly timeoutMs?: number
  readonly ifUnrecorded?: 'compensate' | 'skip'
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
  options: SharedOptions,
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
