/**
 * One call in flight: the request, the headers of its context, and its promise. The object is also
 * its own entry in the pending ring and in the timer wheel, so a call allocates only this object
 * and its promise.
 */
import {
  BoltCall,
  createHeaderKey,
  HeaderReader,
  holdContent,
  jsonCodec,
  readValue,
  requestBaggagePrefix,
  responseStatus,
  responseStatusName,
  sofaHeader,
  type BoltFrame,
  type FrameEncoder,
  type HeaderKey,
  type RequestTemplate,
} from '@settee/bolt'
import {
  formatSpan,
  isSetteeError,
  messageOf,
  outgoingBaggage,
  SetteeError,
  type RequestContext,
} from '@settee/kit'
import { writeTraceId } from '../compat.ts'
import { describeUnsendable, markFailureOfCall, messageRange, rpcError } from '../errors.ts'
import type { MethodMetrics } from '../metrics.ts'
import { cancelTemplate, errorHeader, xidHeader, type MethodTemplates } from '../protocol.ts'
import type { ProviderHealth } from './provider-health.ts'
import { rpcCatalog } from '../message-catalog.ts'

export interface CalledMethod {
  /** The qualified method name (`SERVICE.METHOD`), for messages. */
  readonly where: string
  readonly metrics?: MethodMetrics
}

export class ClientCall extends BoltCall {
  readonly template: RequestTemplate
  readonly timeoutMs: number
  content: unknown
  readonly #context: RequestContext
  readonly #method: CalledMethod
  /** Resolves the promise that waits for the response. */
  resolve: (value: unknown) => void = ignore
  #reject: (error: SetteeError) => void = ignore
  #health: ProviderHealth | undefined
  #responseCountAtSend = 0

  constructor(
    template: RequestTemplate,
    content: unknown,
    timeoutMs: number,
    context: RequestContext,
    method: CalledMethod,
  ) {
    super()
    this.template = template
    this.content = content
    this.timeoutMs = timeoutMs
    this.#context = context
    this.#method = method
  }

  /** Returns the promise of the response. Call it once, before the call is sent. */
  answer(): Promise<unknown> {
    return new Promise((resolve, reject) => {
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

  reject(error: SetteeError, isPassedOn = false): void {
    this.#reject(markFailureOfCall(error, isPassedOn))
  }

  override writeHeaders(encoder: FrameEncoder): void {
    const { xid, span, baggage, deadlineMs, traceId } = this.#context
    if (xid !== undefined) encoder.header(xidHeader, xid)
    if (span !== undefined) encoder.header(sofaHeader.traceContext, formatSpan(span))
    if (traceId !== undefined) writeTraceId(encoder, traceId)
    // The frame's own timeout field already carries the deadline, but Java peers propagate the
    // deadline to their own calls only if this header is set.
    if (deadlineMs !== undefined) {
      encoder.header(sofaHeader.deadlineRemainTime, String(this.sentTimeoutMs))
    }
    if (baggage === undefined) return
    for (const [name, value] of Object.entries(outgoingBaggage(this.#context)!)) {
      encoder.header(baggageKey(name), value)
    }
  }

  onAnswer(frame: BoltFrame): void {
    this.#health?.onAnswer()
    if (frame.status !== responseStatus.SUCCESS) {
      this.reject(toRefusalError(frame))
    } else if (frame.headerStart !== frame.contentStart && isFailure(frame)) {
      this.#fail(frame)
    } else {
      const sizeBytes = frame.contentEnd - frame.contentStart
      this.#context.span?.set('rpc.response.size', sizeBytes)
      this.#method.metrics?.receivedBytes.record(sizeBytes)
      this.resolve(this.template.codec.decode(frame.bytes, frame.contentStart, frame.contentEnd))
    }
  }

  onFailure(error: SetteeError): void {
    const { where: qualifiedName } = this.#method
    if (error.code === 'SETTEE_WIRE_TIMEOUT') {
      this.#health?.onTimeout(this.timeoutMs, this.#responseCountAtSend)
    }
    this.reject(
      this.wasSent ? toTransportError(error, qualifiedName) : toUnsentError(error, qualifiedName),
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
  #fail(frame: BoltFrame): void {
    const message = readMessageText(frame)
    const errorJson = responseHeaders.text(errorHeader)
    if (errorJson === undefined) return this.reject(rpcError('SETTEE_RPC_HANDLER_FAILED', message))
    const fields = readValue(errorJson) as Record<string, unknown>
    const { code, retryable, details, status, isPassedOn } = fields
    const error = new SetteeError(String(code), retryable === true, message, {
      details: (details ?? {}) as Record<string, unknown>,
      status: status as number | undefined,
    })
    this.reject(error, isPassedOn === true)
  }
}

/** Notifies the provider that the caller has cancelled a call. */
export class CancelCall extends ClientCall {
  constructor(requestId: number, timeoutMs: number) {
    super(cancelTemplate, requestId, timeoutMs, {}, { where: 'the cancellation' })
  }
}

/** A snapshot of a request, encoded for both Settee providers and SOFARPC providers. */
export class HeldRequest {
  readonly #contents = new Map<RequestTemplate, unknown>()

  constructor(request: unknown, { settee, sofa }: MethodTemplates) {
    for (const template of [settee, sofa]) {
      try {
        this.#contents.set(template, holdContent(template.codec, request, messageRange.max))
      } catch {
        // Ignore the error here. If the call needs this codec, the encoding fails again when the
        // call is sent.
        this.#contents.set(template, request)
      }
    }
  }

  contentFor(template: RequestTemplate): unknown {
    return this.#contents.get(template)
  }
}

function ignore(): void {}

/** Converts the reason why a call could not be sent into an rpc error. */
function toUnsentError(error: unknown, qualifiedName: string): SetteeError {
  const message = `${qualifiedName} was not called: ${describeUnsendable(error, 'request')}`
  if (isSetteeError(error, 'SETTEE_WIRE_CLOSED')) {
    return rpcError('SETTEE_RPC_UNREACHABLE', message, { cause: error })
  }
  if (isSetteeError(error, 'SETTEE_WIRE_TIMEOUT')) {
    return rpcError('SETTEE_RPC_TIMEOUT', message, { cause: error })
  }
  if (isSetteeError(error, 'SETTEE_WIRE_OVERLOADED')) {
    return rpcError('SETTEE_RPC_OVERLOADED', message, { cause: error })
  }
  return rpcError('SETTEE_RPC_BAD_ARGUMENT', message, { cause: error })
}

/** Converts a transport error of a call that was sent into an rpc error. */
function toTransportError(error: SetteeError, qualifiedName: string): SetteeError {
  switch (error.code) {
    case 'SETTEE_WIRE_TIMEOUT':
      return rpcError('SETTEE_RPC_TIMEOUT', `${qualifiedName}: ${error.message}`, { cause: error })
    case 'SETTEE_WIRE_CLOSED':
      return rpcError(
        'SETTEE_RPC_CONNECTION_LOST',
        rpcCatalog.format('rpc.responseLost', { method: qualifiedName, error: error.message }),
        { cause: error },
      )
    default:
      return rpcError(
        'SETTEE_RPC_BAD_RESULT',
        `the response of ${qualifiedName} cannot be decoded: ${error.message}`,
        { cause: error },
      )
  }
}

/** A status other than success comes from the provider's framework, not from its handler. */
function toRefusalError(frame: BoltFrame): SetteeError {
  const name = responseStatusName(frame.status)
  if (frame.status === responseStatus.SERVER_THREADPOOL_BUSY) {
    return rpcError('SETTEE_RPC_OVERLOADED', `the provider is busy (${name}); try again later`)
  }
  return rpcError('SETTEE_RPC_REFUSED', `the provider answered ${name}: ${readMessageText(frame)}`)
}

/** Successful responses from Settee providers have no headers, so this reader is rarely used. */
const responseHeaders = new HeaderReader([sofaHeader.responseError, errorHeader])

function isFailure(frame: BoltFrame): boolean {
  responseHeaders.load(frame)
  return responseHeaders.text(sofaHeader.responseError) === 'true'
}

function readMessageText(frame: BoltFrame): string {
  try {
    return String(jsonCodec.decode(frame.bytes, frame.contentStart, frame.contentEnd))
  } catch (error) {
    return isSetteeError(error) ? 'no readable message' : messageOf(error)
  }
}

const baggageKeys = new Map<string, HeaderKey>()
const maxBaggageKeys = 1000

function baggageKey(name: string): HeaderKey {
  const cachedKey = baggageKeys.get(name)
  if (cachedKey !== undefined) return cachedKey
  const key = createHeaderKey(requestBaggagePrefix + name)
  // There are normally few baggage names. The limit bounds the cache if a program generates names
  // dynamically.
  if (baggageKeys.size < maxBaggageKeys) baggageKeys.set(name, key)
  return key
}
