/** The server side of one call: its memory use, its timeouts and its final status. */
import type { Socket } from 'node:net'
import type {
  Http2Session,
  IncomingHttpHeaders,
  OutgoingHttpHeaders,
  ServerHttp2Stream,
} from 'node:http2'
import { longestTimerMs, type Clock, type Timer } from '@settee/kit/internal'
import { grpcError, statuses, type Status } from './errors.ts'
import { acceptedEncodings, cancel, compressFrame, contentType, encodeFrame } from './messages.ts'
import type { Compression, MessageSource } from './messages.ts'
import { parseTimeout } from './timeout.ts'

/** The same object for all calls of one connection. */
export interface GrpcConnection {
  readonly ip: string
  readonly port?: number
  /** Whether the connection uses TLS, for handlers that refuse plaintext. */
  readonly isEncrypted: boolean
  readonly closed: Promise<void>
  /** For identifying the peer. Do not read from it or write to it. */
  readonly socket?: Socket
}

/** The information about a call that its handler receives. */
export interface GrpcCall {
  readonly metadata: IncomingHttpHeaders
  readonly connection: GrpcConnection
  /** The caller's `grpc-timeout` in ms; Infinity if it sent none. */
  readonly timeoutMs: number
  /**
   * Aborts when the caller cancels or disconnects, when `timeoutMs` has passed, and when the server
   * drains.
   */
  readonly signal: AbortSignal
  /**
   * Resolves when the call ends, to true if status OK was sent. The status may still be lost in
   * transit.
   */
  readonly ended: Promise<boolean>
  /** Headers of the response, such as its `content-type`. Set them before the first message. */
  responseHeaders?: OutgoingHttpHeaders | undefined
  /** Metadata that is sent with the status. */
  trailers?: OutgoingHttpHeaders | undefined
  /** Compresses responses of 1 KiB and more. Set it before the first message. Default: none. */
  compression?: Compression | undefined
  /**
   * Called once if the call ends before its handler does: with CANCELLED if the caller cancels,
   * UNAVAILABLE if the connection is lost, or DEADLINE_EXCEEDED. It costs less than `signal`.
   */
  onAbort?: ((status: Status) => void) | undefined
}

/** The memory budget and transfer timeout that all calls of a server share. */
export interface Budget {
  readonly clock: Clock
  readonly maxTransferMs: number
  leftBytes: number
}

export const ok = { 'grpc-status': 0 }
const defaultHeaders = { ':status': 200, 'content-type': contentType, ...acceptedEncodings }
/** Node processes a list of names and values faster than an object. */
const defaultHeaderList = Object.entries(defaultHeaders).flat().map(String)
/** The header `date` has no use in gRPC. */
const beforeMessages = { waitForTrailers: true, sendDate: false }
const maxStatusLength = 500
const minCompressedBytes = 1024
const shortMessageBytes = 4096
/**
 * The bytes of unread data that are discarded before the stream is reset. This is several HTTP/2
 * windows, so that the caller receives the status before the reset.
 */
const maxDiscardedBytes = 2 ** 20

/** The signal, promises and timer are created lazily, because few calls need them. */
export class ServerCall implements GrpcCall, MessageSource {
  readonly metadata: IncomingHttpHeaders
  readonly connection: GrpcConnection
  readonly stream: ServerHttp2Stream
  responseHeaders: OutgoingHttpHeaders | undefined
  trailers: OutgoingHttpHeaders | undefined
  compression: Compression | undefined
  onAbort: GrpcCall['onAbort']
  isUnary = false
  /** Whether the only request is being received. */
  isReceiving = false
  readonly #session: Http2Session | undefined
  readonly #budget: Budget
  #bufferedBytes = 0
  #transferTimer: Timer | undefined
  #deadlineTimer: Timer | undefined
  /** Whether the status is decided. A later result of the handler is discarded. */
  isFinished = false
  #abortController: AbortController | undefined
  #end: PromiseWithResolvers<boolean> | undefined
  #reception: PromiseWithResolvers<void> | undefined
  #isOkSent = false
  #isClosed = false

  constructor(
    stream: ServerHttp2Stream,
    metadata: IncomingHttpHeaders,
    connection: GrpcConnection,
    budget: Budget,
  ) {
    this.stream = stream
    this.metadata = metadata
    this.connection = connection
    this.#budget = budget
    this.#session = stream.session
  }

  get timeoutMs(): number {
    const text = this.metadata['grpc-timeout']
    return (typeof text === 'string' ? parseTimeout(text) : undefined) ?? Infinity
  }

  get encoding(): unknown {
    return this.metadata['grpc-encoding']
  }

  /**
   * Ends the call when its `grpc-timeout` has passed. Throws if that header is malformed or zero.
   */
  startDeadline(): void {
    if (this.metadata['grpc-timeout'] === undefined) return
    const { timeoutMs } = this
    if (timeoutMs === Infinity) throw grpcError('INTERNAL', 'grpc-timeout is malformed')
    if (timeoutMs === 0) throw grpcError('DEADLINE_EXCEEDED', 'grpc-timeout is zero')
    if (timeoutMs > longestTimerMs) return
    this.#deadlineTimer = this.#budget.clock.after(timeoutMs, () => {
      this.fail('DEADLINE_EXCEEDED', `the server has not answered in ${timeoutMs} ms`)
      this.interrupt()
      this.onAbort?.('DEADLINE_EXCEEDED')
    })
  }

  get signal(): AbortSignal {
    return (this.#abortController ??= new AbortController()).signal
  }

  get ended(): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(this.#isOkSent)
    return (this.#end ??= Promise.withResolvers()).promise
  }

  /** Resolves when the only request has been received; undefined unless that is in progress. */
  get received(): Promise<void> | undefined {
    return this.isReceiving ? (this.#reception ??= Promise.withResolvers()).promise : undefined
  }

  endReceiving(): void {
    this.isReceiving = false
    this.#reception?.resolve()
  }

  /** Node also ends the readable side of a stream that was reset, which is no normal end. */
  checkStatus(): void {
    if (this.stream.aborted) throw grpcError('CANCELLED', 'the caller has cancelled the call')
  }

  encode(message: Uint8Array): Buffer {
    return this.compression === undefined || message.length < minCompressedBytes
      ? encodeFrame(message)
      : compressFrame(message, this.compression)
  }

  interrupt(): void {
    this.#abortController ??= new AbortController()
    this.#abortController.abort()
  }

  /**
   * Counts the buffered bytes of a message that is being transferred against the server's memory
   * budget. Throws RESOURCE_EXHAUSTED if they do not fit.
   */
  hold(sizeBytes: number): void {
    const budget = this.#budget
    const availableBytes = budget.leftBytes + this.#bufferedBytes
    const fits = sizeBytes <= Math.max(shortMessageBytes, availableBytes)
    // A smaller size means that a message is complete. The next message gets a new timeout.
    if (sizeBytes < this.#bufferedBytes) this.#stopTimer()
    this.#bufferedBytes = fits && !this.#isClosed ? sizeBytes : 0
    budget.leftBytes = availableBytes - this.#bufferedBytes
    if (!fits) throw grpcError('RESOURCE_EXHAUSTED', 'too many messages are unfinished; try again')
    if (sizeBytes > shortMessageBytes) this.#startTimer()
  }

  /**
   * Sends the response headers unless they were already sent. They are sent as late as possible,
   * because clients retry only calls that fail before the headers.
   */
  begin(): void {
    const { stream } = this
    if (stream.headersSent || stream.destroyed || stream.closed) return
    const headers = this.#createHeaders()
    stream.respond(headers === defaultHeaders ? defaultHeaderList : headers, beforeMessages)
  }

  fail(status: Status, message: string): void {
    const text = message.slice(0, maxStatusLength).toWellFormed()
    this.finish({
      'grpc-status': statuses.indexOf(status),
      // Dubbo would read a plus as a space. Inner spaces stay, because Envoy logs the header as it is.
      'grpc-message': encodeURI(text)
        .replaceAll('+', '%2B')
        .replaceAll(/(?<!^)%20(?!$)/g, ' '),
    })
  }

  finish(status: OutgoingHttpHeaders, lastFrame?: Buffer): void {
    const { stream } = this
    if (this.isFinished) return
    this.#deadlineTimer?.cancel()
    if (!stream.readableEnded) discardUnreadData(stream)
    if (stream.destroyed || stream.closed) return
    this.hold(lastFrame?.length ?? 0)
    this.isFinished = true
    if (this.#end !== undefined || !stream.readableEnded) this.#startTimer()
    const trailers = this.trailers === undefined ? status : { ...this.trailers, ...status }
    // "Trailers-Only": a failure before the first message is a single block of headers.
    if (status !== ok && !stream.headersSent)
      return stream.respond({ ...this.#createHeaders(), ...trailers }, { endStream: true })
    this.begin()
    stream.on('wantTrailers', () => {
      this.#isOkSent = status === ok
      stream.sendTrailers(trailers)
    })
    stream.end(lastFrame)
  }

  onClose(): void {
    this.#isClosed = true
    this.#deadlineTimer?.cancel()
    this.hold(0)
    this.#stopTimer()
    if (!this.#isOkSent) this.interrupt()
    if (!this.isFinished)
      this.onAbort?.(this.#session?.destroyed === false ? 'CANCELLED' : 'UNAVAILABLE')
    this.#end?.resolve(this.#isOkSent)
  }

  #createHeaders(): OutgoingHttpHeaders {
    if (this.compression === undefined && this.responseHeaders === undefined) return defaultHeaders
    const encoding = this.compression && { 'grpc-encoding': this.compression }
    return { ...defaultHeaders, ...encoding, ...this.responseHeaders }
  }

  #startTimer(): void {
    const { clock, maxTransferMs } = this.#budget
    if (!this.#isClosed)
      this.#transferTimer ??= clock.after(maxTransferMs, () => cancel(this.stream))
  }

  #stopTimer(): void {
    this.#transferTimer?.cancel()
    this.#transferTimer = undefined
  }
}

/**
 * Discards unread data, which would keep the stream open. If the peer keeps sending beyond the
 * limit, the stream is closed.
 */
function discardUnreadData(stream: ServerHttp2Stream): void {
  let remainingBytes = maxDiscardedBytes
  stream.resume().on('data', ({ length }: Buffer) => {
    remainingBytes -= length
    if (remainingBytes < 0) stream.close()
  })
}
