/** The options of one enqueue that override those of its job. They are among its trace headers. */
import type { BackoffOptions } from '@settee/kit/internal'
import { readHeaders } from './attributes.ts'

export interface RetryOptions {
  readonly maxAttempts: number
  readonly backoff: BackoffOptions
  readonly timeoutMs: number
}

/** @format */
export const retryHeader = 'settee-retry'
const marker = `"${retryHeader}":`

export function hasRetryOptions(trace: string): boolean {
  return trace.includes(marker)
}

/** The scheduler has validated them before it stored the enqueue. */
export function readRetryOptions(trace: string): Partial<RetryOptions> {
  return { ...(readHeaders(trace)[retryHeader] as Partial<RetryOptions>) }
}
