/** A gRPC server. One port serves both TLS and plaintext, distinguished by the first byte. */
import {
  constants,
  performServerHandshake,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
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
  durationRange,
  numberOptions,
  sizeRange,
  systemClock,
  type Clock,
} from '@settee/kit/internal'
import { assertMayBind, badOption, listen, type Admission, originOf } from '@settee/wire/internal'
import { proxyHeaderLength } from '@settee/wire/internal/secure'
import { CallRunner, type GrpcMethod, type RunningCalls } from './call-runner.ts'
import { ServerCall, type Budget, type GrpcCall } from './call.ts'
import { closeLateConnection } from './late-connection.ts'
import {
  connectionWindowBytes,
  ignore,
  keepAlive,
  maxSessionMemory,
  readLimits,
} from './messages.ts'
import type { GrpcLimits, Http2Options } from './messages.ts'

export type { GrpcAnswer, GrpcMethod } from './call-runner.ts'
export type { GrpcCall, GrpcConnection } from './call.ts'

/** The options of {@link GrpcServer}. */
export interface GrpcServerOptions extends GrpcLimits {
  /** The listener's name in messages. */
  readonly name: string
  /** The handlers by path, such as `/package.Service/Method`. */
  readonly methods: Readonly<Record<string, GrpcMethod>>
  /**
   * Returns the handler for a path that is not in `methods`, or throws a `grpcError` to refuse the
   * call. Default: such calls get UNIMPLEMENTED.
   */
  readonly findMethod?: (path: string, call: GrpcCall) => GrpcMethod
  /**
   * Receives handler errors other than `grpcError`. The caller gets only INTERNAL, without details.
   */
  readonly onError: (error: unknown) => void
  /** Must be true to bind an address that other machines can reach. Default false. */
  readonly allowRemote?: boolean
  /** The admission control of the process. Default: none. */
  readonly admission?: Admission | undefined
  /**
   * TLS for a server whose `admission` has none. Plaintext stays allowed unless `requestCert` is
   * set. Default: only plaintext.
   */
  readonly tls?: TlsOptions | undefined
  /** Connections beyond this number are closed on arrival. Default 10,000. */
  readonly maxConnections?: number
  /**
   * The limit of concurrent calls per connection; further calls get RESOURCE_EXHAUSTED. Default
   * 1,000.
   */
  readonly maxConcurrentCalls?: number
  /** The methods that are served beyond that limit. Their handlers must end with their calls. */
  readonly priorityPaths?: ReadonlySet<string>
  /**
   * The limit, across all connections, of bytes in partly received requests and unsent unary
   * responses. Beyond it, messages over 4 KiB get RESOURCE_EXHAUSTED. Default 256 MiB.
   */
  readonly maxUnfinishedBytes?: number
  /**
   * The time limit in ms for transferring a message of over 4 KiB. After this time its stream is
   * reset. Default 30,000.
   */
  readonly maxTransferMs?: number
  /**
   * Receives the first bytes of a connection, and again after a TLS handshake that has not selected
   * HTTP/2, so that a client of another protocol can be reported.
   */
  readonly onFirstBytes?: (bytes: Buffer, socket: Socket) => void
  readonly http2?: Http2Options
  readonly clock?: Clock
}

const numericOptions = {
  maxConnections: [10_000, countRange],
  maxConcurrentCalls: [1000, countRange],
  maxUnfinishedBytes: [256 * 2 ** 20, sizeRange],
  maxTransferMs: [30_000, durationRange],
} as const
const tlsHandshake = 0x16
const stoppingMessage = 'the server is stopping'
/** Streams allowed beyond `maxConcurrentCalls`, for refused calls and unsent responses. */
const spareStreamCount = 1000

/** Serves gRPC methods on one port. */
export class GrpcServer {
  readonly #options
  readonly #server = createServer({ noDelay: true }, (socket) => this.#onSocket(socket))
  readonly #tls: TlsServer | undefined
  readonly #sockets = new Set<Socket>()
  readonly #sessions = new Set<ServerHttp2Session>()
  readonly #calls = new Set<ServerCall>()
  readonly #budget: Budget
  #isDraining = false

  /** @throws SETTEE_WIRE_BAD_OPTION. */
  constructor(options: GrpcServerOptions) {
    const limits = {
      ...readLimits(options, 30_000),
      ...numberOptions('', options, numericOptions, badOption),
    }
    this.#options = { clock: systemClock, ...options, ...limits }
    const { clock, maxTransferMs, maxUnfinishedBytes } = this.#options
    this.#budget = { clock, maxTransferMs, leftBytes: maxUnfinishedBytes }
    this.#server.on('error', ignore).maxConnections = limits.maxConnections
    this.#tls =
      options.tls &&
      createTlsServer({
        handshakeTimeout: limits.keepaliveMs,
        ...options.tls,
        ALPNProtocols: ['h2'],
      })
    this.#tls?.on('secureConnection', (socket) => {
      // If another node has forwarded the connection, only the inner socket names the client.
      const { remoteAddress, remotePort } = (socket as { _parent?: Socket })['_parent'] ?? socket
      Object.defineProperties(socket, {
        remoteAddress: { value: remoteAddress, configurable: true },
        remotePort: { value: remotePort, configurable: true },
      })
      if (socket.alpnProtocol === 'h2' || !options.onFirstBytes) this.#serve(socket, true)
      else this.#onSocket(socket, true)
    })
    this.#tls?.on('tlsClientError', (_error, socket) => socket.destroy())
  }

  get connectionCount(): number {
    return this.#sockets.size
  }

  /**
   * Resolves with the bound port; 0 takes any free port. Rejects with SETTEE_WIRE_LISTEN_FAILED.
   */
  async start(port: number, host = '127.0.0.1'): Promise<number> {
    const { name, allowRemote = false } = this.#options
    assertMayBind(name, host, allowRemote)
    await listen(this.#server, name, host, port, this.#options.admission)
    return (this.#server.address() as AddressInfo).port
  }

  /** Serves a connection that another listener has accepted and admitted. */
  accept(socket: Socket): void {
    if (socket.destroyed) return
    this.#sockets.add(socket.on('error', ignore).once('close', () => this.#sockets.delete(socket)))
    if (this.#isDraining) closeLateConnection(socket)
    else this.#serve(socket, originOf(socket).isSecure === true)
  }

  /**
   * Sends GOAWAY, so that clients make their next calls elsewhere. Calls in progress continue, and
   * {@link accept} closes new connections.
   */
  goAway(): void {
    this.#isDraining = true
    for (const session of this.#sessions) {
      if (!session.destroyed)
        session.goaway(constants.NGHTTP2_NO_ERROR, 0, Buffer.from(stoppingMessage))
    }
  }

  /**
   * Call this before {@link stop}. It sends GOAWAY and fails new calls with UNAVAILABLE. Unary
   * calls in progress have their signals aborted and get `limitMs` to respond. Streams continue.
   */
  async drain(limitMs: number): Promise<void> {
    this.goAway()
    const calls = [...this.#calls].filter(({ isUnary }) => isUnary)
    for (const call of calls) call.interrupt()
    await this.#waitFor(
      calls.map(({ ended }) => ended),
      limitMs,
    )
  }

  /** Waits until the handlers have got the calls whose only request is still being received. */
  async waitForRequests(limitMs: number): Promise<void> {
    await this.#waitFor(
      Array.from(this.#calls, ({ received }) => received),
      limitMs,
    )
    await new Promise(setImmediate)
  }

  /**
   * Call this before {@link stop}. It sends the responses that handlers have already returned, and
   * then ends the connections in an orderly way. Each of the two steps takes at most `limitMs`.
   */
  async flush(limitMs: number): Promise<void> {
    // A handler that has just returned needs a few microtasks until its call counts as finished.
    await new Promise(setImmediate)
    const finishedCalls = [...this.#calls].filter(({ isFinished }) => isFinished)
    await this.#waitFor(
      finishedCalls.map(({ ended }) => ended),
      limitMs,
    )
    const closings = [...this.#sockets].map(
      (socket) => new Promise((resolve) => socket.once('close', resolve)),
    )
    for (const session of this.#sessions) {
      // After `close`, Node waits for the peer's end of the connection. Closing the socket earlier
      // could reset the connection and discard the last responses.
      session.close()
      session.destroy()
    }
    await this.#waitFor(closings, limitMs)
  }

  async #waitFor(events: readonly unknown[], limitMs: number): Promise<void> {
    const timeout = Promise.withResolvers<void>()
    const timer = this.#options.clock.after(limitMs, timeout.resolve)
    await Promise.race([timeout.promise, Promise.all(events)])
    timer.cancel()
  }

  /** Closes all connections immediately. Calls in progress fail with UNAVAILABLE. */
  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #onSocket(socket: Socket, isDecrypted = false): void {
    const { clock, keepaliveMs, tls } = this.#options
    const firstByteTimer = clock.after(keepaliveMs, () => socket.destroy())
    if (!isDecrypted) this.#sockets.add(socket)
    socket.on('error', ignore).once('close', () => {
      firstByteTimer.cancel()
      this.#sockets.delete(socket)
    })
    let firstBytes: Buffer = Buffer.alloc(0)
    const onData = (chunk: Buffer): void => {
      firstBytes = Buffer.concat([firstBytes, chunk])
      const start = proxyHeaderLength(firstBytes)
      if (start >= firstBytes.length) return
      firstByteTimer.cancel()
      socket.off('data', onData).pause().unshift(firstBytes.subarray(start))
      this.#options.onFirstBytes?.(firstBytes.subarray(start), socket)
      if (isDecrypted) this.#serve(socket, true)
      else if (firstBytes[start] === tlsHandshake && this.#tls) this.#tls.emit('connection', socket)
      else if (tls?.requestCert === true) socket.destroy()
      else this.#serve(socket, originOf(socket).isSecure === true)
    }
    socket.on('data', onData)
  }

  #serve(socket: Socket, isEncrypted: boolean): void {
    const { clock, keepaliveMs, maxConcurrentCalls, http2 } = this.#options
    const { remoteAddress: ip = '', remotePort: port = 0 } = socket
    const settings = { maxConcurrentStreams: maxConcurrentCalls + spareStreamCount }
    const session = performServerHandshake(socket, { maxSessionMemory, ...http2, settings })
    session.setLocalWindowSize(connectionWindowBytes)
    const closed = new Promise<void>((resolve) => session.once('close', resolve))
    this.#sessions.add(session.once('close', () => this.#sessions.delete(session)))
    const connection = { ip, port, isEncrypted, closed, socket }
    keepAlive(session, clock, keepaliveMs, () => socket.destroy())
    const running: RunningCalls = { count: 0 }
    session
      .on('error', ignore)
      .on('stream', (stream: ServerHttp2Stream, metadata: IncomingHttpHeaders) => {
        stream.on('error', ignore)
        // The peer may have reset the stream in the same packet that opened it.
        if (stream.closed || stream.destroyed) return
        // GOAWAY tells the client that this call was not processed, so no handler may see it.
        if (this.#isDraining) return stream.close(constants.NGHTTP2_REFUSED_STREAM)
        const call = new ServerCall(stream, metadata, connection, this.#budget)
        this.#calls.add(call)
        stream.on('close', () => {
          this.#calls.delete(call)
          call.onClose()
        })
        new CallRunner(call, this.#options, running).start()
      })
  }
}
