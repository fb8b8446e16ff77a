/** One gRPC call on the server: its response, and the items of its streams. */
import { grpcError, statusOf, type GrpcStream } from '@settee/grpc/internal'
import type { GrpcCall } from '@settee/grpc/internal/server'
import {
  causesOf,
  hasResponseStream,
  headerText,
  messageOf,
  reportHeader,
  type SetteeError,
} from '@settee/kit/internal'
import { callersOfSocket, formatAddress } from '@settee/wire/internal'
import type { Attachments } from '../attachments.ts'
import { checkShape } from '../check-shape.ts'
import { describeUnsendable, rpcError } from '../errors.ts'
import { CallRing } from '../server/call-ring.ts'
import { encodeFailure, encodeRefusal, type Failure } from '../server/failure.ts'
import type { ServedMethod } from '../server/served-methods.ts'
import { reportOf, ServerCall, type Refusal } from '../server/server-call.ts'
import type { ProtocolOptions } from '../server/server-protocol.ts'
import { ItemSender } from './item-sender.ts'
import type { MessageFormat } from './message-codec.ts'
import { encodeWithin } from './message-format.ts'
import { isFromSofaRpc, readAttachments, readContext, setteeUserAgent } from './metadata.ts'
import { chooseStatus, writeTrailers } from './status.ts'

/** A call whose headers have arrived. */
export interface ArrivedCall {
  readonly grpcCall: GrpcCall
  readonly served: ServedMethod
  readonly format: MessageFormat
  /** In monotonic ms; Infinity if the caller has set none. */
  readonly deadlineMs: number
}

export class GrpcServerCall extends ServerCall {
  readonly #arrived: ArrivedCall
  readonly #options: ProtocolOptions
  readonly #stream: GrpcStream | undefined
  readonly #outcome = Promise.withResolvers<Uint8Array>()
  #attachments: Attachments | undefined
  /** Why the stream of requests has failed. It fails the call even if the handler catches it. */
  #requestFailure: unknown

  /** @param stream undefined for a unary call. */
  constructor(
    arrived: ArrivedCall,
    sizeBytes: number,
    stream: GrpcStream | undefined,
    options: ProtocolOptions,
  ) {
    const { isOneway } = arrived.served.method
    const context = readContext(arrived.grpcCall.metadata, isOneway ? Infinity : arrived.deadlineMs)
    const callers = callersOfSocket(options.access, arrived.grpcCall.connection.socket!)
    // HTTP/2 reports the end of each stream, so the connection needs no list of its calls.
    super(context, !isOneway, sizeBytes, { running: new CallRing(), clock: options.clock, callers })
    this.#arrived = arrived
    this.#options = options
    this.#stream = stream
    if (isOneway) this.sendResult(undefined)
    else arrived.grpcCall.onAbort = (status) => this.abort(explainAbort(status))
  }

  /** Resolves with the response message, which is empty after a stream of responses. */
  get outcome(): Promise<Uint8Array> {
    return this.#outcome.promise
  }

  get system(): 'grpc' {
    return 'grpc'
  }

  get remoteAddress(): string {
    const { ip, port = 0 } = this.#arrived.grpcCall.connection
    return formatAddress(ip, port)
  }

  get attachments(): Attachments {
    return (this.#attachments ??= readAttachments(this.#arrived.grpcCall.metadata))
  }

  header(name: string): string | undefined {
    return headerText(this.#arrived.grpcCall.metadata, name) || undefined
  }

  /** The status is sent at once, because the handler may be waiting for something else. */
  override withdraw(refusal: SetteeError): void {
    this.abort(refusal)
    this.#outcome.reject(prepareFailure(encodeFailure(refusal, ignore), this.#arrived.grpcCall))
  }

  closeConnection(reason: SetteeError): void {
    this.#outcome.reject(grpcError('INTERNAL', reason.message))
  }

  protected sendResult(result: unknown): void {
    const { served, format } = this.#arrived
    if (this.expectsAnswer) this.#addReport()
    if (!hasResponseStream(served.method))
      return this.#outcome.resolve(
        encodeWithin(format.response, result, this.#options.maxFrameBytes),
      )
    // The handler's items have been sent, so this result would be lost.
    if (result !== undefined) throw new TypeError('a filter cannot replace a stream of responses')
    this.#outcome.resolve(Buffer.alloc(0))
  }

  protected sendFailure(failure: Failure): void {
    const { format, grpcCall } = this.#arrived
    if (!failure.hasRun || format.wrapFailure === undefined) {
      this.#outcome.reject(prepareFailure(failure, grpcCall))
      return this.#addReport()
    }
    this.#addReport()
    const { headers, message } = format.wrapFailure(failure, this.#options.maxFrameBytes)
    grpcCall.responseHeaders = { ...grpcCall.responseHeaders, ...headers }
    this.#outcome.resolve(message)
  }

  #addReport(): void {
    const report = reportOf(this)
    const { grpcCall } = this.#arrived
    if (report !== undefined) grpcCall.trailers = { ...grpcCall.trailers, [reportHeader]: report }
  }

  protected sendRefusal(refusal: Refusal, message: string): void {
    const code = refusal === 'busy' ? 'SETTEE_RPC_OVERLOADED' : 'SETTEE_RPC_BAD_ARGUMENT'
    this.#outcome.reject(prepareRefusal(rpcError(code, message), this.#arrived.grpcCall))
  }

  /** Returns the stream of requests for the handler. It ends normally only if the caller ends it. */
  async *readRequests(): AsyncGenerator {
    const { served, format } = this.#arrived
    const { where: qualifiedName, method, metrics } = served
    const messages = this.#stream![Symbol.asyncIterator]()
    try {
      for (;;) {
        const next = await this.#untilAborted(messages.next())
        if (next.done === true) return
        metrics.receivedBytes.record(next.value.length)
        const item = format.request.decode(next.value)
        yield method.requestSchema === undefined
          ? item
          : await checkShape(method.requestSchema, item, 'SETTEE_RPC_BAD_ARGUMENT', qualifiedName)
      }
    } catch (error) {
      this.#requestFailure = await this.#explainRequestFailure(error)
      throw this.#requestFailure
    } finally {
      messages.return?.().catch(ignore)
    }
  }

  async #explainRequestFailure(error: unknown): Promise<unknown> {
    const status = statusOf(error)
    // The stream was reset. Its `close` event tells whether the connection is lost too.
    if (status === 'UNAVAILABLE' || status === 'CANCELLED') await this.#arrived.grpcCall.ended
    const reason = this.findReason()
    if (reason !== undefined) return reason
    if ((error as SetteeError).code === 'SETTEE_RPC_BAD_ARGUMENT') return error
    const message = `${this.#arrived.served.where}: an item of the request cannot be read: ${messageOf(error)}`
    return rpcError('SETTEE_RPC_BAD_ARGUMENT', message, { cause: error })
  }

  override async runStream(runHandler: () => unknown): Promise<unknown> {
    const sendsItems = hasResponseStream(this.#arrived.served.method)
    // The signal's listeners run in the context of its first use, which must be the handler's.
    const { signal } = this
    try {
      const result = await runHandler()
      if (sendsItems) await this.#sendResponses(result)
      if (this.#requestFailure !== undefined) throw this.#requestFailure
      return sendsItems ? undefined : result
    } catch (error) {
      if (!signal.aborted || !causesOf(error).includes(signal.reason)) throw error
      // A caller that leaves its loop cancels the call, which is how most response streams end.
      const { code } = signal.reason as SetteeError
      if (sendsItems && code === 'SETTEE_RPC_CANCELLED') return undefined
      throw signal.reason
    }
  }

  async #sendResponses(items: unknown): Promise<void> {
    const iterator = (items as Partial<AsyncIterable<unknown>> | undefined)?.[
      Symbol.asyncIterator
    ]?.()
    if (iterator === undefined)
      throw this.#badResult('the handler must return an AsyncIterable; declare it with `async *`')
    const { signal } = this
    const sender = new ItemSender(this.#stream!)
    let closing: Promise<unknown> | undefined
    // An iterator such as that of `events.on` ends at once. A generator ends at its next `yield`.
    const close = (): Promise<unknown> => (closing ??= Promise.try(() => iterator.return?.()))
    signal.addEventListener('abort', () => void close().catch(ignore))
    try {
      for (signal.throwIfAborted(); ;) {
        const next = await iterator.next()
        signal.throwIfAborted()
        if (next.done === true) break
        if (!sender.send(this.#encodeItem(next.value))) continue
        if (!(await this.#untilAborted(sender.flush()))) await this.#arrived.grpcCall.ended
        signal.throwIfAborted()
      }
    } finally {
      await close()
      // The call counts as running until its items are written, so that a shutdown waits for them.
      await this.#untilAborted(sender.flush()).catch(ignore)
    }
  }

  #encodeItem(item: unknown): Uint8Array {
    try {
      return encodeWithin(this.#arrived.format.response, item, this.#options.maxFrameBytes)
    } catch (cause) {
      throw this.#badResult(describeUnsendable(cause, 'result'), cause)
    }
  }

  /** Also reports the error, because it is a defect of this process. */
  #badResult(problem: string, cause?: unknown): SetteeError {
    const message = `${this.#arrived.served.where}: ${problem}`
    const error = rpcError('SETTEE_RPC_BAD_RESULT', message, { cause })
    this.#options.runner.report(error)
    return error
  }

  #untilAborted<Value>(promise: Promise<Value>): Promise<Value> {
    const { signal } = this
    return new Promise((resolve, reject) => {
      const onAbort = (): void => reject(signal.reason)
      if (signal.aborted) onAbort()
      else signal.addEventListener('abort', onAbort)
      promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
    })
  }
}

/** Sets the trailers of a failed call, and returns the error that ends it with the right status. */
function prepareFailure(failure: Failure, grpcCall: GrpcCall): SetteeError {
  grpcCall.trailers = writeTrailers(failure, grpcCall.metadata['user-agent'] === setteeUserAgent)
  // SOFARPC takes only UNKNOWN for a business exception, and repeats a call after other statuses.
  const isBusinessFailure = failure.hasRun && isFromSofaRpc(grpcCall.metadata)
  return grpcError(isBusinessFailure ? 'UNKNOWN' : chooseStatus(failure), failure.message)
}

/** Like {@link prepareFailure}, for an error without details that is raised before a handler runs. */
export function prepareRefusal(error: SetteeError, grpcCall: GrpcCall): SetteeError {
  return prepareFailure(encodeRefusal(error, ignore), grpcCall)
}

function explainAbort(status: string): SetteeError {
  if (status === 'CANCELLED')
    return rpcError('SETTEE_RPC_CANCELLED', 'the caller has cancelled the call')
  return status === 'DEADLINE_EXCEEDED'
    ? rpcError('SETTEE_RPC_TIMEOUT', "the caller's deadline has passed")
    : rpcError('SETTEE_RPC_CONNECTION_LOST', 'the caller has disconnected')
}

function ignore(): void {}
