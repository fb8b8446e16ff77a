/** Calls gRPC over one connection. */
import {
  connect,
  type ClientHttp2Session,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2'
import { unescape } from 'node:querystring'
import type { SecureContextOptions } from 'node:tls'
import { durationRange, messageOf, numberOption, systemClock, type Clock } from '@settee/kit'
import { badOption } from '@settee/wire'
import { grpcError, statuses } from './errors.ts'
import { cancel, contentType, encodeFrame, ignore, keepAlive, readEach } from './messages.ts'
import {
  maxSessionMemory,
  readLimits,
  readOne,
  send,
  type GrpcLimits,
  type GrpcStream,
} from './messages.ts'

/** What {@link GrpcClient} takes. */
export interface GrpcClientOptions extends GrpcLimits {
  /** For `https:`. Default: the authorities that Node trusts. */
  readonly tls?: SecureContextOptions
  readonly clock?: Clock
}

/** Of one call. */
export interface CallOptions {
  readonly metadata?: OutgoingHttpHeaders
  /** Then it ends with DEADLINE_EXCEEDED. Default 10,000. */
  readonly timeoutMs?: number
}

/** The header has eight digits. */
const timeoutRange = { ...durationRange, max: 99_999_999 }

/**
 * One connection, never dialled again: protocols bind their sessions to it, and must know of its
 * end. Calls fail with SETTEE_GRPC_UNAVAILABLE or SETTEE_GRPC_FAILED.
 */
export class GrpcClient {
  readonly #session: ClientHttp2Session
  readonly #limits: Required<GrpcLimits>
  readonly #clock: Clock
  #problem = 'the connection or the stream was closed'

  /**
   * @param origin `http://host:port`, or `https:` for TLS.
   * @throws SETTEE_WIRE_BAD_OPTION.
   */
  constructor(origin: string, options: GrpcClientOptions = {}) {
    this.#limits = readLimits(options, 300_000)
    this.#clock = options.clock ?? systemClock
    this.#session = connect(origin, { ...options.tls, maxSessionMemory }).on('error', (error) => {
      this.#problem = messageOf(error)
    })
    keepAlive(this.#session, this.#clock, this.#limits.keepaliveMs, () => this.close())
  }

  /** @param path `/package.Service/Method`. */
  async unary(path: string, request: Uint8Array, options: CallOptions = {}): Promise<Buffer> {
    const timeoutMs = numberOption('timeoutMs', options.timeoutMs, 10_000, timeoutRange, badOption)
    const { stream, checkStatus } = this.#open(path, {
      ...options.metadata,
      'grpc-timeout': `${Math.ceil(timeoutMs)}m`,
    })
    let isLate = false
    const timer = this.#clock.after(timeoutMs, () => {
      isLate = true
      cancel(stream)
    })
    try {
      const answer = await readOne(stream.end(encodeFrame(request)), this.#limits.maxMessageBytes)
      if (isLate)
        throw grpcError('DEADLINE_EXCEEDED', `${path} has not answered in ${timeoutMs} ms`)
      checkStatus()
      if (answer === undefined)
        throw grpcError('INTERNAL', `${path} has answered without a message`)
      return answer
    } catch (error) {
      cancel(stream)
      throw error
    } finally {
      timer.cancel()
    }
  }

  /** `end` says that no more is sent. The iteration throws unless the status is OK; leaving it cancels. */
  stream(path: string, metadata: OutgoingHttpHeaders = {}): GrpcStream & { end(): void } {
    const { maxMessageBytes, maxQueuedBytes } = this.#limits
    const { stream, checkStatus } = this.#open(path, metadata)
    return {
      send: (message) => send(stream, message, maxQueuedBytes),
      end: () => void stream.end(),
      async *[Symbol.asyncIterator]() {
        try {
          yield* readEach(stream, maxMessageBytes)
          checkStatus()
        } finally {
          cancel(stream)
        }
      },
    }
  }

  /** Calls under way end as UNAVAILABLE. */
  close(): void {
    this.#session.destroy()
  }

  #open(path: string, metadata: OutgoingHttpHeaders) {
    const session = this.#session
    if (session.closed || session.destroyed) throw grpcError('UNAVAILABLE', this.#problem)
    const stream = session.request({
      ...metadata,
      ':method': 'POST',
      ':path': path,
      'content-type': contentType,
      te: 'trailers',
    })
    // A failure may have its status in the first headers, and no trailers.
    let last: IncomingHttpHeaders = {}
    const keep = (headers: IncomingHttpHeaders): void => void (last = headers)
    stream.on('error', ignore).on('response', keep).on('trailers', keep)
    const checkStatus = (): void => {
      const { 'grpc-status': code, 'grpc-message': message } = last
      if (code === undefined) {
        throw grpcError(
          'UNAVAILABLE',
          messageOf(stream.errored?.cause ?? stream.errored ?? this.#problem),
        )
      }
      const status = statuses[Number(code)] ?? 'UNKNOWN'
      if (status !== 'OK') throw grpcError(status, unescape(String(message ?? status)))
    }
    return { stream, checkStatus }
  }
}
