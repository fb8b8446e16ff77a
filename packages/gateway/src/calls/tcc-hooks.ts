/**
 * The interface between calls and TCC actions.
 *
 *     home   a call with an xid to a method in `tccMethods` ─► onOutgoingTry ─► key in the request
 *     far    a call to the `try` of an export ─► onIncomingTry ─► the provider gets the mapped key
 *     far    confirm or cancel ─► `repeatTry` sends the try's arguments to that method
 *
 * A `SetteeError` that a hook throws reaches the caller with its code and message, and the call is
 * not forwarded.
 */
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
  /** The request as it crosses, but without the key. It is a copy that may be stored. @format */
  readonly request: Buffer
}

export interface IncomingTry extends Try {
  /** What the other site has sent in `actionKeyHeader`. It has not been validated. */
  readonly key: string | undefined
}

export interface TccHooks {
  /** Resolves to the value of `actionKeyHeader`. The call may end meanwhile, and is then not sent. */
  onOutgoingTry(call: OutgoingTry): Promise<string>
  /** Returns the value of `actionKeyHeader` for the provider, or undefined to send none. */
  onIncomingTry(call: IncomingTry): string | undefined
}

export interface RepeatedTry extends Try {
  /** `OutgoingTry.request`. It is inspected again, and must be a call of `service` and `method`. */
  readonly request: Uint8Array
  /** The confirm or cancel method. It must have the parameters of the try. */
  readonly targetMethod: string
  /** The value of `actionKeyHeader` for the provider. */
  readonly key: string
  readonly timeoutMs: number
}

/** What the component for calls offers to the one for TCC. */
export interface TccCalls {
  /** Until this is called, a try with an xid or a key is refused. */
  useTcc(hooks: TccHooks): void
  /**
   * Calls a local provider on behalf of `caller@site`. It checks neither the exports nor the quotas,
   * and writes no audit entry.
   * @throws unless the provider has reported success. The error reveals no address.
   */
  repeatTry(call: RepeatedTry): Promise<void>
}
