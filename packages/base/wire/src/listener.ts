/** Accepts connections. Binds only to loopback, unless `allowRemote` is set. */
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { countRange, messageOf, numberOption, portRange } from '@settee/kit/internal'
import { formatAddress } from './address.ts'
import {
  checkLimits,
  Connection,
  type ConnectionHandler,
  type ConnectionLimits,
  type ConnectionOptions,
} from './connection.ts'
import { badOption, wireError } from './errors.ts'
import type { FrameLength } from './frame-splitter.ts'
import { type Admission } from './admission.ts'
import { UnauthenticatedBudget } from './unauthenticated-budget.ts'

export interface ListenerOptions extends ConnectionLimits {
  /** The listener's name in messages, such as `registry` or `tx`. */
  readonly name: string
  /** Default 127.0.0.1. */
  readonly host?: string
  /** 0 selects any free port. */
  readonly port: number
  /** Must be true to bind an address that other machines can reach. Default false. */
  readonly allowRemote?: boolean
  /** The admission control of the process. Default: none. */
  readonly admission?: Admission | undefined
  /** The limit of open connections; further ones are closed on arrival. Default 10,000. */
  readonly maxConnections?: number
  /**
   * Whether to limit the bytes that a peer may send before it authenticates, which the protocol
   * signals by setting `isKnown`. Default false.
   */
  readonly hasGreeting?: boolean
  readonly frameLength: FrameLength
  /** Creates the handler of a new connection. */
  readonly accept: (connection: Connection) => ConnectionHandler
  /**
   * Receives each admitted socket first, for a port with several protocols. It calls `serve` for a
   * socket of this listener's protocol, and must itself close the others when the listener stops.
   */
  readonly route?: (socket: Socket, serve: (socket: Socket) => void) => void
}

/** Each function releases an optional port of this process, if it is the wanted one. */
export const optionalPorts: Set<(wantedPort: number) => void> = new Set()

export class Listener {
  readonly #options: ListenerOptions
  readonly #connectionOptions: ConnectionOptions
  readonly #connections = new Set<Connection>()
  readonly #unauthenticated = new UnauthenticatedBudget()
  readonly #server: Server
  readonly #host: string
  #starting: Promise<void> | undefined
  #port: number
  #address: string
  #ip = ''

  /** @throws SETTEE_WIRE_BAD_OPTION if a numeric option is out of range. */
  constructor(options: ListenerOptions) {
    this.#options = options
    this.#connectionOptions = { ...checkLimits(options), isAccepted: true, all: this.#connections }
    this.#host = options.host ?? '127.0.0.1'
    this.#port = numberOption('port', options.port, 0, portRange, badOption)
    this.#address = formatAddress(this.#host, this.#port)
    const { route = (socket, serve) => serve(socket) } = options
    this.#server = createServer({ noDelay: true }, (socket) =>
      route(socket, (ownSocket) => this.#onSocket(ownSocket)),
    )
    this.#server.maxConnections = numberOption(
      'maxConnections',
      options.maxConnections,
      10_000,
      countRange,
      badOption,
    )
  }

  /**
   * The bound `host:port`. It is cached, because every transaction id contains it and reading it
   * from the socket costs a system call.
   */
  get address(): string {
    return this.#address
  }

  /** The IP address that `host` resolved to; 0.0.0.0 and :: mean all interfaces. */
  get ip(): string {
    return this.#ip
  }

  get port(): number {
    return this.#port
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  /** Resolves when connections are accepted. Rejects with SETTEE_WIRE_LISTEN_FAILED. */
  async start(): Promise<void> {
    assertMayBind(this.#options.name, this.#host, this.#options.allowRemote ?? false)
    const { name } = this.#options
    const { admission } = this.#options
    this.#starting = listen(this.#server, name, this.#host, this.#options.port, admission)
    await this.#starting
    const { address, port } = this.#server.address() as AddressInfo
    this.#ip = address
    this.#port = port
    this.#address = formatAddress(this.#host, port)
    // A failure to accept one connection does not affect the others.
    this.#server.on('error', () => {})
  }

  /** Admits and serves a connection that another port has accepted. */
  adopt(socket: Socket): void {
    this.#server.emit('connection', socket)
  }

  /** Stops accepting, sends the backlogs and closes all connections. */
  async stop(): Promise<void> {
    // Wait for a start in progress. Its failure is reported to the caller of `start`.
    await this.#starting?.catch(() => {})
    if (!this.#server.listening) return
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    for (const connection of this.#connections) {
      connection.close(wireError('SETTEE_WIRE_CLOSED', `${this.#options.name} is shutting down`))
    }
    await closed
    // The server reports its close slightly before the last connection has notified its handler, so
    // wait for that too.
    while (this.#connections.size > 0) await new Promise(setImmediate)
  }

  #onSocket(socket: Socket): void {
    const { accept, frameLength } = this.#options
    const connection = new Connection(socket, frameLength, accept, this.#connectionOptions)
    if (this.#options.hasGreeting) this.#unauthenticated.watch(socket, connection)
  }
}

/** Throws SETTEE_WIRE_LISTEN_FAILED when `host` is reachable from outside without permission. */
export function assertMayBind(name: string, host: string, allowRemote: boolean): void {
  if (allowRemote || isLoopback(host)) return
  throw wireError(
    'SETTEE_WIRE_LISTEN_FAILED',
    `${name} would listen on ${host}, where other machines can reach it without authentication; ` +
      'listen on 127.0.0.1 or allow it with `allowRemote`',
    { details: { listener: name } },
  )
}

/** Whether only this machine can reach `host`. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host)
}

/**
 * Binds any Node server. On failure it rejects with SETTEE_WIRE_LISTEN_FAILED, whose message says
 * how to fix the problem and names the caller's options in backticks.
 */
export async function listen(
  server: Server,
  name: string,
  host: string,
  port: number,
  admission?: Admission,
): Promise<void> {
  admission?.guard(server, name, host)
  for (const release of optionalPorts) release(port)
  await new Promise<void>((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      const options = { cause: error, details: { listener: name, host, port } }
      reject(
        wireError(
          'SETTEE_WIRE_LISTEN_FAILED',
          explainListenError(error, name, host, port),
          options,
        ),
      )
    }
    server.once('error', onError)
    server.listen({ host, port }, () => {
      server.off('error', onError)
      resolve()
    })
  })
}

function explainListenError(
  error: NodeJS.ErrnoException,
  name: string,
  host: string,
  port: number,
): string {
  const portAdvice = 'stop it or choose another port with `port` (0 takes any free one)'
  switch (error.code) {
    case 'EADDRINUSE':
      return `port ${port} of ${host}, meant for ${name}, is in use by another program; ${portAdvice}`
    case 'EACCES':
      return `this user may not listen on port ${port}; choose one above 1023 with \`port\``
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return `${host} is not an address of this machine; choose another with \`host\``
    default:
      return `${name} cannot listen on ${host}:${port}: ${messageOf(error)}`
  }
}
