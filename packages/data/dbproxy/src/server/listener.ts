/**
 * The listener and admission control that both wire frontends share. Both protocols negotiate TLS
 * in-band, so the process's general admission control cannot run first.
 *
 *     accepted ─► unauthenticated: short timeout, small messages ─► startTls? ─► admit ─► drained
 */
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { TLSSocket, type SecureContext } from 'node:tls'
import {
  countOrZeroRange,
  countRange,
  durationOrZeroRange,
  durationRange,
  numberOptions,
  portRange,
  systemClock,
  type Clock,
  type Logger,
  type Timer,
} from '@settee/kit/internal'
import { formatAddress, isLoopback, listen } from '@settee/wire/internal'
import { Accounts, isFull } from '@settee/wire/internal/secure'
import type { Engine } from '../engine/engine.ts'
import type { Joins } from '../engine/ports.ts'
import { badOption } from '../errors.ts'

export interface ProxyOptions {
  readonly engine: Engine
  /** Without it, clients cannot join global transactions. */
  readonly joins?: Joins | undefined
  /** Default 127.0.0.1. An address other than loopback requires `tls` or `allowPlaintext`. */
  readonly host?: string
  /** 0 picks a free port. */
  readonly port: number
  /** Passwords by user name. Each user has all the privileges of the engine's pools. */
  readonly users: Readonly<Record<string, string>>
  /** Called for each handshake. If it is set, only loopback clients may log in without TLS. */
  readonly tls?: () => SecureContext
  /**
   * Allows logins without TLS from other machines: from any address if true, or from the addresses
   * that the function accepts. Default false.
   */
  readonly allowPlaintext?: boolean | ((ip: string) => boolean)
  /** Maximum number of logged-in clients. Further clients get an error. Default 1,000. */
  readonly maxConnections?: number
  /** Maximum size of a client's message, in bytes. Default 64 MiB. */
  readonly maxMessageBytes?: number
  /**
   * PostgreSQL: maximum size of the rows that are stored for one client's cursors, in bytes.
   * Default 1 GiB.
   */
  readonly maxCursorBytes?: number
  /** MySQL: whether commands are sent to a shard before the previous reply. Default true. */
  readonly pipelining?: boolean
  /** Maximum time from connecting to a successful login, in ms. Default 10,000. */
  readonly loginTimeoutMs?: number
  /**
   * The number of wrong passwords after which an address is temporarily refused. 0 means no limit.
   * Default 30.
   */
  readonly maxFailuresPerMinute?: number
  /**
   * Maximum time that `stop` waits for statements and transactions to end, in ms. Default 5,000.
   */
  readonly drainMs?: number
  readonly log: Logger
  /** Default: the system clock. */
  readonly clock?: Clock
}

export const cursorLimits = { maxCursorBytes: [2 ** 30, countRange] } as const

export interface ProxyPort {
  /** `host:port` as bound. */
  readonly address: string
  readonly port: number
  /** The number of logged-in clients. */
  readonly clientCount: number
  /** Ends each client when it is idle, or after `drainMs`. Leaves the engine open. */
  stop(): Promise<void>
}

/** The reasons for refusing a login, with the message for the client. */
export const loginRefusals = {
  plaintext: 'clients on other machines must connect with TLS',
  throttled: 'too many failed logins from this address; try again in a minute',
  password: 'the user or the password is wrong',
  full: 'the proxy has too many connections',
} as const

export type LoginRefusal = keyof typeof loginRefusals

/**
 * An accepted connection, as a frontend sees it. Socket errors are ignored; listen for `close` on
 * the original socket.
 */
export interface AcceptedConnection {
  /** The current socket. `startTls` replaces it with the TLS socket. */
  readonly socket: Socket
  readonly isSecure: boolean
  /** False if the client must start TLS first. Report that before asking for a password. */
  readonly mayLogIn: boolean
  /** A small limit applies until the client is admitted. */
  readonly maxMessageBytes: number
  /**
   * Requires the option `tls`. The frontend must first remove its `data` listener from the old
   * socket.
   * @param head bytes of the handshake that have already been read.
   */
  startTls(head?: Buffer): Socket
  /**
   * Admits the client and lifts the limits for unauthenticated connections. If the login is
   * refused, returns the reason, and the frontend must close the connection.
   * @param isPasswordRight is not called for an address that is throttled.
   */
  admit(isPasswordRight: () => boolean): LoginRefusal | undefined
}

export interface ConnectionHandler {
  /**
   * Called when the listener stops. Closes the socket as soon as no statement or transaction is
   * open.
   */
  drain(): void
}

const limitTable = {
  port: [0, portRange],
  maxConnections: [1000, countRange],
  maxMessageBytes: [64 * 2 ** 20, { min: 1024, max: 2 ** 29 - 1024, unit: 'bytes' }],
  loginTimeoutMs: [10_000, durationRange],
  maxFailuresPerMinute: [30, countOrZeroRange],
  drainMs: [5000, durationOrZeroRange],
} as const

const maxLoginMessageBytes = 16 * 1024
/**
 * The number of connections that are accepted beyond `maxConnections`, so that a full listener can
 * still receive a cancel request or report that it is full.
 */
const spareConnections = 100

interface ListenerContext {
  readonly name: string
  readonly options: ProxyOptions
  readonly limits: Readonly<Record<keyof typeof limitTable, number>>
  readonly clock: Clock
  readonly accounts: Accounts
  admittedCount: number
}

/**
 * @param name the listener's name for messages, such as `the proxy for PostgreSQL`.
 * @throws SETTEE_DBPROXY_BAD_OPTION, SETTEE_WIRE_LISTEN_FAILED.
 */
export async function openPort(
  name: string,
  options: ProxyOptions,
  accept: (accepted: AcceptedConnection) => ConnectionHandler,
): Promise<ProxyPort> {
  const { host = '127.0.0.1', clock = systemClock } = options
  const limits = numberOptions('', options, limitTable, badOption)
  checkAccess(name, options)
  const accounts = new Accounts({ ...limits, maxConnectsPerSecond: 0 }, clock)
  const ctx: ListenerContext = { name, options, limits, clock, accounts, admittedCount: 0 }
  const handlers = new Map<ListenerConnection, ConnectionHandler>()
  let onEmpty = ignore
  const server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 })
  server.maxConnections = 2 * (limits.maxConnections + spareConnections)
  server.on('connection', (socket) => {
    socket.on('error', ignore)
    const ip = socket.remoteAddress?.replace(/^::ffff:/, '') ?? ''
    const account = accounts.of(name, ip)
    // One address may use at most half of the connections.
    if (isFull(account.connectionCount, server.maxConnections / 2)) return void socket.destroy()
    account.connectionCount++
    const accepted = new ListenerConnection(ctx, socket, ip)
    socket.once('close', () => {
      account.connectionCount--
      accepted.leave()
      handlers.delete(accepted)
      if (handlers.size === 0) onEmpty()
    })
    handlers.set(accepted, accept(accepted))
  })
  await listen(server, name, host, limits.port)
  server.on('error', options.log.warn)
  const { port } = server.address() as AddressInfo
  let stopped: Promise<void> | undefined
  async function drain(): Promise<void> {
    server.close()
    if (handlers.size === 0) return
    const allClosed = new Promise<void>((resolve) => (onEmpty = resolve))
    for (const [accepted, handler] of handlers) {
      if (accepted.isAdmitted) handler.drain()
      else accepted.socket.destroy()
    }
    const timer = clock.after(limits.drainMs, () => {
      for (const accepted of handlers.keys()) accepted.socket.destroy()
    })
    await allClosed
    timer.cancel()
  }
  return {
    address: formatAddress(host, port),
    port,
    get clientCount() {
      return ctx.admittedCount
    },
    stop: () => (stopped ??= drain()),
  }
}

/**
 * Validates the users and the host. `openPort` also calls this.
 * @throws SETTEE_DBPROXY_BAD_OPTION.
 */
export function checkAccess(name: string, options: ProxyOptions): void {
  const { host = '127.0.0.1' } = options
  const users = Object.entries(options.users ?? {})
  if (users.length === 0) throw badOption(`${name} needs at least one entry in \`users\``)
  for (const [user, password] of users) {
    if (typeof password === 'string' && password !== '') continue
    throw badOption(`the user "${user}" of ${name} needs a password`)
  }
  if (isLoopback(host) || options.tls !== undefined || options.allowPlaintext) return
  throw badOption(
    `${name} would listen on ${host} without encryption, so other machines could read its traffic; ` +
      'set `tls`, listen on 127.0.0.1, or allow it with `allowPlaintext`',
  )
}

class ListenerConnection implements AcceptedConnection {
  socket: Socket
  isSecure = false
  isAdmitted = false
  maxMessageBytes: number = maxLoginMessageBytes
  readonly #ctx: ListenerContext
  readonly #ip: string
  readonly #timer: Timer

  constructor(ctx: ListenerContext, socket: Socket, ip: string) {
    this.socket = socket
    this.#ctx = ctx
    this.#ip = ip
    this.#timer = ctx.clock.after(ctx.limits.loginTimeoutMs, () => this.socket.destroy())
  }

  get mayLogIn(): boolean {
    if (this.isSecure || isLoopback(this.#ip)) return true
    const { allowPlaintext: plaintextPolicy } = this.#ctx.options
    return typeof plaintextPolicy === 'function'
      ? plaintextPolicy(this.#ip)
      : plaintextPolicy === true
  }

  startTls(head?: Buffer): Socket {
    const plainSocket = this.socket.pause()
    if (head !== undefined && head.length > 0) plainSocket.unshift(head)
    const secureContext = this.#ctx.options.tls!()
    const tlsSocket = new TLSSocket(plainSocket, { isServer: true, secureContext })
    tlsSocket.disableRenegotiation()
    // Without a TLS server, only this event reports a failed handshake.
    for (const event of ['error', '_tlsError']) tlsSocket.on(event, () => tlsSocket.destroy())
    this.socket = tlsSocket.once('close', () => plainSocket.destroy())
    this.isSecure = true
    return tlsSocket
  }

  admit(isPasswordRight: () => boolean): LoginRefusal | undefined {
    const { name, accounts, limits, options } = this.#ctx
    if (!this.mayLogIn) return 'plaintext'
    const account = accounts.of(name, this.#ip)
    if (isFull(account.failureCount, limits.maxFailuresPerMinute)) return 'throttled'
    if (!isPasswordRight()) {
      if (isFull(++account.failureCount, limits.maxFailuresPerMinute)) {
        options.log.warn(
          `${name} temporarily refuses logins from ${this.#ip}: too many wrong passwords`,
        )
      }
      return 'password'
    }
    // MySQL's clients may log in again, as another user.
    if (this.isAdmitted) return undefined
    if (this.#ctx.admittedCount >= limits.maxConnections) return 'full'
    this.#ctx.admittedCount++
    this.isAdmitted = true
    this.maxMessageBytes = limits.maxMessageBytes
    this.#timer.cancel()
    return undefined
  }

  leave(): void {
    this.#timer.cancel()
    if (this.isAdmitted) this.#ctx.admittedCount--
  }
}

function ignore(): void {}
