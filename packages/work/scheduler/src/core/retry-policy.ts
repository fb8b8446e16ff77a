import { hasRetryOptions, readRetryOptions, type RetryOptions } from '../protocol/retry-options.ts'
import { failureOf } from './follow-ups.ts'
import { defaultPolicy } from './options.ts'
import type { Firing } from './state.ts'

/** A job that allows one attempt or a short time must not lose its call of `onFailure` to that. */
const failureCallAttempts = 10

/** Follow-up firings inherit the trace of an enqueue, but not its options. */
export function retryPolicyOf(firing: Firing): RetryOptions {
  const { job, cause, trace } = firing
  const { policy } = job
  if (failureOf(firing) !== undefined)
    return {
      maxAttempts: failureCallAttempts,
      timeoutMs: Math.max(policy.timeoutMs, defaultPolicy.timeoutMs),
      backoff: defaultPolicy.backoff,
    }
  if (cause !== 'call' || !hasRetryOptions(trace)) return policy
  const {
    maxAttempts = policy.maxAttempts,
    timeoutMs = policy.timeoutMs,
    backoff,
  } = readRetryOptions(trace)
  return { maxAttempts, timeoutMs, backoff: backoff ?? policy.backoff }
}
