/**
 * The interface between calls and TCC actions.
 *
 *     home   a call with an xid to a method in `tccMethods` ─► onOutgoingTry ─► key in the request
 *     far    a call to the `try` of an export ─► onIncomingTry ─► the provider gets the mapped key
 *     home   a successful response ─► reportSuccess ─► the caller gets the response
 *
 * A `SetteeError` that a hook throws reaches the caller with its code and message. Confirm and
 * cancel carry only the key, so they reach the providers through an ordinary rpc client.
 */
import type { Span } from '@settee/kit/internal'
import type { ServiceProtocol } from '../config/model.ts'

interface Try {
  /** The other site. */
  readonly site: string
  /** The verified caller at the home site, without `@SITE`; `anonymous` if it has no name. */
  readonly caller: string
  /** The name in the export, and therefore in the offer. */
  readonly service: string
  /** The method that is the try. */
  readonly method: string
  readonly protocol: ServiceProtocol
}

export interface OutgoingTry extends Try {
  readonly xid: string
  /** The caller's idempotency key, which is the same in each attempt; empty if it has sent none. */
  readonly id?: string
  /** Whether that key has been removed from the request, so that the provider cannot use it. */
  readonly hasLostKey?: boolean
  /** The gateway's span of the call, if its trace is sampled. */
  readonly span: Span | undefined
}

export interface IncomingTry extends Try {
  /** What the other site has sent in `actionKeyHeader`. It has not been validated. */
  readonly key: string | undefined
  /** The same for `actionTimeHeader`. */
  readonly at?: string | undefined
}

export interface RegisteredTry {
  /** The value of `actionKeyHeader`. */
  readonly key: string
  /** The time of its branch, in ms since the Unix epoch. */
  readonly at?: number
  /** Whether an earlier attempt of the call has had this key. */
  readonly isRepeat?: boolean
  /** Called if the try has returned without an error. If it rejects, the caller gets its error. */
  reportSuccess(): Promise<void>
}

export interface TccHooks {
  /** The try is sent after this has resolved, unless its call has ended meanwhile. */
  onOutgoingTry(call: OutgoingTry): Promise<RegisteredTry>
  /** Returns the value of `actionKeyHeader` for the provider, or undefined to send none. */
  onIncomingTry(call: IncomingTry): string | undefined
}

/** What the component for calls offers to the one for TCC. */
export interface TccCalls {
  /** Until this is called, every try is refused, except one without an xid at its home. */
  useTcc(hooks: TccHooks): void
}
