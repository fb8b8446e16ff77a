/** Why a connection or a statement has failed. Callers turn it into an error with a code. */
import type { TableProblem } from '@settee/journal/internal/tables'
import { messageOf, type Clock } from '@settee/kit/internal'

/**
 * Besides the problems of tables, of which `away` is a connection that is lost or refused:
 *
 * - `refused`: the server has answered a statement with any other error.
 * - `silent`: no answer came in time.
 * - `blocked`: the server has ended a statement that took too long.
 * - `noConnections`: the server or a pooler refuses further connections.
 * - `busy`: the node's own connections stayed in use.
 * - `closed`: the caller has given up.
 * - `standby`: the server does not accept writes.
 * - `twoPrimaries`: the node cannot prove that a server is the current one.
 */
export type Problem =
  | TableProblem
  | 'refused'
  | 'silent'
  | 'blocked'
  | 'noConnections'
  | 'busy'
  | 'closed'
  | 'standby'
  | 'twoPrimaries'

export class DatabaseFailure extends Error {
  readonly problem: Problem

  constructor(problem: Problem, message: string, options?: ErrorOptions) {
    super(message, options)
    this.problem = problem
  }
}

export function closedFailure(): DatabaseFailure {
  return new DatabaseFailure('closed', 'it was closed')
}

export function toFailure(
  error: unknown,
  problemOf: (error: unknown) => Problem = () => 'away',
): DatabaseFailure {
  if (error instanceof DatabaseFailure) return error
  return new DatabaseFailure(problemOf(error), messageOf(error), { cause: error })
}

/** Returns the problem of the failure that has caused this error. */
export function findProblem(error: unknown): Problem | undefined {
  if (error instanceof DatabaseFailure) return error.problem
  return error instanceof Error ? findProblem(error.cause) : undefined
}

/** @param onStart receives a function that makes the result reject at once. */
export function withTimeout<Result>(
  work: Promise<Result>,
  timeoutMs: number,
  clock: Clock,
  onStart?: (abort: (failure: DatabaseFailure) => void) => void,
): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>()
  onStart?.(reject)
  const timer = clock.after(timeoutMs, () =>
    reject(new DatabaseFailure('silent', `no answer within ${timeoutMs} ms`)),
  )
  work.then(resolve, reject)
  return promise.finally(() => timer.cancel())
}
