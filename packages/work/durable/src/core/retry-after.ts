/** Reads the pause that a step has asked for with `retryAfter`. */
import { findSetteeError, isSetteeError } from '@settee/kit/internal'
import { maxRetryAfterMs } from '../errors.ts'

/** The error may come from a called service, so its details are checked again. */
export function findAskedPause(thrown: unknown): number | undefined {
  const error = findSetteeError(thrown)
  const ms = error?.code === 'SETTEE_SAGA_RETRY_AFTER' ? error.details['retryAfterMs'] : undefined
  return typeof ms === 'number' && ms >= 0 ? Math.min(ms, maxRetryAfterMs) : undefined
}

/** Returns the error that was passed to `retryAfter`, and otherwise `thrown`. */
export function unwrapRetryAfter(thrown: unknown): unknown {
  return isSetteeError(thrown, 'SETTEE_SAGA_RETRY_AFTER') ? (thrown.cause ?? thrown) : thrown
}
