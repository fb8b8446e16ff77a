/**
 * Limits and circuit breakers as a port: what serves or makes calls names its resources; who has the
 * rules gives the guard.
 */

/** Calls that the process serves, calls that it makes, or a piece of its own code. */
export type Direction = 'inbound' | 'outbound' | 'local'

/** What a guarded piece of code takes. */
export interface GuardOptions {
  /** What rules for hot parameters look at: a value, an array of them, or an object. */
  readonly request?: unknown
  /**
   * Whether what was thrown counts for circuit breakers. Default: everything but the application's
   * own errors (`defineErrors`) that are not retryable, and mistakes of the caller.
   */
  readonly isFailure?: (error: unknown) => boolean
}

/** What is asked only about a call that waits in the queue of a rule. */
interface Queueing<Request, Call> {
  /** Before the wait: what stands for the request, which its owner may change meanwhile. */
  readonly hold?: (request: Request) => Request
  /** After it: why nobody wants the call any more. It rejects with that, and no breaker counts it. */
  readonly findReason?: (call: Call) => Error | undefined
}

export interface Guard {
  /**
   * Runs `work` if the rules of `resource` let it, perhaps after a wait in their queue.
   *
   * ```ts
   * await house.guard('stock.deduct', () => deduct(sku), { request: sku })
   * ```
   *
   * Rejects with SETTEE_GUARD_REFUSED when they do not; then `work` has not begun.
   */
  <Result>(resource: string, work: () => Result, options?: GuardOptions): Promise<Awaited<Result>>
  /** `handle` behind the rules of `resource`, for servers and clients. A refusal is a rejection. */
  readonly around: <Request, Call, Result>(
    resource: string,
    direction: Direction,
    handle: (request: Request, call: Call) => Result,
    queueing?: Queueing<Request, Call>,
  ) => (request: Request, call: Call) => Result | Promise<Awaited<Result>>
}

/** Lets everything pass: the default where there are no rules. */
export const openGuard: Guard = Object.assign(
  async <Result>(_resource: string, work: () => Result): Promise<Awaited<Result>> => await work(),
  { around: <Handle>(_resource: string, _direction: Direction, handle: Handle) => handle },
)
