/** The requests with which applications read and change their jobs. */

export const jobStatuses = [
  'deferred',
  'waiting',
  'running',
  'dead',
  'succeeded',
  'cancelled',
] as const

/**
 * `deferred` is not due yet. `waiting` needs a worker, a permit or its next attempt. `dead` has
 * failed for good, and stays until it is retried or cancelled.
 */
export type JobStatus = (typeof jobStatuses)[number]
