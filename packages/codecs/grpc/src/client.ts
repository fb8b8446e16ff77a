/** A gRPC client that uses one connection. */
import { connect, type ClientHttp2Session, type OutgoingHttpHeaders } from 'node:http2'
import type { Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import {
  durationRange,
  messageOf,
  numberOption,
  systemClock,
  type Clock,
} from '@settee/kit/internal'
import { badOption } from '@settee/wire/internal'
import { ClientCall, type GrpcClientStream } from './client-call.ts'
import { grpcError } from './errors.ts'
import { acceptedEncodings, cancel, compressFrame, contentType, encodeFrame } from './messages.ts'
import {
  connectionWindowBytes,
  isGrpcType,
  keepAlive,
  maxSessionMemory,
  readMessages,
  readLimits,
  receiveSingleMessage,
  send,
} from './messages.ts'
import type { Compression, GrpcLimits, Http2Options } from './messages.ts'
import { formatTimeout, maxTimeoutCount } from './timeout.ts'

/** The options of {@link GrpcClient}. */
export interface GrpcClientOptions extends GrpcLimits {
  /** The TLS options for an `https:` origin. Default: the authorities that Node trusts. */
  readonly tls?: SecureContextOptions
  /** The compression of sent messages. Default: none. Compressed responses are always accepted. */
  readonly compression?: Compression | undefined
  /**
   * An open connection to the server, such as a tunnel through a proxy. Default: a new connection.
   */
  readonly socket?: Socket | undefined
  readonly http2?: Http2Options
  readonly clock?: Clock
  /** Called when the server's first settings have arrived, which proves that it speaks HTTP/2. */
  readonly onReady?: () => void
  /**
   * Called once, when the connection stops accepting new calls. After GOAWAY, the calls in progress
   * continue.
   */
  readonly onEnd?: (reason: string) => void
}

/** The options of one call. */
export interface CallOptions {
  readonly metadata?: OutgoingHttpHeaders
  /** After this time the call fails with DEADLINE_EXCEEDED. Default 10,000. */
  readonly timeoutMs?: number
}

const timeoutRange = { ...durationRange, max: maxTimeoutCount }

/** A client's streams have odd 31-bit ids, and an id is never used again. */
const maxCallCount = 2 ** 30 - 2

/**
 * A client with one connection. It never reconnects, because protocols bind their sessions to the
 * connection and must notice its end. Calls fail with SETTEE_GRPC_UNAVAILABLE or
 * SETTEE_GRPC_FAILED.
 */
export class GrpcClient {
  readonly #session: ClientHttp2Session
  readonly #limits: Required<GrpcLimits>
  readonly #clock: Clock
  readonly #compression: Compression | undefined
  /** Why the connection has ended; the first reason is kept. */
  #closeReason: string | undefined
  #onEnd: GrpcClientOptions['onEnd']
  /** The streams up to this id may have been processed, even if they end as refused. */
  #lastAbortedStreamId = 0
  #callCount = 0
  #hasConnected = false
  #isProbing = false

  /**
   * @param origin `http://host:port`, or `https:` for TLS.
   * @throws SETTEE_WIRE_BAD_OPTION.
   */
  constructor(origin: string, options: GrpcClientOptions = {}) {
    this.#limits = readLimits(options, 300_000)
    this.#clock = options.clock ?? systemClock
    const { socket, tls, compression, http2 } = options
    if (![undefined, 'gzip', 'deflate'].includes(compression))
      throw badOption(`compression must be gzip or deflate, not ${compression}`)
    this.#compression = compression
    this.#onEnd = options.onEnd
    const socketOptions =
      socket && (origin.startsWith('https:') ? { socket } : { createConnection: () => socket })
    this.#session = connect(origin, { ...tls, ...socketOptions, maxSessionMemory, ...http2 })
      .once('remoteSettings', () => {
        if (this.#findCloseReason() !== undefined) return
        this.#session.setLocalWindowSize(connectionWindowBytes)
        options.onReady?.()
      })
      .once('close', () => this.#reportEnd())
      .on('error', (error) => (this.#closeReason ??= messageOf(error)))
      .on('connect', () => (this.#hasConnected = true))
      .on('goaway', (code: number, lastStreamId: number, data?: Buffer) => {
        // Node ends all streams with the error code of the GOAWAY frame.
        if (code !== 0) this.#lastAbortedStreamId = lastStreamId
        const detail = data === undefined ? '' : `: ${data.toString('latin1', 0, 200)}`
        this.#closeReason ??= `the server has sent GOAWAY with code ${code}${detail}`
        this.#reportEnd()
      })
    keepAlive(this.#session, this.#clock, this.#limits.keepaliveMs, () => this.close())
  }

  /** While this is false, the server has received no call. */
  get hasConnected(): boolean {
    return this.#hasConnected
  }

  /** The IP address of this end of the connection; undefined while there is none. */
  get localAddress(): string | undefined {
    return this.#session.destroyed ? undefined : this.#session.socket.localAddress
  }

  /** @param path `/package.Service/Method`. */
  async unary(path: string, request: Uint8Array, options: CallOptions = {}): Promise<Buffer> {
    const timeoutMs = numberOption('timeoutMs', options.timeoutMs, 10_000, timeoutRange, badOption)
    const call = this.#open(path, {
      ...options.metadata,
      'grpc-timeout': formatTimeout(timeoutMs),
    })
    const timer = this.#clock.after(timeoutMs, () =>
      call.abort(grpcError('DEADLINE_EXCEEDED', `${path} has not answered in ${timeoutMs} ms`)),
    )
    try {
      call.stream.end(this.#encode(request))
      return await this.#readOne(call, path)
    } finally {
      timer.cancel()
    }
  }

  async #readOne(call: ClientCall, path: string): Promise<Buffer> {
    try {
      const response = await new Promise<Buffer | undefined>((onMessage, onError) => {
        receiveSingleMessage(call, this.#limits.maxMessageBytes, { onMessage, onError })
      })
      if (response !== undefined) return response
      throw grpcError('INTERNAL', `${path} has answered without a message`)
    } finally {
      cancelUnlessEnded(call)
    }
  }

  /**
   * Opens a call of any kind.
   * @param metadata may contain a `content-type` such as `application/grpc+json`. With the
   *   `grpc-encoding` `gzip`, the messages of this call are compressed.
   * @param timeoutMs after this time the call fails with DEADLINE_EXCEEDED. Default: no deadline.
   */
  stream(path: string, metadata: OutgoingHttpHeaders = {}, timeoutMs = Infinity): GrpcClientStream {
    const { maxMessageBytes, maxQueuedBytes } = this.#limits
    const call =
      timeoutMs > timeoutRange.max
        ? this.#open(path, metadata)
        : this.#openWithDeadline(path, metadata, timeoutMs)
    const { stream } = call
    const compression =
      this.#compression ?? (metadata['grpc-encoding'] === 'gzip' ? 'gzip' : undefined)
    const mayBeProcessed = (): boolean => (stream.id ?? Infinity) <= this.#lastAbortedStreamId
    return {
      send: (message) => send(stream, this.#encode(message, compression), maxQueuedBytes),
      end: () => void stream.end(),
      readOne: () => this.#readOne(call, path),
      abort: (failure) => call.abort(failure),
      get metadata() {
        return call.metadata
      },
      get headers() {
        return call.headers
      },
      get trailers() {
        return call.trailers
      },
      get wasRefused() {
        return call.wasRefused && !mayBeProcessed()
      },
      async *[Symbol.asyncIterator]() {
        try {
          yield* readMessages(call, maxMessageBytes)
        } finally {
          cancelUnlessEnded(call)
        }
      },
    }
  }

  /**
   * Checks that the server responds; does nothing while an earlier check is unanswered. It sends
   * empty settings, because gRPC servers disconnect a client that sends frequent pings.
   */
  probe(onAnswer: () => void): void {
    if (this.#isProbing || this.#session.destroyed) return
    this.#isProbing = true
    this.#session.settings({}, (error) => {
      this.#isProbing = false
      if (!error) onAnswer()
    })
  }

  /** Closes the connection. Calls in progress fail with UNAVAILABLE. */
  close(): void {
    this.#session.destroy()
  }

  #reportEnd(): void {
    const onEnd = this.#onEnd
    this.#onEnd = undefined
    onEnd?.(this.#closeReason ?? 'the connection was closed')
  }

  #encode(message: Uint8Array, compression = this.#compression): Buffer {
    return compression ? compressFrame(message, compression) : encodeFrame(message)
  }

  /** Returns why the connection accepts no new calls; undefined while it does. */
  readonly #findCloseReason = (): string | undefined => {
    const { closed, destroyed } = this.#session
    return closed || destroyed ? (this.#closeReason ?? 'the connection was closed') : undefined
  }

  #openWithDeadline(path: string, metadata: OutgoingHttpHeaders, timeoutMs: number): ClientCall {
    const call = this.#open(path, { ...metadata, 'grpc-timeout': formatTimeout(timeoutMs) })
    const timer = this.#clock.after(timeoutMs, () =>
      call.abort(grpcError('DEADLINE_EXCEEDED', `${path} has not answered in ${timeoutMs} ms`)),
    )
    call.stream.once('close', () => timer.cancel())
    return call
  }

  #open(path: string, metadata: OutgoingHttpHeaders): ClientCall {
    const closeReason = this.#findCloseReason()
    if (closeReason !== undefined) throw grpcError('UNAVAILABLE', closeReason)
    const stream = this.#session.request({
      ...metadata,
      ...acceptedEncodings,
      ...(this.#compression && { 'grpc-encoding': this.#compression }),
      ':method': 'POST',
      ':path': path,
      'content-type': isGrpcType(metadata['content-type']) ? metadata['content-type'] : contentType,
      te: 'trailers',
    })
    if (++this.#callCount === maxCallCount) {
      this.#closeReason ??= 'the connection has used all its stream ids'
      stream.once('close', () => this.#session.close())
      this.#reportEnd()
    }
    return new ClientCall(stream, this.#findCloseReason)
  }
}

/** A stream whose two sides have ended closes by itself. A reset would cost a stack trace. */
function cancelUnlessEnded({ stream }: ClientCall): void {
  if (!stream.readableEnded || !stream.writableFinished) cancel(stream)
}
