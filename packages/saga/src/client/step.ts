/** What the function of a step sees, and how it says no. */
import type { SetteeError } from '@settee/kit'
import type { Run } from '@settee/scheduler'
import { sagaError } from '../errors.ts'

/** One attempt of a step or of its compensation. Each runs at least once. */
export interface Step<Uses = undefined> extends Pick<Run, 'log' | 'fencingToken'> {
  /** Of its saga. */
  readonly id: string
  /** What `using` has made. */
  readonly uses: Uses
  /** From 1. */
  readonly attempt: number
  /** The same in each attempt, and another for the compensation: for a barrier, or for the bank. */
  readonly idempotencyKey: string
  /** In a compensation: the key of its step. By it a barrier undoes only what was done, and lets nothing be done after. */
  readonly undoes: string | undefined
  /** Aborts when its time is over, or the saga is this process's no more. */
  readonly signal: AbortSignal
}

/**
 * What a step throws when it has certainly done nothing, and is not to be tried again. After any other
 * error its outcome is unknown: it is repeated, and compensated with the others.
 *
 * ```ts
 * if (balance < amount) throw refuse('not enough money')
 * ```
 */
export function refuse(reason: string): SetteeError {
  return sagaError('SETTEE_SAGA_REFUSED', reason)
}
