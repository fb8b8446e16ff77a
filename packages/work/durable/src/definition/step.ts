/** The `Step` object that a step's function receives. */
import type { HandlerContext } from '@settee/kit/internal'
import type { Run } from '@settee/scheduler/internal'

/**
 * One attempt of a step or of its compensation. Steps and compensations run at least once, so they
 * may be repeated.
 */
export interface Step<Uses = undefined>
  extends Omit<HandlerContext, 'progress'>, Pick<Run, 'fencingToken'> {
  /** The id of the saga. */
  readonly id: string
  /** The value created by the saga's `using`. */
  readonly uses: Uses
  /**
   * Whether the step fails for good if this attempt fails. It is never true for a compensation, from a
   * pivot on, or with `whenExhausted: 'wait'`.
   */
  readonly isLastAttempt: boolean
  /**
   * Identical in every attempt, and different for the compensation. Pass it to an external
   * service. Settee's own calls, messages, jobs and starts get their keys by themselves.
   */
  readonly idempotencyKey: string
  /**
   * In a compensation, the idempotency key of its step. A barrier uses it to undo only work that
   * was done, and to block the step if it arrives after its compensation.
   */
  readonly undoes: string | undefined
  /**
   * In a compensation, the names of the global transactions that its step has committed. Undefined
   * in a step, and if the step has run more transactions than could be recorded.
   */
  readonly committedTransactions?: readonly string[] | undefined
  /** Aborts when the step times out, or when this process no longer runs the saga. */
  readonly signal: AbortSignal
}
