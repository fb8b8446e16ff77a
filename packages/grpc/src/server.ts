/** Serves gRPC. The first byte of a connection says whether it is TLS, so one port has both. */
import {
  performServerHandshake,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import {
  createServer as createTlsServer,
  type Server as TlsServer,
  type TlsOptions,
} from 'node:tls'
import {
  countRange,
  messageOf,
  numberOptions,
  sizeRange,
  systemClock,
  type Clock,
} from '@settee/kit'
import { assertMayBind, badOption, listen } from '@settee/wire'
import { grpcError, statuses, statusOf } from './errors.ts'
import { contentType, encodeFrame, ignore, keepAlive, readEach, readLimits } from './messages.ts'
import { maxSessionMemory, readOne, send, type GrpcLimits, type GrpcStream } from './messages.ts'

/** The same object for all calls of one connection. */
export interface GrpcConnection {
  readonly ip: string
  /** For handlers that refuse plaintext. */
  readonly isEncrypted: boolean
  readonly closed: Promise<void>
}

/** Who calls. */
export interface GrpcCall {
  readonly metadata: IncomingHttpHeaders
  readonly connection: GrpcConnection
}

/** A call ends when its handler does: with OK, or with the status of a thrown `grpcError`. */
export type GrpcMethod =
  | { unary(request: Buffer, call: GrpcCall): Uint8Array | Promise<Uint8Array> }
  | { stream(stream: GrpcStream, call: GrpcCall): Promise<void> }

/** What {@link GrpcServer} takes. */
export interface GrpcServerOptions extends GrpcLimits {
  /** What listens, for messages. */
  readonly name: string
  /** By path: `/package.Service/Method`. */
  readonly methods: Readonly<Record<string, GrpcMethod>>
  /** Gets all other errors of handlers; the caller is told INTERNAL and no more. */
  readonly onError: (error: unknown) => void
  /** Must be true to bind an address that other machines can reach. Default false. */
  readonly allowRemote?: boolean
  /** TLS beside plaintext; with `requestCert`, in the place of it. Default: plaintext alone. */
  readonly tls?: TlsOptions | undefined
  /** Further ones are closed on arrival. Default 10,000. */
  readonly maxConnections?: number
  /** Calls at once on one connection; further ones get RESOURCE_EXHAUSTED. Default 1,000. */
  readonly maxConcurrentCalls?: number
  /**
   * Bytes of all connections' requests that have begun to arrive and not ended; beyond it, those of
   * more than 4 KiB get RESOURCE_EXHAUSTED. Default 256 MiB.
   */
  readonly maxUnfinishedBytes?: number
  readonly clock?: Clock
}

const counts = {
  maxConnections: [10_000, countRange],
  maxConcurrentCalls: [1000, countRange],
  maxUnfinishedBytes: [256 * 2 ** 20, sizeRange],
} as const
const shortMessageBytes = 4096
const tlsHandshake = 0x16
const maxStatusLength = 500
const head = { ':status': 200, 'content-type': contentType }
const ok = { 'grpc-status': 0 }

/** A port with methods. */
export class GrpcServer {
  readonly #options
  readonly #server = createServer({ noDelay: true }, (socket) => this.#onSocket(socket))
  readonly #tls: TlsServer | undefined
  readonly #sockets = new Set<Socket>()
  #unfinishedBytes = 0

  /** @throws SETTEE_WIRE_BAD_OPTION. */
  constructor(options: GrpcServerOptions) {
    const limits = {
      ...readLimits(options, 30_000),
      ...numberOptions('', options, counts, badOption),
    }
    this.#options = { clock: systemClock, ...options, ...limits }
    this.#server.on('error', ignore).maxConnections = limits.maxConnections
    this.#tls =
      options.tls &&
      createTlsServer({
        handshakeTimeout: limits.keepaliveMs,
        ...options.tls,
        ALPNProtocols: ['h2'],
      })
    this.#tls?.on('secureConnection', (socket) => this.#serve(socket, true))
    this.#tls?.on('tlsClientError', (_error, socket) => socket.destroy())
  }

  get connectionCount(): number {
    return this.#sockets.size
  }

  /** Resolves with the port; 0 takes any. Rejects with SETTEE_WIRE_LISTEN_FAILED. */
  async start(port: number, host = '127.0.0.1'): Promise<number> {
    const { name, allowRemote = false } = this.#options
    assertMayBind(name, host, allowRemote)
    await listen(this.#server, name, host, port)
    return (this.#server.address() as AddressInfo).port
  }

  /** Closes all connections at once; calls under way end as UNAVAILABLE. */
  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #onSocket(socket: Socket): void {
    const { clock, keepaliveMs, tls } = this.#options
    const silence = clock.after(keepaliveMs, () => socket.destroy())
    this.#sockets.add(socket)
    socket.on('error', ignore).once('close', () => {
      silence.cancel()
      this.#sockets.delete(socket)
    })
    socket.once('data', (first: Buffer) => {
      silence.cancel()
      socket.pause().unshift(first)
      if (first[0] === tlsHandshake && this.#tls) this.#tls.emit('connection', socket)
      else if (tls?.requestCert === true) socket.destroy()
      else this.#serve(socket, false)
    })
  }

  #serve(socket: Socket, isEncrypted: boolean): void {
    const { clock, keepaliveMs, maxConcurrentCalls } = this.#options
    const ip = socket.remoteAddress ?? ''
    const session = performServerHandshake(socket, { maxSessionMemory })
    const closed = new Promise<void>((resolve) => session.once('close', resolve))
    const connection = { ip, isEncrypted, closed }
    keepAlive(session, clock, keepaliveMs, () => socket.destroy())
    // Handlers, not streams: a peer can reset its streams, and their handlers run on.
    let callCount = 0
    session
      .on('error', ignore)
      .on('stream', (stream: ServerHttp2Stream, metadata: IncomingHttpHeaders) => {
        stream.on('error', ignore)
        // Its reset may have come in the same packet.
        if (stream.closed || stream.destroyed) return
        if (callCount >= maxConcurrentCalls) {
          return this.#fail(
            stream,
            grpcError('RESOURCE_EXHAUSTED', `${callCount} calls are under way`),
          )
        }
        callCount++
        void this.#run(stream, { metadata, connection })
          .catch((error: unknown) => this.#fail(stream, error))
          .then(() => callCount--)
      })
  }

  async #run(stream: ServerHttp2Stream, call: GrpcCall): Promise<void> {
    const { methods, maxMessageBytes, maxQueuedBytes } = this.#options
    const { ':path': path = '', 'content-type': type = '' } = call.metadata
    if (!type.startsWith(contentType))
      return stream.respond({ ':status': 415 }, { endStream: true })
    if (!Object.hasOwn(methods, path))
      throw grpcError('UNIMPLEMENTED', `there is no method ${path}`)
    const method = methods[path]!
    const hold = this.#openAccount()
    if ('unary' in method) {
      const request = await readOne(stream, maxMessageBytes, hold).finally(() => hold(0))
      if (request === undefined) throw grpcError('INTERNAL', 'the request has no whole message')
      return finish(stream, ok, encodeFrame(await method.unary(request, call)))
    }
    stream.respond(head, { waitForTrailers: true })
    const messages: GrpcStream = {
      send: (message) => send(stream, message, maxQueuedBytes),
      [Symbol.asyncIterator]: () => readEach(stream, maxMessageBytes, hold),
    }
    await method.stream(messages, call)
    finish(stream, ok)
  }

  /** Keeps the share of one call in `maxUnfinishedBytes`. */
  #openAccount(): (sizeBytes: number) => void {
    let heldBytes = 0
    return (sizeBytes) => {
      const othersBytes = this.#unfinishedBytes - heldBytes
      const fits =
        sizeBytes <= Math.max(shortMessageBytes, this.#options.maxUnfinishedBytes - othersBytes)
      heldBytes = fits ? sizeBytes : 0
      this.#unfinishedBytes = othersBytes + heldBytes
      if (!fits)
        throw grpcError('RESOURCE_EXHAUSTED', 'too many requests are unfinished; try again')
    }
  }

  #fail(stream: ServerHttp2Stream, error: unknown): void {
    const status = statusOf(error)
    if (status === undefined) this.#options.onError(error)
    const message = status === undefined ? 'the handler has failed' : messageOf(error)
    finish(stream, {
      'grpc-status': statuses.indexOf(status ?? 'INTERNAL'),
      'grpc-message': encodeURI(message.slice(0, maxStatusLength).toWellFormed()),
    })
  }
}

function finish(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders, last?: Buffer): void {
  // What nobody has read would keep the stream from closing.
  stream.resume()
  if (stream.destroyed || stream.closed) return
  if (!stream.headersSent) stream.respond(head, { waitForTrailers: true })
  stream.once('wantTrailers', () => stream.sendTrailers(trailers)).end(last)
}
