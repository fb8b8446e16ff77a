/**
 * Sends a request to the coordinator and retries with backoff across lost responses, reconnects and
 * restarts. Only for requests that are safe to repeat.
 */
import { isSetteeError, retry, type SetteeError } from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { ExceptionCode, fromWireOrdinal, type TransactionResult } from '../protocol/index.ts'
import type { AnswerTo, CallType, CoordinatorLink, RequestOf } from './coordinator-link.ts'

export interface CallOptions<Response> {
  /** Longest time for all attempts together, in ms. */
  readonly limitMs: number
  /** Longest wait for one response, in ms. */
  readonly attemptMs: number
  /** Default unlimited. */
  readonly maxAttempts?: number
  /** Returns an error for a response that counts as a failure. A retryable error causes a retry. */
  readonly findRefusal?: (response: Response) => SetteeError | undefined
}

const backoff = { minMs: 50, maxMs: 2000 }
const shouldRetry = (error: unknown): boolean =>
  (error as SetteeError).retryable &&
  !isSetteeError((error as Error).cause, 'SETTEE_BOOT_DISPLACED')

/** Returns a retryable error for a response that reports a leader change. */
function findLeaderChangeError(
  link: CoordinatorLink,
  response: TransactionResult,
): SetteeError | undefined {
  if (response.exceptionCode === ExceptionCode.Unknown) return undefined
  const code = fromWireOrdinal(response.exceptionCode, link.serverVersion)
  const isLeaderChange = code === ExceptionCode.IO || code === ExceptionCode.NotRaftLeader
  return isLeaderChange ? txError('SETTEE_TX_STORE_FAILED', response.msg) : undefined
}

/** @throws the failure of the last attempt. */
export function callWithRetry<Type extends CallType>(
  link: CoordinatorLink,
  message: RequestOf<Type>,
  options: CallOptions<AnswerTo<Type>>,
): Promise<AnswerTo<Type>> {
  const { clock, random } = link
  const { limitMs, attemptMs, maxAttempts = Infinity, findRefusal } = options
  const deadlineMs = clock.monotonic() + limitMs
  async function attempt(): Promise<AnswerTo<Type>> {
    const remainingMs = deadlineMs - clock.monotonic()
    const response = await link.call<Type>(message, Math.min(attemptMs, remainingMs))
    const failure =
      findLeaderChangeError(link, response as TransactionResult) ?? findRefusal?.(response)
    if (failure !== undefined) throw failure
    return response
  }
  return retry(attempt, { backoff, shouldRetry, maxAttempts, deadlineMs, clock, random })
}
