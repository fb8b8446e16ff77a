/**
 * Admission control: every connection to a port of the process passes through it before it is
 * served.
 */
import type { IncomingMessage } from 'node:http'
import type { Agent } from 'node:https'
import { connect, type Server, type Socket, type TcpNetConnectOpts } from 'node:net'
import {
  callOutsideTransaction,
  skipsPropagation,
  type Access,
  type PeerCertificate,
} from '@settee/kit/internal'
import { formatAddress, type AddressFinder } from './address.ts'
import { dialedSockets } from './refused-connection.ts'

/** Where a connection comes from, even if another process has forwarded it. */
export interface Origin {
  readonly remoteAddress: string
  readonly remotePort: number
  /** `host:port` that the client has connected to. */
  readonly entry: string
  /** @internal True if the client has dialed the second port of the listener at `entry`. */
  readonly isSecondPort?: boolean
  /** True if the client uses TLS. */
  readonly isSecure?: boolean
  /** The common name in the client's certificate, if an authority of `--tls.ca` has signed it. */
  readonly subject?: string
  /** Set together with `subject`. */
  readonly certificate?: PeerCertificate
}

const origins = new WeakMap<Socket, Origin>()

/** Returns the origin of an accepted connection. */
export function originOf(socket: Socket): Origin {
  const { remoteAddress = '', remotePort = 0, localAddress = '', localPort = 0 } = socket
  const entry = formatAddress(localAddress, localPort)
  return origins.get(socket) ?? { remoteAddress, remotePort, entry }
}

export function setOrigin(socket: Socket, origin: Origin): void {
  origins.set(socket, origin)
  Object.defineProperties(socket, {
    remoteAddress: { value: origin.remoteAddress, configurable: true },
    remotePort: { value: origin.remotePort, configurable: true },
  })
}

/** Requests whose status 401 is not counted as a failure, because they cannot be a guess. */
export const uncountedRequests = new WeakSet<IncomingMessage>()

/** The options of {@link Admission.fetch}, a subset of those of `fetch`. */
export interface AdmissionRequest {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal?: AbortSignal
}

/** The options of `https.request` that verify a server. They can be sent to a worker thread. */
export interface Trust {
  readonly ca: string | undefined
  readonly allowPartialTrustChain?: true
  readonly servername: string
  readonly rejectUnauthorized: true
}

/**
 * The admission control of a process, available as `ctx.admission`. This base class is for loopback
 * and admits every connection; see `StrictAdmission`.
 */
export class Admission {
  /** The agent for `https.request` to another process; undefined without TLS. */
  agent: Agent | undefined
  readonly #servers = new Map<string, Server>()

  /** Whether clients are checked, so that other machines may be allowed to connect. */
  get isStrict(): boolean {
    return false
  }

  /** The URL scheme of the process's HTTP listeners. */
  get scheme(): 'http' | 'https' {
    return 'http'
  }

  /** Puts `server` under admission control. `listen` calls this. */
  guard(server: Server, listenerName: string, _host: string): void {
    this.#servers.set(listenerName, server)
  }

  isOpen(listenerName: string): boolean {
    return this.#servers.get(listenerName)?.listening === true
  }

  /**
   * Passes a connection that another process has admitted and forwarded to the named listener,
   * which must be open.
   */
  enter(listenerName: string, socket: Socket, origin: Origin): void {
    setOrigin(socket, origin)
    this.#servers.get(listenerName)!.emit('connection', socket)
  }

  /**
   * Records that a client sent a wrong token or password. HTTP status 401 is counted automatically.
   */
  countFailure(_listenerName: string, _ip: string): void {}

  /** From now on, refuses and closes the connections of peers whose certificate is revoked. */
  followRevocations(_access: Pick<Access, 'isRevoked' | 'onChange'>): void {}

  /** Declares that a socket of {@link connect} leads to another node of this cluster. */
  markAsNode(_socket: Socket): void {}

  /** Whether this process, or a node of its cluster that it is connected to, uses the certificate. */
  isOwnCertificate(_fingerprint: string): boolean {
    return false
  }

  /**
   * Opens a connection to another process. With TLS it is ready at `secureConnect`, and nothing is
   * sent before the server is verified.
   * @param _kind the name under which `--allow-plaintext` may list such servers.
   */
  connect(options: TcpNetConnectOpts, _kind?: string): Socket {
    const socket = connect({ noDelay: true, ...options })
    dialedSockets.set(socket, undefined)
    return socket
  }

  /** Sends an HTTP request to another process. Rejects as `fetch` does. */
  fetch(url: string, init: AdmissionRequest): Promise<Response> {
    const ownInit = { ...init, [skipsPropagation]: true }
    return callOutsideTransaction(() => fetch(url, ownInit))
  }

  /** The TLS options for a connection to the host; undefined without TLS. */
  trustFor(_host: string): Trust | undefined {
    return undefined
  }

  /**
   * Returns a value for the `address` option of any client. A client with that value connects to
   * `address` through this admission control.
   */
  to(address: string): AddressFinder {
    return Object.assign(async () => address, { admission: this })
  }
}
