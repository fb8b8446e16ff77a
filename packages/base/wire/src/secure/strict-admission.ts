/**
 * Admission control for a process that other machines can reach. A server receives a connection
 * only after these steps:
 *
 *     accepted ─► limits of its address ─► first byte ─┬─ handshake ─┬─► access check ─► server
 *                                                      └─ plaintext ─┤
 *     forwarded by another node, with its origin ────────────────────┘
 */
import type { ServerResponse } from 'node:http'
import { isIP, type Server, type Socket, type TcpNetConnectOpts } from 'node:net'
import { checkServerIdentity, connect, createServer, type TLSSocket } from 'node:tls'
import type { Access, Clock } from '@settee/kit/internal'
import {
  Admission,
  uncountedRequests,
  originOf,
  setOrigin,
  type AdmissionRequest,
  type Origin,
  type Trust,
} from '../admission.ts'
import { describeCertificate, fingerprintOf, isCertificateRevoked } from '../caller.ts'
import { assertMayBind, isLoopback } from '../listener.ts'
import { Accounts, isFull, type AddressLimits } from './accounts.ts'
import { CertifiedSockets } from './certified-sockets.ts'
import type { Credentials } from './credentials.ts'
import { createAgent, fetchOver } from './fetch-over.ts'
import { Networks } from './networks.ts'
import { peekFirstByte } from '../peek.ts'
import { dialedSockets } from '../refused-connection.ts'
import { proxyHeaderLength } from './proxy-header.ts'
import type { TlsRole } from './tls-trial.ts'

/** The reasons to refuse a connection, with the explanation for the log. "It" is the client. */
export const refusals = {
  connections: 'it has too many connections; see --admission.max-connections',
  rate: 'it connects too often; see --admission.max-connects',
  failures: 'it has sent too many wrong tokens or passwords; see --admission.max-failures',
  pipelining: 'it sends HTTP requests without waiting for the responses',
  slow: 'its handshake takes too long; see --admission.handshake-limit',
  handshake:
    'it disconnected during the handshake; see its own log for the cause, such as a timeout on an overloaded machine',
  plaintext: 'it does not use TLS, and is not listed in --allow-plaintext',
  certificate: 'it has no valid certificate issued by --tls.ca',
  revoked: 'its certificate has been revoked',
  remote: 'another node forwarded it to a port that listens only on loopback here; see --host',
} as const

/** A key of {@link refusals}. */
export type Refusal = keyof typeof refusals

/** The options of {@link StrictAdmission}. */
export interface StrictAdmissionOptions extends AddressLimits {
  /** If undefined, TLS is off, and only loopback and the networks of `plaintext` are admitted. */
  readonly credentials: Credentials | undefined
  /**
   * The name that a server's certificate must contain when the server is called by IP address. If
   * empty, the certificate must contain that IP address.
   */
  readonly name: string
  /** The value of `--allow-plaintext`. */
  readonly plaintext: string
  /**
   * The listeners that check a token or password themselves. All others require a client
   * certificate.
   */
  readonly listenersWithSecret: readonly string[]
  readonly handshakeLimitMs: number
  readonly clock: Clock
}

interface GuardedServer {
  readonly listenerName: string
  readonly host: string
  readonly server: Server
  /** Sockets that have not been passed to the server yet. */
  readonly waiting: Set<Socket>
  readonly serve: (socket: Socket) => void
}

/**
 * The limit of listeners per socket event. TLS and a pipeline in each direction exceed Node's
 * default of ten, which would cause a warning.
 */
const maxListeners = 20
/**
 * The limit of pending responses per connection: one for the current request and one for the next.
 * The limit is low because on a follower each pending response needs a tunnel.
 */
const maxPendingResponses = 2
const tlsHandshake = 0x16
/**
 * On this listener a single address forwards all clients of another node, so admitted connections
 * are exempt from the per-address limits.
 */
const clusterListener = 'cluster'
/**
 * On this listener status 401 is not counted as a failure. Its callers usually share the address of
 * a proxy, so one of them could otherwise lock out all others.
 */
const publicListener = 'http-api'
/** A process with one of these listeners dials its peers, also those that join later. */
const peerListeners = [clusterListener, 'raft']

/** Admission control with TLS, access checks and limits per client address. */
export class StrictAdmission extends Admission {
  /** Called for each refused connection; `detail` is OpenSSL's error code, or empty. */
  onRefused: (reason: Refusal, listenerName: string, ip: string, detail: string) => void = ignore
  readonly #options: StrictAdmissionOptions
  readonly #networks: Networks
  readonly #accounts: Accounts
  readonly #certified = new CertifiedSockets()
  readonly #guardedServers = new Map<string, GuardedServer>()
  readonly #pendingResponses = new WeakMap<Socket, Set<ServerResponse>>()
  /**
   * The pending handshakes. The key is the local and remote address of the connection, because a
   * TLS socket of Node does not expose the socket that it wraps.
   */
  readonly #handshakes = new Map<string, (socket: TLSSocket) => void>()
  /** Browsers offer both protocols and get HTTP/1.1; gRPC clients offer only h2. */
  readonly #tls = createServer({
    requestCert: true,
    rejectUnauthorized: false,
    ALPNProtocols: ['http/1.1', 'h2'],
  })
  /** The roles in which this process presents its certificate. */
  readonly #roles = new Set<TlsRole>()
  #credentials: Credentials | undefined

  /** @throws SETTEE_WIRE_BAD_OPTION. */
  constructor(options: StrictAdmissionOptions) {
    super()
    this.#options = options
    this.#networks = new Networks(options.plaintext)
    this.#accounts = new Accounts(options, options.clock)
    if (options.credentials !== undefined) this.#applyCredentials(options.credentials)
    this.#tls.on('tlsClientError', (_error, socket) => socket.destroy())
    this.#tls.on('secureConnection', (socket) => {
      const onSecure = this.#handshakes.get(connectionKeyOf(socket.on('error', ignore)))
      // Renegotiation is disabled, because each one costs a handshake that no limit would count.
      socket.setMaxListeners(maxListeners).disableRenegotiation()
      if (onSecure === undefined) socket.destroy()
      else onSecure(socket)
    })
  }

  get credentials(): Credentials | undefined {
    return this.#credentials
  }

  override get isStrict(): boolean {
    return true
  }

  override get scheme(): 'http' | 'https' {
    return this.#credentials?.own === undefined ? 'http' : 'https'
  }

  /** Records a use of the certificate outside of this class, so that renewed files are tried for it. */
  addRole(role: TlsRole): void {
    this.#roles.add(role)
  }

  /**
   * Reloads the TLS files for new connections, unless they fail in a role in which this process uses
   * them and the current files work. Open connections are not affected.
   * @param warn receives the problems of files that are taken.
   * @returns whether the files have changed.
   * @throws SETTEE_WIRE_BAD_OPTION; the previous credentials then stay in use.
   */
  async renew(warn: (problem: string) => void = ignore): Promise<boolean> {
    const newCredentials = await this.#credentials?.reread()
    if (newCredentials === undefined || newCredentials === this.#credentials) return false
    const unusedRoles = (['server', 'client'] as const).filter((role) => !this.#roles.has(role))
    const problems = [
      ...(await newCredentials.tryAgainst(this.#credentials, this.#roles)),
      ...(await newCredentials.tryAgainst(undefined, unusedRoles)),
    ]
    this.#applyCredentials(newCredentials)
    for (const problem of problems) warn(problem)
    return true
  }

  #applyCredentials(credentials: Credentials): void {
    this.#tls.setSecureContext({ ...credentials.reveal(), ...credentials.trust })
    this.#credentials = credentials
    this.agent ??= createAgent(this)
  }

  override guard(server: Server, listenerName: string, host: string): void {
    assertMayBind(listenerName, host, this.scheme === 'https' || this.#networks.has(listenerName))
    super.guard(server, listenerName, host)
    this.#roles.add('server')
    if (peerListeners.includes(listenerName)) this.#roles.add('client')
    // A server that retries on another port is already guarded.
    if (Object.hasOwn(server, 'emit')) return
    const emit = server.emit.bind(server) as (event: string, ...values: unknown[]) => boolean
    const close = server.close.bind(server)
    const serve = (socket: Socket): void => void emit('connection', socket)
    const guardedServer = { listenerName, host, server, serve, waiting: new Set<Socket>() }
    this.#guardedServers.set(listenerName, guardedServer)
    // Intercepts the event, so that no event listener, whenever it was added, gets an unchecked
    // socket.
    server.emit = (event: string, ...values: unknown[]) => {
      if (event === 'request' && !this.#trackResponse(listenerName, values[1] as ServerResponse))
        return true
      if (event !== 'connection') return emit(event, ...values)
      this.#onConnection(guardedServer, values[0] as Socket)
      return true
    }
    server.close = (onClosed) => {
      for (const socket of guardedServer.waiting) socket.destroy()
      return close(onClosed)
    }
  }

  override enter(listenerName: string, socket: Socket, origin: Origin): void {
    this.#admit(this.#guardedServers.get(listenerName)!, socket, origin)
  }

  override followRevocations(access: Pick<Access, 'isRevoked' | 'onChange'>): void {
    this.#certified.isRevoked = (certificate) => isCertificateRevoked(access, certificate)
    access.onChange(() => this.#certified.closeRevoked())
    this.#certified.closeRevoked()
  }

  override markAsNode(socket: Socket): void {
    this.#certified.markAsNode(socket)
  }

  override isOwnCertificate(fingerprint: string): boolean {
    const own = this.#credentials?.own
    return (own && fingerprintOf(own)) === fingerprint || this.#certified.hasNode(fingerprint)
  }

  override countFailure(listenerName: string, address: string): void {
    const ip = normalizeIp(address)
    const account = this.#accounts.of(listenerName, ip)
    const limit = this.#options.maxFailuresPerMinute
    // The count is capped, so that the block after a burst of failures ends within two minutes.
    account.failureCount = Math.min(account.failureCount + 1, 2 * limit)
    if (!isFull(account.failureCount, limit)) return
    for (const socket of account.anonymous) this.#refuse('failures', listenerName, socket, ip)
  }

  /** @returns whether the request is to be served. */
  #trackResponse(listenerName: string, response: ServerResponse): boolean {
    const { socket } = response.req
    const ip = normalizeIp(socket.remoteAddress ?? '')
    if (socket.destroyed) return false
    const pendingResponses = this.#pendingResponses.get(socket) ?? new Set<ServerResponse>()
    const settle = (pendingResponse: ServerResponse): void => {
      const isCounted =
        listenerName !== publicListener && !uncountedRequests.has(pendingResponse.req)
      const hasFailed = pendingResponse.statusCode === 401 && isCounted
      if (pendingResponses.delete(pendingResponse) && hasFailed) this.countFailure(listenerName, ip)
    }
    // A failed login counts even if the connection closes before the response is sent, because a
    // correct guess would have taken effect.
    if (!this.#pendingResponses.has(socket))
      this.#pendingResponses.set(
        socket.once('close', () => pendingResponses.forEach(settle)),
        pendingResponses,
      )
    pendingResponses.add(response.once('finish', () => settle(response)))
    if (pendingResponses.size > maxPendingResponses)
      this.#refuse('pipelining', listenerName, socket, ip)
    return !socket.destroyed
  }

  #onConnection(guardedServer: GuardedServer, socket: Socket): void {
    const { listenerName, server } = guardedServer
    const { maxConnections, maxConnectsPerSecond } = this.#options
    const origin = originOf(socket.on('error', ignore).setMaxListeners(maxListeners))
    const ip = normalizeIp(origin.remoteAddress)
    const account = this.#accounts.of(listenerName, ip)
    // One address may use at most half of the server's connections.
    const connectionLimit = Math.min(maxConnections, (server.maxConnections || Infinity) / 2)
    if (isFull(account.connectionCount, connectionLimit))
      return this.#refuse('connections', listenerName, socket, ip)
    if (isFull(account.connectCount, maxConnectsPerSecond)) {
      return this.#refuse('rate', listenerName, socket, ip)
    }
    account.connectCount++
    account.connectionCount++
    const release = (): void => {
      account.connectionCount--
    }
    socket.once('close', release)
    this.#negotiate(guardedServer, socket, ip, (tlsSocket) => {
      const verifiedOrigin = { ...origin, ...(tlsSocket && identityOf(tlsSocket)) }
      if (
        !this.#admit(guardedServer, tlsSocket ?? socket, verifiedOrigin) ||
        listenerName !== clusterListener
      )
        return
      socket.off('close', release)
      release()
      account.connectCount--
    })
  }

  #negotiate(
    guardedServer: GuardedServer,
    socket: Socket,
    ip: string,
    onNegotiated: (tlsSocket?: TLSSocket) => void,
  ): void {
    if (this.scheme === 'http') return onNegotiated()
    const { listenerName, waiting } = guardedServer
    const connectionKey = connectionKeyOf(socket)
    const settle = (): boolean => {
      timer.cancel()
      stopReading()
      waiting.delete(socket.off('close', onClose))
      return this.#handshakes.delete(connectionKey)
    }
    // A client that disconnects without sending a byte is a health probe, and is not reported.
    const onClose = (): void => {
      if (settle()) this.onRefused('handshake', listenerName, ip, '')
    }
    const finishNegotiation = (tlsSocket?: TLSSocket): void => {
      settle()
      onNegotiated(tlsSocket)
    }
    const timer = this.#options.clock.after(this.#options.handshakeLimitMs, () => {
      // A client without TLS may connect long before it sends its first byte.
      if (!settle() && this.#networks.includes(listenerName, ip)) onNegotiated()
      else this.#refuse('slow', listenerName, socket, ip)
    })
    const onFirstByte = (byte: number): void => {
      if (byte !== tlsHandshake) return finishNegotiation()
      this.#handshakes.set(connectionKey, finishNegotiation)
      this.#tls.emit('connection', socket)
    }
    const stopReading = peekFirstByte(socket, onFirstByte, proxyHeaderLength)
    waiting.add(socket.once('close', onClose))
  }

  #admit(guardedServer: GuardedServer, socket: Socket, origin: Origin): boolean {
    const ip = normalizeIp(origin.remoteAddress)
    const reason = this.#findRefusal(guardedServer, origin, ip)
    if (reason !== undefined) {
      this.#refuse(reason, guardedServer.listenerName, socket, ip)
      return false
    }
    if (origin.subject === undefined) {
      const { anonymous } = this.#accounts.of(guardedServer.listenerName, ip)
      anonymous.add(socket.once('close', () => anonymous.delete(socket)))
    }
    if (origin.certificate !== undefined) {
      const onRevoked = (): void => this.#refuse('revoked', guardedServer.listenerName, socket, ip)
      this.#certified.add(socket, { certificate: origin.certificate, onRevoked })
    }
    setOrigin(socket, origin)
    guardedServer.serve(socket)
    return true
  }

  #findRefusal(
    { listenerName, host }: GuardedServer,
    { isSecure, subject, certificate }: Origin,
    ip: string,
  ): Refusal | undefined {
    const { listenersWithSecret, maxFailuresPerMinute } = this.#options
    // Refuse remote clients that were forwarded to a server on loopback, because that server may
    // have been started without a secret.
    if (isLoopback(host) && !isLoopback(ip)) return 'remote'
    if (certificate && this.#certified.isRevoked(certificate)) return 'revoked'
    if (subject !== undefined) return undefined
    if (isFull(this.#accounts.of(listenerName, ip).failureCount, maxFailuresPerMinute))
      return 'failures'
    if (this.#networks.includes(listenerName, ip)) return undefined
    if (isSecure === true)
      return listenersWithSecret.includes(listenerName) ? undefined : 'certificate'
    // With TLS, loopback is not trusted, because behind a sidecar every client comes from loopback.
    return this.scheme === 'http' && isLoopback(ip) ? undefined : 'plaintext'
  }

  #refuse(reason: Refusal, listenerName: string, socket: Socket, ip: string): void {
    const { authorizationError } = socket as Partial<TLSSocket>
    socket.destroy()
    this.onRefused(
      reason,
      listenerName,
      ip,
      String((reason === 'certificate' && authorizationError) || ''),
    )
  }

  override trustFor(host: string): Trust | undefined {
    if (this.#credentials === undefined) return undefined
    const servername = isIP(host) === 0 ? host : this.#options.name
    return { ...this.#credentials.trust, servername, rejectUnauthorized: true }
  }

  override connect(options: TcpNetConnectOpts, kind?: string): Socket {
    const { host = 'localhost' } = options
    const credentials = this.#credentials
    if (credentials === undefined || (kind !== undefined && this.#networks.names(kind, host))) {
      return super.connect(options)
    }
    this.#roles.add('client')
    const isLocalHost = isLoopback(host) || host === '0.0.0.0' || host === '::'
    const socket = connect({
      ...options,
      ...this.trustFor(host),
      secureContext: credentials.context,
      // Node calls this only after a full handshake, so no session may be passed to `connect`.
      checkServerIdentity: (name, peerCertificate) => {
        const certificate = describeCertificate(peerCertificate)
        const createError = () => new Error(`the certificate of ${host} has been revoked`)
        if (this.#certified.isRevoked(certificate)) return createError()
        const onRevoked = (): void => void socket.destroy(createError())
        this.#certified.add(socket, { certificate, onRevoked })
        // Skip the host name check if a local server presents this process's own certificate. A
        // process calls its own ports by addresses that no certificate contains.
        return isLocalHost && credentials.own?.raw.equals(peerCertificate.raw)
          ? undefined
          : checkServerIdentity(name, peerCertificate)
      },
    })
    dialedSockets.set(socket, credentials.own)
    return socket.setNoDelay(true).setMaxListeners(maxListeners)
  }

  /** With TLS, it rejects an `http:` URL. */
  override fetch(url: string, init: AdmissionRequest): Promise<Response> {
    return this.agent === undefined ? super.fetch(url, init) : fetchOver(this.agent, url, init)
  }
}

function identityOf(socket: TLSSocket): Pick<Origin, 'isSecure' | 'subject' | 'certificate'> {
  // Read the certificate instead of relying on `authorized`, because a resumed session may count as
  // authorized even if the client has never presented a certificate.
  const peerCertificate = socket.authorized ? socket.getPeerCertificate() : undefined
  const subject = peerCertificate?.subject?.CN ?? peerCertificate?.subjectaltname
  if (subject === undefined) return { isSecure: true }
  const certificate = describeCertificate(peerCertificate!)
  return { isSecure: true, subject: String(subject), certificate }
}

function connectionKeyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`
}

/** A port on `::` reports IPv4 clients as `::ffff:…`, and some listeners write IPv6 in brackets. */
function normalizeIp(address: string): string {
  return address.replaceAll(/[[\]]/g, '').replace(/^::ffff:(?=\d+\.)/, '')
}

function ignore(): void {}
