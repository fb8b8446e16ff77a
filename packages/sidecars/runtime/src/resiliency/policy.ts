/** Runs an operation under a policy. Each attempt passes the circuit breaker and has the timeout. */
import type { AppContext } from '@settee/boot/internal'
import { isSetteeError, messageOf, retry } from '@settee/kit/internal'
import { runtimeError } from '../errors.ts'
import type { CountingBreaker } from './breaker.ts'
import type { RetrySpec } from './spec.ts'

export interface PolicyParts {
  /** For messages, such as `component "statestore"`. */
  readonly target: string
  readonly timeoutMs: number | undefined
  readonly retry: RetrySpec | undefined
  readonly breaker: CountingBreaker | undefined
  /** Returns the signal that ends the retries of the current request. */
  readonly findSignal: () => AbortSignal
}

/** `signal` aborts when the attempt has timed out. Without a timeout, both are undefined. */
export interface Attempt {
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

export interface RunOptions<Result> {
  /** Returns the HTTP or gRPC status of a result that counts as a failure. */
  readonly failedStatusOf?: (result: Result) => number | undefined
  /** If it returns false, only a failure that has certainly had no effect is retried. */
  readonly isRepeatable?: () => boolean
  /** If it returns false, no failure is retried. */
  readonly mayRetry?: () => boolean
}

type Operation<Result> = (attempt: Attempt) => Promise<Result>

/** Carries a result that counts as a failure through the retry loop. */
class FailedResult extends Error {
  readonly result: unknown
  readonly status: number

  constructor(result: unknown, status: number) {
    super(`status ${status}`)
    this.result = result
    this.status = status
  }
}

export class Policy {
  readonly timeoutMs: number | undefined
  readonly retry: RetrySpec | undefined
  readonly isEmpty: boolean
  readonly #ctx: AppContext
  readonly #parts: PolicyParts

  constructor(ctx: AppContext, parts: PolicyParts) {
    this.timeoutMs = parts.timeoutMs
    this.retry = parts.retry
    this.isEmpty = (parts.timeoutMs ?? parts.retry ?? parts.breaker) === undefined
    this.#ctx = ctx
    this.#parts = parts
  }

  /**
   * Ends as the last attempt has ended.
   * @throws SETTEE_RUNTIME_CIRCUIT_OPEN, SETTEE_RUNTIME_POLICY_TIMEOUT.
   */
  run<Result>(operation: Operation<Result>, options: RunOptions<Result> = {}): Promise<Result> {
    if (this.retry !== undefined) return this.#runWithRetries(operation, this.retry, options)
    const { failedStatusOf } = options
    return this.attempt(operation, failedStatusOf && ((one) => failedStatusOf(one) !== undefined))
  }

  /** Makes one attempt, for a caller that has its own retries. */
  attempt<Result>(
    operation: Operation<Result>,
    hasFailed?: (result: Result) => boolean,
  ): Promise<Result> {
    const { breaker, target } = this.#parts
    if (breaker === undefined) return this.#limitTime(operation)
    const end = breaker.admit()
    if (end === undefined) {
      const message = `the circuit breaker is open for ${target}, because earlier calls have failed`
      return Promise.reject(runtimeError('SETTEE_RUNTIME_CIRCUIT_OPEN', message))
    }
    const outcome = (async () => this.#limitTime(operation))()
    outcome.then(
      (result) => end(hasFailed?.(result) ?? false),
      (error: unknown) => end(!isCallersFault(error)),
    )
    return outcome
  }

  async #runWithRetries<Result>(
    operation: Operation<Result>,
    { backoff, maxAttempts, maxElapsedMs, matches }: RetrySpec,
    { failedStatusOf, isRepeatable, mayRetry }: RunOptions<Result>,
  ): Promise<Result> {
    const { clock, random, log } = this.#ctx
    const signal = this.#parts.findSignal()
    const runOnce = async (): Promise<Result> => {
      const result = await this.attempt(operation, (one) => failedStatusOf?.(one) !== undefined)
      const status = failedStatusOf?.(result)
      if (status !== undefined) throw new FailedResult(result, status)
      return result
    }
    let lastError: unknown
    const shouldRetry = (error: unknown, failureCount: number): boolean => {
      lastError = error
      if (isCallersFault(error) || isSetteeError(error, 'SETTEE_RUNTIME_CIRCUIT_OPEN')) return false
      if (mayRetry?.() === false) return false
      if (error instanceof FailedResult && !matches(error.status)) return false
      if (isRepeatable?.() === false && !(isSetteeError(error) && error.retryable)) return false
      if (failureCount === 1)
        log.warn(`a call of ${this.#parts.target} has failed and is retried: ${messageOf(error)}`)
      return true
    }
    const deadlineMs = clock.monotonic() + maxElapsedMs
    const options = { backoff, shouldRetry, maxAttempts, deadlineMs, signal, clock, random }
    try {
      return await retry(runOnce, options)
    } catch (thrown) {
      const error = thrown === signal.reason ? (lastError ?? thrown) : thrown
      if (error instanceof FailedResult) return error.result as Result
      throw error
    }
  }

  #limitTime<Result>(operation: Operation<Result>): Promise<Result> {
    const { timeoutMs } = this
    if (timeoutMs === undefined) return operation({})
    const controller = new AbortController()
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    const timer = this.#ctx.clock.after(timeoutMs, () => {
      const message = `${this.#parts.target} has not responded within its timeout of ${timeoutMs} ms, and may still handle the request`
      const error = runtimeError('SETTEE_RUNTIME_POLICY_TIMEOUT', message)
      reject(error)
      controller.abort(error)
    })
    const outcome = (async () => operation({ timeoutMs, signal: controller.signal }))()
    outcome.finally(() => timer.cancel()).then(resolve, reject)
    return promise
  }
}

/** Such an error, as for a wrong ETag, would occur again, and says nothing about the target. */
function isCallersFault(error: unknown): boolean {
  if (!isSetteeError(error) || error.retryable) return false
  return error.status === undefined
    ? /_BAD_|_TOO_LARGE$/.test(error.code)
    : error.status < 500 && error.status !== 429
}
