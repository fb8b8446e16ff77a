/**
 * One call in flight: the request, the headers of its context, and its promise. The object is also
 * its own entry in the pending ring and in the timer wheel, so a call allocates only this object
 * and its promise.
 */
import {
  BoltCall,
  codecId,
  createHeaderKey,
  HeaderReader,
  holdContent,
  jsonCodec,
  requestBaggagePrefix,
  responseStatus,
  responseStatusName,
  sofaHeader,
  type BoltFrame,
  type FrameEncoder,
  type HeaderKey,
  type RequestTemplate,
} from '@settee/bolt/internal'
import {
  formatSpan,
  isSetteeError,
  messageOf,
  outgoingBaggage,
  type SetteeError,
} from '@settee/kit/internal'
import {
  adviseOnScheme,
  decodeFailure,
  toTransportError,
  toUnsentError,
} from '../client/call-errors.ts'
import type { ProviderHealth } from '../client/provider-health.ts'
import type { CallContext, CalledMethod, OutgoingCall } from '../client/transport.ts'
import {
  isPassedOn,
  markFailureOfCall,
  markNotExecuted,
  messageRange,
  rpcError,
} from '../errors.ts'
import {
  cancelTemplate,
  errorHeader,
  proofHeader,
  RemoteFailure,
  transactionHeader,
  xidHeader,
} from './protocol.ts'

/** What a call needs to know of its method. */
type MeasuredMethod = Pick<CalledMethod, 'where'> & Partial<Pick<CalledMethod, 'metrics'>>

export class ClientCall extends BoltCall implements OutgoingCall {
  readonly response: Promise<unknown>
  readonly template: RequestTemplate
  readonly timeoutMs: number
  content: unknown
  proof: string | undefined
  report: string | undefined
  readonly #context: CallContext
  readonly #method: MeasuredMethod
  /** Resolves the promise that waits for the response. */
  resolve: (value: unknown) => void = ignore
  #reject: (error: SetteeError) => void = ignore
  #health: ProviderHealth | undefined
  #responseCountAtSend = 0

  constructor(
    template: RequestTemplate,
    content: unknown,
    timeoutMs: number,
    context: CallContext,
    method: MeasuredMethod,
  ) {
    super()
    this.template = template
    this.content = content
    this.timeoutMs = timeoutMs
    this.#context = context
    this.#method = method
    this.response = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.#reject = reject
    })
  }

  /**
   * Reports this call's response or timeout to the provider's health tracker. Call it before the
   * call is sent.
   */
  reportTo(health: ProviderHealth): void {
    this.#health = health
    this.#responseCountAtSend = health.answerCount
    health.onSend(true)
  }

  reject(error: SetteeError): void {
    this.#reject(markFailureOfCall(error, isPassedOn(error)))
  }

  override writeHeaders(encoder: FrameEncoder): void {
    const { xid, span, baggage, deadlineMs, attachments } = this.#context
    if (attachments !== undefined) {
      for (const [name, value] of Object.entries(attachments)) encoder.header(keyOf(name), value)
    }
    const { proof } = this
    if (proof !== undefined) encoder.header(proofHeader, proof)
    if (xid !== undefined) encoder.header(xidHeader, xid)
    if (span !== undefined) encoder.header(sofaHeader.traceContext, formatSpan(span))
    // The frame's own timeout field already carries the deadline, but Java peers propagate the
    // deadline to their own calls only if this header is set.
    if (deadlineMs !== undefined) {
      encoder.header(sofaHeader.deadlineRemainTime, String(this.sentTimeoutMs))
    }
    if (baggage === undefined) return
    for (const [name, value] of Object.entries(outgoingBaggage(this.#context)!)) {
      encoder.header(keyOf(requestBaggagePrefix + name), value)
    }
  }

  onAnswer(frame: BoltFrame): void {
    this.#health?.onAnswer()
    if (frame.status !== responseStatus.SUCCESS) return this.#refuse(frame)
    const hasHeaders = frame.headerStart !== frame.contentStart
    const hasFailed = hasHeaders && isFailure(frame)
    if (hasHeaders) this.report = responseHeaders.name(transactionHeader)
    const errorJson = hasFailed ? responseHeaders.text(errorHeader) : undefined
    if (hasFailed && frame.codec !== codecId.hessian2) {
      const message = readMessageText(frame)
      const error = rpcError('SETTEE_RPC_HANDLER_FAILED', message)
      return this.#fail(new RemoteFailure(error, message), errorJson)
    }
    const result = this.template.codec.decode(frame.bytes, frame.contentStart, frame.contentEnd)
    if (result instanceof RemoteFailure) return this.#fail(result, errorJson)
    const sizeBytes = frame.contentEnd - frame.contentStart
    this.#context.span?.set('rpc.response.size', sizeBytes)
    this.#method.metrics?.receivedBytes.record(sizeBytes)
    this.resolve(result)
  }

  onFailure(error: SetteeError): void {
    const { where: qualifiedName } = this.#method
    if (error.code === 'SETTEE_WIRE_TIMEOUT') {
      this.#health?.onTimeout(this.timeoutMs, this.#responseCountAtSend)
    }
    // Only Java and proto methods have providers of several protocols.
    const { id } = this.template.codec
    const isTyped = id === codecId.hessian2 || id === codecId.protobuf
    const advice = isTyped && this.#health?.hasSpoken === false ? adviseOnScheme('bolt') : ''
    this.reject(
      this.wasSent
        ? toTransportError(error, qualifiedName, advice)
        : toUnsentError(error, qualifiedName),
    )
  }

  /** Copies the request, so that later changes by the caller do not affect the queued call. */
  override onWait(): void {
    this.content = holdContent(this.template.codec, this.content, messageRange.max)
  }

  override onSent(): void {
    this.resolve(undefined)
  }

  /**
   * Rejects with the handler's error. A Settee provider sends the error's code and details; other
   * providers send only its message.
   */
  #fail({ error, message }: RemoteFailure, errorJson: string | undefined): void {
    if (errorJson === undefined) return this.reject(error)
    const typedError = decodeFailure(message, errorJson)
    // The content describes a handler's JavaException better than the header does.
    if (typedError.code === 'SETTEE_JAVA_EXCEPTION' && error.code === typedError.code) {
      return this.reject(markFailureOfCall(findThrown(error, typedError), isPassedOn(typedError)))
    }
    // For Java callers, the message of an exception begins with the code.
    const label = `${typedError.code}: `
    const isLabelled = error.code === 'SETTEE_JAVA_EXCEPTION' && message.startsWith(label)
    this.reject(isLabelled ? decodeFailure(message.slice(label.length), errorJson) : typedError)
  }

  /** SOFABolt explains an error status in Hessian, whatever the codec of the request is. */
  #refuse(frame: BoltFrame): void {
    const { status, codec, bytes, contentStart, contentEnd } = frame
    if (codec !== codecId.hessian2 || status === responseStatus.SERVER_THREADPOOL_BUSY) {
      return this.reject(toRefusalError(status, readMessageText(frame)))
    }
    const content = Buffer.from(bytes.subarray(contentStart, contentEnd))
    void import('./hessian-client.ts')
      .then(({ readStatusText }) => readStatusText(content))
      .catch(() => 'no readable message')
      .then((text) => this.reject(toRefusalError(status, text)))
  }
}

/** Notifies the provider that the caller has cancelled a call. */
export class CancelCall extends ClientCall {
  constructor(requestId: number, timeoutMs: number) {
    super(cancelTemplate, requestId, timeoutMs, {}, { where: 'the cancellation' })
    this.response.catch(ignore)
  }
}

function ignore(): void {}

/** A provider sends an undeclared exception as the cause of another. The header has its class. */
function findThrown(exception: SetteeError, { details: { className } }: SetteeError): SetteeError {
  const { cause, details } = exception
  const isWrapper = className !== undefined && className !== details['className']
  return isWrapper && isSetteeError(cause) ? cause : exception
}

/** A status other than success comes from the provider's framework, not from its handler. */
function toRefusalError(status: number, text: string): SetteeError {
  const name = responseStatusName(status)
  if (status === responseStatus.SERVER_THREADPOOL_BUSY) {
    const message = `the provider is busy (${name}); try again later`
    return markNotExecuted(rpcError('SETTEE_RPC_OVERLOADED', message))
  }
  // With this status the method has run, and only its result could not be encoded.
  const hasRun = status === responseStatus.SERVER_SERIAL_EXCEPTION
  const code = hasRun ? 'SETTEE_RPC_BAD_RESULT' : 'SETTEE_RPC_REFUSED'
  return rpcError(code, `the provider answered ${name}: ${text}`)
}

/** Most successful responses have no headers, so this reader is rarely used. */
const responseHeaders = new HeaderReader([sofaHeader.responseError, errorHeader, transactionHeader])

function isFailure(frame: BoltFrame): boolean {
  responseHeaders.load(frame)
  return responseHeaders.text(sofaHeader.responseError) === 'true'
}

function readMessageText(frame: BoltFrame): string {
  if (frame.codec === codecId.protobuf) {
    return frame.bytes.toString('utf8', frame.contentStart, frame.contentEnd)
  }
  try {
    return String(jsonCodec.decode(frame.bytes, frame.contentStart, frame.contentEnd))
  } catch (error) {
    return isSetteeError(error) ? 'no readable message' : messageOf(error)
  }
}

const cachedKeys = new Map<string, HeaderKey>()
const maxCachedKeys = 1000

function keyOf(name: string): HeaderKey {
  const cachedKey = cachedKeys.get(name)
  if (cachedKey !== undefined) return cachedKey
  const key = createHeaderKey(name)
  // There are normally few names. The limit bounds the cache if a program generates names
  // dynamically.
  if (cachedKeys.size < maxCachedKeys) cachedKeys.set(name, key)
  return key
}
