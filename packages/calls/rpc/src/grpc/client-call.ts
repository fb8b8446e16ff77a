/** One attempt of a gRPC call on the client, of any of the four kinds. */
import type { OutgoingHttpHeaders } from 'node:http2'
import { statusOf, type GrpcClientStream } from '@settee/grpc/internal'
import {
  hasResponseStream,
  headerText,
  isSetteeError,
  messageOf,
  reportHeader,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import { wireError } from '@settee/wire/internal'
import { checkShape } from '../check-shape.ts'
import { toTransportError, toUnsentError } from '../client/call-errors.ts'
import type { CallContext, CalledMethod, OutgoingCall } from '../client/transport.ts'
import { describeUnsendable, isFailureOfCall, markFailureOfCall, rpcError } from '../errors.ts'
import type { Connector, Http2Connection } from './connector.ts'
import { ItemSender } from './item-sender.ts'
import type { MessageFormat } from './message-codec.ts'
import { encodeWithin } from './message-format.ts'
import type { RequestItems } from './request-items.ts'
import { explainStatus } from './status.ts'

/** What a call sends. */
export interface CallPlan {
  readonly called: CalledMethod
  readonly context: CallContext
  readonly format: MessageFormat
  readonly path: string
  /** Returns the metadata, with the time that remains now. */
  readonly createMetadata: () => OutgoingHttpHeaders
  readonly request: Uint8Array | RequestItems
  readonly maxFrameBytes: number
}

/** The transport's view of its calls. */
export interface CallObserver {
  /** Called with the size of a request when it is queued, and with the negative when it is written. */
  onQueued(sizeBytes: number): void
  /** Called when a response, an item or a status has arrived. */
  onAnswer(): void
  onEnd(call: GrpcClientCall): void
}

export class GrpcClientCall implements OutgoingCall {
  wasSent = false
  timer: Timer | undefined
  readonly #plan: CallPlan
  readonly #observer: CallObserver
  readonly #outcome = Promise.withResolvers<unknown>()
  #stream: GrpcClientStream | undefined
  #hasEnded = false

  constructor(plan: CallPlan, observer: CallObserver) {
    this.#plan = plan
    this.#observer = observer
  }

  get where(): string {
    return this.#plan.called.where
  }

  get report(): string | undefined {
    return (this.#stream && headerText(this.#stream.metadata, reportHeader)) || undefined
  }

  get response(): Promise<unknown> {
    return this.#outcome.promise
  }

  /**
   * Sends the call. If the provider declines it unprocessed, it is sent once more on a new
   * connection, because proxies also send GOAWAY just to replace an old connection.
   */
  async start(connector: Connector, isRepeated = false): Promise<void> {
    const { request, called, context } = this.#plan
    let stream: GrpcClientStream
    try {
      const connection = connector.current ?? (await connector.connect())
      if (this.#hasEnded) return
      stream = this.#open(connection)
    } catch (error) {
      return this.#failUnsent(messageOf(error))
    }
    const onFailure = (error: unknown): void => {
      if (this.#hasEnded) return
      if (!stream.wasRefused) return this.fail(this.#explain(error, stream))
      this.wasSent = false
      this.#stream = undefined
      const mayRepeat = !isRepeated && (request instanceof Uint8Array || request.isComplete)
      if (mayRepeat) void this.start(connector, true)
      else this.#failUnsent(`the provider has declined it: ${messageOf(error)}`)
    }
    if (hasResponseStream(called.method))
      context.stream!.onResponses(this.#readItems(stream, onFailure))
    else
      stream
        .readOne()
        .then((bytes) => this.#succeed(this.#decode(bytes)))
        .catch(onFailure)
    if (request instanceof Uint8Array) this.#sendOne(stream, request)
    else await this.#sendItems(stream, request)
  }

  fail(error: SetteeError): void {
    if (this.#end()) this.#outcome.reject(isFailureOfCall(error) ? error : markFailureOfCall(error))
  }

  #open({ client, scheme }: Http2Connection): GrpcClientStream {
    const { path, createMetadata } = this.#plan
    this.#stream = client.stream(path, { ...createMetadata(), ':scheme': scheme })
    this.wasSent = true
    return this.#stream
  }

  #sendOne(stream: GrpcClientStream, bytes: Uint8Array): void {
    this.#observer.onQueued(bytes.length)
    void stream.send(bytes).then(() => this.#observer.onQueued(-bytes.length))
    stream.end()
  }

  async #sendItems(stream: GrpcClientStream, items: RequestItems): Promise<void> {
    const { called, context, format, maxFrameBytes } = this.#plan
    const sender = new ItemSender(stream)
    const isCurrent = (): boolean => this.#stream === stream && !this.#hasEnded
    const encode = (item: unknown): Uint8Array => {
      try {
        return encodeWithin(format.request, item, maxFrameBytes)
      } catch (cause) {
        const message = `${called.where} was cancelled, because an item cannot be sent: ${describeUnsendable(cause, 'request')}`
        throw rpcError('SETTEE_RPC_BAD_ARGUMENT', message, { cause })
      }
    }
    try {
      for await (const bytes of items.read(format.request, encode, isCurrent)) {
        if (sender.send(bytes) && !(await sender.flush())) return
      }
      if (isCurrent()) stream.end()
    } catch (error) {
      if (!isCurrent()) return
      context.stream!.requestFailure = { error }
      const message = `${called.where} was cancelled, because its stream of requests has failed`
      this.fail(rpcError('SETTEE_RPC_CANCELLED', message, { cause: error }))
    }
  }

  /** Never throws; a failure rejects {@link response}. */
  async *#readItems(stream: GrpcClientStream, onFailure: (error: unknown) => void): AsyncGenerator {
    const { called, request } = this.#plan
    const { responseSchema } = called.method
    try {
      for await (const bytes of stream) {
        if (!(request instanceof Uint8Array)) request.forget()
        let item = this.#decode(bytes)
        if (responseSchema !== undefined)
          item = await checkShape(responseSchema, item, 'SETTEE_RPC_BAD_RESULT', called.where)
        if (this.#hasEnded) return
        yield item
      }
    } catch (error) {
      onFailure(error)
    } finally {
      // This also runs when the caller leaves its loop, which is no failure.
      if (this.#stream === stream) this.#succeed(undefined)
    }
  }

  #decode(bytes: Buffer): unknown {
    const { called, context, format } = this.#plan
    this.#observer.onAnswer()
    called.metrics.receivedBytes.record(bytes.length)
    if (!hasResponseStream(called.method)) context.span?.set('rpc.response.size', bytes.length)
    return format.response.decode(bytes, this.#stream?.metadata)
  }

  #explain(error: unknown, { metadata }: GrpcClientStream): SetteeError {
    const { called, context } = this.#plan
    if (isSetteeError(error, 'SETTEE_RPC_BAD_RESULT')) return error
    // The response of a Java method was its exception.
    if (isFailureOfCall(error)) return error as SetteeError
    if (statusOf(error) === undefined) return toTransportError(error as SetteeError, called.where)
    const code = metadata['grpc-status']
    if (code !== undefined) {
      context.span?.set('rpc.grpc.status_code', Number(code))
      if (statusOf(error) !== 'DEADLINE_EXCEEDED') this.#observer.onAnswer()
    }
    return explainStatus(error as SetteeError, metadata, called.where)
  }

  #failUnsent(reason: string): void {
    this.fail(toUnsentError(wireError('SETTEE_WIRE_CLOSED', reason), this.#plan.called.where))
  }

  #succeed(result: unknown): void {
    if (this.#end()) this.#outcome.resolve(result)
  }

  /** Returns false if the call had ended before. */
  #end(): boolean {
    if (this.#hasEnded) return false
    this.#hasEnded = true
    this.timer?.cancel()
    this.#stream?.abort(endOfCall)
    this.#observer.onEnd(this)
    return true
  }
}

/** Ends the reading of a stream whose call has its outcome. No caller sees it. */
const endOfCall = new Error('the call has ended')
