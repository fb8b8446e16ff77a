/** Tells an error that proves that nothing was committed from the loss of a connection. */
import { sqlState, type PgClient } from '@settee/drivers/internal/postgres'

/** True if nothing was sent, or if the server has reported the failure and is still connected. */
export function isDefiniteFailure(client: PgClient, error: unknown): boolean {
  if (isUnsent(error)) return true
  // A driver may report these before it notices that the connection has ended.
  if (/^(?:08|57P)/.test(sqlState(error) ?? '')) return false
  return client.isLost?.() === false ? sqlState(error) !== undefined : hasErrorSeverity(error)
}

/** Matches the driver's error for a connection that was already broken. */
function isUnsent(error: unknown): boolean {
  return error instanceof Error && error.message.endsWith('is not queryable')
}

/** Whether the severity is ERROR, as opposed to FATAL, which ends the connection. */
function hasErrorSeverity(error: unknown): boolean {
  return error instanceof Error && 'severity' in error && error.severity === 'ERROR'
}
