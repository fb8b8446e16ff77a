import { hasRetryOptions, readRetryOptions, type RetryOptions } from '../protocol/retry-options.ts'
import type { Firing } from './state.ts'

/** Follow-up firings inherit the trace of an enqueue, but not its options. */
export function retryPolicyOf({ job: { policy }, cause, trace }: Firing): RetryOptions {
  if (cause !== 'call' || !hasRetryOptions(trace)) return policy
  const {
    maxAttempts = policy.maxAttempts,
    timeoutMs = policy.timeoutMs,
    backoff,
  } = readRetryOptions(trace)
  return { maxAttempts, timeoutMs, backoff: backoff ?? policy.backoff }
}
