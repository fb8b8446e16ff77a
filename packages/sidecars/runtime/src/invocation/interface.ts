/** What the block for service invocation offers to the other blocks. */
import type { HttpRoute } from '../api/http-route.ts'
import type { BuildingBlock } from '../block.ts'
import type { Invocation, InvocationResponse } from './contract.ts'

/** The defaults are `POST`, and no query, headers or body. */
export interface InvokeRequest extends Partial<Omit<Invocation, 'callerId' | 'headers'>> {
  readonly path: string
  readonly headers?: Readonly<Record<string, string | string[] | undefined>>
  /** Default: `limits.appTimeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** With it, the response may have a `stream`, which the caller must read. This signal ends it. */
  readonly streamSignal?: AbortSignal | undefined
}

export interface IncomingInvocation extends Invocation {
  /** The app id of this runtime, or an id that a block serves. */
  readonly calleeId: string
}

/**
 * Runs in the caller's context, after the path has been normalised and checked. It responds itself,
 * or calls `next`, which delivers to the application. A `SetteeError` reaches the caller.
 */
export type Interceptor = (
  invocation: IncomingInvocation,
  next: (invocation: IncomingInvocation) => Promise<InvocationResponse>,
) => Promise<InvocationResponse>

export interface InvocationBlock extends BuildingBlock {
  /** Calls an application or a contract in the current context. Resolves for any status. */
  invoke(id: string, request: InvokeRequest): Promise<InvocationResponse>
  /** Lets a block take over incoming invocations. Interceptors run in the order of these calls. */
  intercept(interceptor: Interceptor): void
  /** Registers a further id, which an interceptor must serve. It may be the app id itself. */
  serve(id: string): void
  /**
   * Refuses invocations of a route that only the runtime may call; `/a/*` covers all below `/a`.
   * @param method leaves the path's other methods to the application.
   */
  reservePath(path: string, method?: 'POST'): void
  /** Lets the application reach these routes of its own runtime by invoking the id `settee`. */
  addOwnRoutes(routes: readonly HttpRoute[]): void
  /** Returns the id of an invocation with this xid that has not returned yet, if there is one. */
  findRunningCallee(xid: string): string | undefined
}
