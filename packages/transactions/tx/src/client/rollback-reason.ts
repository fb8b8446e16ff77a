/** The text that operators see as the reason for a rollback. */
import { describeError, findSetteeError } from '@settee/kit/internal'

/**
 * The maximum length of a rollback reason, in UTF-16 units. The coordinator truncates longer
 * reasons.
 */
export const maxReasonLength = 1000

/** Returns the reason for the transaction's timeline. */
export function describeRollbackReason(error: unknown): string {
  return describeError(findSetteeError(error) ?? error, maxReasonLength)
}
