/** The progress of the rollback after `tx.run` has failed. */
import { causesOf, isSetteeError } from '@settee/kit/internal'
import { GlobalStatus } from '../protocol/index.ts'
import { rollbackStatusOf } from './global-outcome.ts'

/** How far the rollback has got after `tx.run` has failed. */
export interface RollbackOutcome {
  readonly xid: string
  /**
   * - `finished`: every change is undone.
   * - `unfinished`: some changes remain, and the coordinator keeps retrying. If it could not be
   *   reached, it starts the rollback after the transaction's `timeoutMs`.
   * - `failed`: some changes remain until an operator acts.
   */
  readonly status: 'finished' | 'unfinished' | 'failed'
}

const outcomes = new WeakMap<object, RollbackOutcome>()

/**
 * Returns the outcome of the rollback after `tx.run` threw `error`, or an error that `error` wraps.
 *
 * ```ts
 * catch (error) {
 *   if (rollbackOf(error)?.status !== 'finished') … // do not tell the customer "nothing happened"
 * }
 * ```
 *
 * @returns undefined if that `tx.run` did not roll back, for example because it joined another
 *   transaction, or if the thrown value is not an object. The option `onRollback` covers such values.
 */
export function rollbackOf(error: unknown): RollbackOutcome | undefined {
  for (const cause of causesOf(error)) {
    const outcome = outcomes.get(cause as object)
    if (outcome !== undefined) return outcome
  }
  return undefined
}

/** Makes the outcome known to `rollbackOf` and to the option `onRollback`. */
export function reportRollback(
  error: unknown,
  outcome: RollbackOutcome,
  onRollback: ((outcome: RollbackOutcome) => void) | undefined,
  onWarning: (error: unknown) => void,
): void {
  if (Object(error) === error) outcomes.set(error as object, outcome)
  try {
    onRollback?.(outcome)
  } catch (failure) {
    onWarning(failure)
  }
}

/**
 * Derives the outcome from a transaction manager's error. The error contains the transaction's
 * status if the coordinator has responded.
 */
export function rollbackOutcomeFromError(xid: string, failure: unknown): RollbackOutcome {
  const name = isSetteeError(failure) ? failure.details['status'] : undefined
  const status = GlobalStatus[name as keyof typeof GlobalStatus] as GlobalStatus | undefined
  return { xid, status: status === undefined ? 'unfinished' : rollbackStatusOf(status) }
}
