/** One call on the server: the information for its handler, and its response. */
import { AsyncLocalStorage } from 'node:async_hooks'
import {
  decodeHeaders,
  jsonCodec,
  requestBaggagePrefix,
  responseStatus,
  sofaHeader,
  type BoltAnswer,
  type BoltFrame,
  type BoltPeer,
  type FrameEncoder,
  type HeaderKey,
  type HeaderReader,
  type ResponseTemplate,
} from '@settee/bolt'
import {
  isSetteeError,
  messageOf,
  parseSpan,
  receiveIdempotencyKey,
  servedRequest,
  type Clock,
  type RequestContext,
  type SetteeError,
  type Span,
  type Timer,
} from '@settee/kit'
import { traceIdHeader } from '../compat.ts'
import { rpcError } from '../errors.ts'
import {
  responseTemplatesOf,
  errorHeader,
  findCodec,
  xidHeader,
  type ResponseTemplates,
} from '../protocol.ts'
import { RingEntry, type CallRing } from './call-ring.ts'
import type { Failure } from './failure.ts'

/** The second argument of a handler. */
export interface CallInfo {
  /**
   * Aborts when the caller no longer waits: with SETTEE_RPC_CANCELLED if it cancels,
   * SETTEE_RPC_TIMEOUT at the deadline, and SETTEE_RPC_CONNECTION_LOST if it disconnects.
   */
  readonly signal: AbortSignal
  /** `ip:port` of the caller; `127.0.0.1:0` for a call from the same application and process. */
  readonly remoteAddress: string
}

/** The connection on which a call arrived. */
export interface Caller {
  readonly peer: BoltPeer
  /** The calls whose handlers are running. */
  readonly running: CallRing<ServerCall>
  readonly clock: Clock
}

/** The headers that are read from every request. */
export const requestHeaders: readonly HeaderKey[] = [
  sofaHeader.service,
  sofaHeader.targetService,
  sofaHeader.methodName,
  xidHeader,
  sofaHeader.traceContext,
  sofaHeader.olderTraceId,
  sofaHeader.olderSpanId,
  traceIdHeader,
]

/** The length of a message that fits into the smallest allowed frame, in characters. */
const shortMessageLength = 200

/**
 * The context is mutable until the handler receives it, because copying it for each added field
 * would cost as much as the whole call.
 */
type ArrivingContext = { -readonly [Key in keyof RequestContext]: RequestContext[Key] }

export class ServerCall extends RingEntry implements CallInfo, BoltAnswer {
  readonly requestId: number
  readonly context: ArrivingContext
  /** In ms of {@link Clock.monotonic}. */
  arrivalMs = 0
  readonly expectsAnswer: boolean
  /** The size of the request's content. */
  readonly sizeBytes: number
  readonly #caller: Caller
  readonly #templates: ResponseTemplates
  #failureHeader: string | undefined
  #cancellation: AbortController | undefined
  /** Runs a function in the async context in which the handler read its signal. */
  #runInHandlerContext: ReturnType<typeof AsyncLocalStorage.snapshot> | undefined
  #deadline: Timer | undefined
  #hasResponded = false
  /** The reason why the caller no longer waits for the response. */
  #abortReason: SetteeError | undefined
  status: number = responseStatus.SUCCESS
  content: unknown

  constructor(frame: BoltFrame, context: RequestContext, caller: Caller) {
    super()
    this.requestId = frame.requestId
    this.context = context
    this.expectsAnswer = frame.expectsAnswer
    this.sizeBytes = frame.contentEnd - frame.contentStart
    this.#caller = caller
    this.#templates = responseTemplatesOf(frame.dialect, findCodec(frame.codec) ?? jsonCodec)
  }

  get deadlineMs(): number | undefined {
    return this.context.deadlineMs
  }

  get remoteAddress(): string {
    return this.#caller.peer.connection.remoteAddress
  }

  /**
   * The signal is created at first use, because most handlers never read it, and creating it costs
   * as much as the whole call.
   */
  get signal(): AbortSignal {
    if (this.#cancellation !== undefined) return this.#cancellation.signal
    this.#cancellation = new AbortController()
    this.#runInHandlerContext = AsyncLocalStorage.snapshot()
    const reason = this.findReason()
    if (reason !== undefined) this.#cancellation.abort(reason)
    else this.#watchDeadline()
    return this.#cancellation.signal
  }

  /**
   * Returns the reason why the caller has stopped waiting for the response. Returns undefined if
   * the caller is still waiting, or if the response was sent in time.
   */
  findReason(): SetteeError | undefined {
    const { deadlineMs } = this.context
    const isLate = deadlineMs !== undefined && deadlineMs <= this.#caller.clock.monotonic()
    if (isLate && !this.#hasResponded) this.#abortReason ??= deadlineError()
    return this.#abortReason
  }

  /**
   * Registers the call as running, so that it can be cancelled. Called when the handler returns a
   * promise.
   */
  keep(): void {
    // A oneway call has no waiting caller, so it cannot be cancelled.
    if (this.expectsAnswer) this.#caller.running.add(this)
  }

  /** Records that the caller no longer waits, and aborts the handler's signal. */
  abort(reason: SetteeError): void {
    this.#abortReason ??= reason
    this.#deadline?.cancel()
    // The signal's listeners must run in the request's context, whichever context aborts it.
    this.#runInHandlerContext?.(() => this.#cancellation?.abort(this.#abortReason))
  }

  #watchDeadline(): void {
    const { deadlineMs } = this.context
    if (this.#hasResponded || deadlineMs === undefined) return
    const { clock } = this.#caller
    this.#deadline = clock.after(deadlineMs - clock.monotonic(), () => this.abort(deadlineError()))
  }

  get template(): ResponseTemplate {
    const { success, failure, refusal } = this.#templates
    if (this.status !== responseStatus.SUCCESS) return refusal
    return this.#failureHeader === undefined ? success : failure
  }

  writeHeaders(encoder: FrameEncoder): void {
    if (this.#failureHeader !== undefined) encoder.header(errorHeader, this.#failureHeader)
  }

  /** Responds with the result. If this throws, nothing was sent, and `fail` may follow. */
  succeed(result: unknown): void {
    this.content = result
    this.#finish()
  }

  /** Responds with an error of the handler. */
  fail({ message, header, shortHeader }: Failure): void {
    this.content = message
    this.#failureHeader = header
    try {
      this.#finish()
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_BOLT_MESSAGE_TOO_LARGE')) throw error
      // If `maxFrameBytes` is small, send only the code and the beginning of the message.
      this.content = message.slice(0, shortMessageLength)
      this.#failureHeader = shortHeader
      this.#finish()
    }
  }

  /** Responds with an error status of the protocol; the handler did not run. */
  refuse(status: number, message: string): void {
    this.status = status
    this.content = message
    this.#finish()
  }

  /** Closes the connection if a response cannot be sent to the caller. */
  closeConnection(cause: unknown): void {
    const message = `a response could not be sent: ${messageOf(cause)}`
    const reason = rpcError('SETTEE_RPC_CONNECTION_LOST', message, { cause })
    this.#caller.peer.connection.destroy(reason)
  }

  #finish(): void {
    this.#hasResponded = true
    this.#deadline?.cancel()
    const { peer, running } = this.#caller
    running.remove(this)
    if (this.expectsAnswer && peer.connection.isOpen) peer.answer(this)
  }
}

function deadlineError(): SetteeError {
  return rpcError('SETTEE_RPC_TIMEOUT', "the caller's deadline has passed")
}

/** The context in which the caller made the call. Throws SETTEE_BOLT_BAD_HEADER_MAP. */
export function readContext(
  frame: BoltFrame,
  headers: HeaderReader,
  arrivalMs: number,
): RequestContext {
  const xid = headers.text(xidHeader)
  const trace = headers.text(sofaHeader.traceContext)
  const span = trace === undefined ? readOlderSpan(headers) : parseSpan(trace)
  const hasDeadline = frame.expectsAnswer && frame.timeoutMs > 0
  const context: ArrivingContext = hasDeadline
    ? { deadlineMs: arrivalMs + frame.timeoutMs, [servedRequest]: {} }
    : {}
  if (span !== undefined) context.span = span
  if (xid !== undefined) context.xid = xid
  const traceId = headers.text(traceIdHeader)
  if (traceId !== undefined) context.traceId = traceId
  if (!headers.hasPrefixed) return context
  context.baggage = readBaggage(frame)
  return receiveIdempotencyKey(context)
}

/**
 * Reads the trace headers that SOFARPC used before version 5.1. Later versions also send these
 * headers if they do not know the provider's version.
 */
function readOlderSpan(headers: HeaderReader): Span | undefined {
  const traceId = headers.text(sofaHeader.olderTraceId)
  const id = headers.text(sofaHeader.olderSpanId)
  return traceId === undefined ? undefined : parseSpan(`tcid=${traceId}&spid=${id ?? '0'}`)
}

function readBaggage(frame: BoltFrame): Record<string, string> {
  const baggage = Object.create(null) as Record<string, string>
  for (const [name, value] of decodeHeaders(frame)) {
    if (name.startsWith(requestBaggagePrefix)) {
      baggage[name.slice(requestBaggagePrefix.length)] = value
    }
  }
  return baggage
}
