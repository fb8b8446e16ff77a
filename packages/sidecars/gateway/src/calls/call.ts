/** What a gateway knows of one call, and what it needs from the code for each protocol. */
import type { Caller, Permission } from '@settee/kit/internal'
import type { Exchange, Failure } from '@settee/mesh/internal/embed'
import type { RequestHeaders } from '@settee/wire/internal'
import type { ServiceProtocol } from '../config/model.ts'
import type { AllowList } from './allow-list.ts'
import type { RegisteredTry } from './tcc-hooks.ts'

export class Call {
  /** The other site; empty until it is known. */
  site = ''
  caller = ''
  /** On the home side, for checking a stream again: the verified caller, and the right it needs. */
  identity: Caller | undefined
  permission: Permission | undefined
  /** The name in the request, and after the lookup the one in the gateway's file. */
  service = ''
  /** For a generic call, the method that it names. */
  method = ''
  /** The name under which the resolver finds the endpoints. */
  clusterName = ''
  allowList: AllowList | undefined
  /** An xid that has been removed from the request or the response. */
  xid = ''
  /** The caller's idempotency key, whether or not it crosses. */
  idempotencyKey = ''
  /** Whether an idempotency key has been removed. */
  hasLostKey = false
  /** The end of a streamed request so far, in which an xid may begin. */
  tail = ''
  /** Its part of the site's share of the proxy's buffer. */
  heldBytes = 0
  traceId = ''
  /** The key of a TCC action, as it crosses the link. */
  key: string | undefined
  branch: RegisteredTry | undefined
  /** Whether the response of a try has the value `false`, which means that it has reserved nothing. */
  isResultFalse = false
  /** The first bytes of a try's response in Triple. */
  responseHead: Buffer | undefined
  /** Set if the response reports a failure: its error code, or else the protocol's status. */
  errorCode: string | undefined
  /** What the quota still allows of a streamed request. Undefined unless the quota counts the call. */
  allowedBytes: number | undefined
  /** Asynchronous work before the request is forwarded. It may set a further step. */
  step: (() => Promise<Failure | undefined>) | undefined
}

/** The methods throw if the gateway cannot be sure what a provider would read. */
export interface Inspector<Request extends Exchange = Exchange> {
  readonly protocol: ServiceProtocol
  /** Sets the service and the method of `call`. The result is valid until the next request. */
  readNames(request: Request, call: Call): RequestHeaders
  /**
   * Removes what must not cross, directly after `readNames`.
   * @param added the names and values of the gateway's own headers, in turn.
   */
  cleanRequest(request: Request, call: Call, added: readonly string[]): void
}

/** The code of an exception for which the response names no other. */
export const exceptionCode = 'EXCEPTION'

/** Finds the error code in text of another process. */
export function findErrorCode(text: string): string | undefined {
  return /\bSETTEE_[A-Z_]{1,70}\b/.exec(text)?.[0]
}

/** @throws unless a name that the request repeats is the one that has been checked. */
export function requireSame(what: string, value: unknown, checked: string): string {
  if (value === checked) return checked
  throw new Error(`it names more than one ${what}`)
}
