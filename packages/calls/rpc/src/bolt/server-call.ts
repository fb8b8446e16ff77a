/** One call that arrived over Bolt: its context, and its response. */
import {
  createHeaderKey,
  decodeHeaders,
  requestBaggagePrefix,
  responseStatus,
  sofaHeader,
  type BoltAnswer,
  type BoltDialect,
  type BoltFrame,
  type BoltPeer,
  type FrameEncoder,
  type HeaderKey,
  type HeaderReader,
  type ResponseTemplate,
} from '@settee/bolt/internal'
import {
  callerProofHeader,
  forwardedCallerHeader,
  messageOf,
  parseSpan,
  receiveIdempotencyKey,
  servedRequest,
  SetteeError,
  type RequestContext,
  type Span,
} from '@settee/kit/internal'
import { omitCallerHeaders, type Attachments } from '../attachments.ts'
import type { RpcSystem } from '../metrics.ts'
import type { Failure } from '../server/failure.ts'
import {
  joinTransaction,
  reportOf,
  ServerCall,
  type ArrivingContext,
  type CallConnection,
  type Refusal,
} from '../server/server-call.ts'
import {
  errorHeader,
  forwardedHeader,
  proofHeader,
  transactionHeader,
  xidHeader,
} from './protocol.ts'
import type { ResponseFormat } from './response-format.ts'

export interface BoltCaller extends CallConnection {
  readonly peer: BoltPeer
}

/** Seata's filter also accepts this spelling, which the xid has after a hop over HTTP/2. */
const lowerCaseXidHeader = createHeaderKey('tx_xid')
const branchTypeHeader = createHeaderKey('TX_BRANCH_TYPE')
const lowerCaseBranchTypeHeader = createHeaderKey('tx_branch_type')

/** The headers that are read from every request. */
export const requestHeaders: readonly HeaderKey[] = [
  sofaHeader.service,
  sofaHeader.targetService,
  sofaHeader.methodName,
  xidHeader,
  lowerCaseXidHeader,
  branchTypeHeader,
  lowerCaseBranchTypeHeader,
  sofaHeader.traceContext,
  sofaHeader.olderTraceId,
  sofaHeader.olderSpanId,
  proofHeader,
  forwardedHeader,
]

/** The length of a message that fits into the smallest allowed frame, in characters. */
const shortMessageLength = 200

export class BoltServerCall extends ServerCall implements BoltAnswer {
  readonly requestId: number
  status: number = responseStatus.SUCCESS
  content: unknown
  /** Replaced by the format of the method as soon as that is known. */
  format: ResponseFormat
  proof: string | undefined
  forwardedName: string | undefined
  readonly #peer: BoltPeer
  readonly #dialect: BoltDialect
  /** The chunk and the position of the header map, which is decoded only if a handler asks. */
  readonly #bytes: Buffer
  readonly #headerStart: number
  readonly #contentStart: number
  #attachments: Attachments | undefined
  #failureHeader: string | undefined

  constructor(
    frame: BoltFrame,
    context: RequestContext,
    caller: BoltCaller,
    format: ResponseFormat,
  ) {
    super(context, frame.expectsAnswer, frame.contentEnd - frame.contentStart, caller)
    this.requestId = frame.requestId
    this.#peer = caller.peer
    this.format = format
    this.#dialect = frame.dialect
    this.#bytes = frame.bytes
    this.#headerStart = frame.headerStart
    this.#contentStart = frame.contentStart
  }

  get system(): RpcSystem {
    return 'sofarpc'
  }

  get remoteAddress(): string {
    return this.#peer.connection.remoteAddress
  }

  get attachments(): Attachments {
    const map = {
      bytes: this.#bytes,
      headerStart: this.#headerStart,
      contentStart: this.#contentStart,
    }
    return (this.#attachments ??= omitCallerHeaders(decodeHeaders(map)))
  }

  header(name: string): string | undefined {
    if (name === callerProofHeader) return this.proof
    return name === forwardedCallerHeader ? this.forwardedName : undefined
  }

  get template(): ResponseTemplate {
    const { success, failure, refusal } = this.format.templatesFor(this.#dialect)
    if (this.status !== responseStatus.SUCCESS) return refusal
    return this.#failureHeader === undefined ? success : failure
  }

  writeHeaders(encoder: FrameEncoder): void {
    if (this.#failureHeader !== undefined) encoder.header(errorHeader, this.#failureHeader)
    const report = reportOf(this)
    if (report !== undefined) encoder.header(transactionHeader, report)
  }

  closeConnection(reason: SetteeError): void {
    this.#peer.connection.destroy(reason)
  }

  protected sendResult(result: unknown): void {
    this.#send(result)
  }

  protected sendFailure(failure: Failure): void {
    this.#failureHeader = failure.header
    try {
      this.#send(failure)
    } catch (cause) {
      // If `maxFrameBytes` is small, or the fields of a JavaException cannot be encoded, send only
      // the code and the beginning of the message.
      let message = failure.message.slice(0, shortMessageLength)
      if (failure.error.code === 'SETTEE_JAVA_EXCEPTION') {
        message += ` (the exception could not be sent: ${messageOf(cause).slice(0, shortMessageLength)})`
      }
      const error = new SetteeError(failure.error.code, false, message)
      this.#failureHeader = failure.shortHeader
      this.#send({ ...failure, error, message })
    }
  }

  protected sendRefusal(refusal: Refusal, message: string): void {
    this.status =
      refusal === 'busy'
        ? responseStatus.SERVER_THREADPOOL_BUSY
        : responseStatus.SERVER_DESERIAL_EXCEPTION
    this.#send(message)
  }

  #send(content: unknown): void {
    this.content = content
    if (this.#peer.connection.isOpen) this.#peer.answer(this)
  }
}

/** The context in which the caller made the call. Throws SETTEE_BOLT_BAD_HEADER_MAP. */
export function readContext(
  frame: BoltFrame,
  headers: HeaderReader,
  arrivalMs: number,
): RequestContext {
  const xid = headers.text(xidHeader) ?? headers.text(lowerCaseXidHeader)
  const trace = headers.text(sofaHeader.traceContext)
  const span = trace === undefined ? readOlderSpan(headers) : parseSpan(trace)
  const hasDeadline = frame.expectsAnswer && frame.timeoutMs > 0
  const context: ArrivingContext = hasDeadline
    ? { deadlineMs: arrivalMs + frame.timeoutMs, [servedRequest]: {} }
    : {}
  if (span !== undefined) context.span = span
  if (xid !== undefined) {
    const branchType = headers.name(branchTypeHeader) ?? headers.name(lowerCaseBranchTypeHeader)
    joinTransaction(context, xid, branchType)
  }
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
