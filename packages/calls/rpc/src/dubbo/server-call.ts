/** One Dubbo call on the server, and its response. */
import {
  responseStatus,
  type DubboFrame,
  type DubboPeer,
  type DubboResponse,
  type RequestCache,
} from '@settee/dubbo/internal'
import { java, type JavaType } from '@settee/hessian/internal'
import { isSetteeError, type RequestContext, type SetteeError } from '@settee/kit/internal'
import { omitCallerHeaders, type Attachments } from '../attachments.ts'
import { isAccessRefusal } from '../errors.ts'
import type { JavaSignature } from '../java/method.ts'
import type { Failure } from '../server/failure.ts'
import { reportOf, ServerCall, type CallConnection, type Refusal } from '../server/server-call.ts'
import { toJavaException } from './exceptions.ts'
import { generalize } from './generic.ts'
import { reportKeyOf } from './protocol.ts'

export interface DubboCaller extends CallConnection {
  readonly peer: DubboPeer
  readonly requestCache: RequestCache
}

export class DubboServerCall extends ServerCall implements DubboResponse {
  readonly idHigh: number
  readonly idLow: number
  /** Undefined for a method without Java types. */
  signature: JavaSignature | undefined
  /** Whether the caller has used `$invoke`, and so cannot read the classes of the service. */
  isGeneric = false
  /** The called interface, if the caller's version of the protocol has attachments in responses. */
  reportsFor: string | undefined
  status: number = responseStatus.OK
  isException = false
  value: unknown
  type: JavaType = java.void
  readonly #peer: DubboPeer
  readonly #headers: Attachments
  #attachments: Attachments | undefined

  constructor(
    frame: DubboFrame,
    caller: DubboCaller,
    context: RequestContext = {},
    attachments: Attachments = {},
  ) {
    super(context, frame.isTwoWay, frame.bodyBytes, caller)
    this.idHigh = frame.idHigh
    this.idLow = frame.idLow
    this.#headers = attachments
    this.#peer = caller.peer
  }

  get system(): 'apache_dubbo' {
    return 'apache_dubbo'
  }

  get remoteAddress(): string {
    return this.#peer.connection.remoteAddress
  }

  get attachments(): Attachments {
    return (this.#attachments ??= omitCallerHeaders(Object.entries(this.#headers)))
  }

  get responseAttachments(): Attachments | undefined {
    const { reportsFor } = this
    const report = reportOf(this)
    if (reportsFor === undefined || report === undefined) return undefined
    return { [reportKeyOf(reportsFor)]: report }
  }

  header(name: string): string | undefined {
    return this.#headers[name]
  }

  closeConnection(reason: SetteeError): void {
    this.#peer.connection.destroy(reason)
  }

  /** Responds to `$echo` with its untyped argument. */
  echo(value: unknown): void {
    if (this.expectsAnswer) this.#send(value, java.object)
  }

  protected sendResult(result: unknown): void {
    const type = this.signature?.returnType ?? java.plain
    const wantsMaps = this.isGeneric && this.#headers['generic'] !== 'raw.return'
    if (wantsMaps && type !== java.plain) this.#send(generalize(result, type), java.object)
    else this.#send(result, type)
  }

  /**
   * Once the handler has run, the status is always OK, because Dubbo's default cluster runs the
   * call again after any other status. So it is for a caller without the right.
   */
  protected sendFailure(failure: Failure): void {
    const { code } = failure.error
    if (!failure.hasRun && !isAccessRefusal(code)) {
      const isUnknown = code === 'SETTEE_RPC_UNKNOWN_METHOD'
      this.status = isUnknown ? responseStatus.SERVICE_NOT_FOUND : responseStatus.BAD_REQUEST
      return this.#send(`${code}: ${failure.message}`, java.string)
    }
    const options = { declared: this.signature?.exceptions ?? [], isGeneric: this.isGeneric }
    this.isException = true
    try {
      const type = this.signature?.exceptionType ?? java.throwable
      this.#send(toJavaException(failure, { ...options, isShort: false }), type)
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_WIRE_OVERLOADED')) throw error
      this.#send(toJavaException(failure, { ...options, isShort: true }), java.throwable)
    }
  }

  protected sendRefusal(refusal: Refusal, message: string): void {
    const { SERVER_THREADPOOL_EXHAUSTED_ERROR: busy, BAD_REQUEST: unreadable } = responseStatus
    this.status = refusal === 'busy' ? busy : unreadable
    this.#send(message, java.string)
  }

  #send(value: unknown, type: JavaType): void {
    this.value = value
    this.type = type
    if (this.#peer.connection.isOpen) this.#peer.respond(this)
  }
}
