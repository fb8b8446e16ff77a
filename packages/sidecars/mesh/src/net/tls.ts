/**
 * TLS towards clients and upstreams. The proxy loads this file only if its configuration has TLS.
 *
 * Node checks a client's certificate after the handshake, and cannot send an alert. So between two
 * sidecars the server sends one line first, which is empty or says why it refuses the client. The
 * client sends nothing before it, and can therefore repeat the request at another endpoint.
 */
import { constants } from 'node:crypto'
import { isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect, createSecureContext, createServer } from 'node:tls'
import type { PeerCertificate as VerifiedCertificate } from '@settee/kit/internal'
import { createTrustOptions, decodePem } from '@settee/kit/internal/pem'
import { parseCertificates, parsePrivateKey } from '@settee/kit/internal/pem'
import { describeCertificate, spiffeIdOf } from '@settee/wire/internal'
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls'
import { readValidityPeriod, type TlsFiles } from '@settee/wire/internal/secure'
import type { ClientTls, ServerTls } from '../config/model.ts'
import { sidecarAlpn, tlsOpenEvent, type OpeningError } from './opening.ts'
import { TrustDomains } from './spiffe.ts'

export interface TlsConnector {
  /** The socket emits {@link tlsOpenEvent} when it may be used; do not read before that. */
  connect(host: string, port: number, alpn: readonly string[]): TLSSocket
}

export interface TlsClient {
  readonly socket: TLSSocket
  /** The name in its verified certificate; otherwise empty. */
  readonly subject: string
  readonly certificate?: VerifiedCertificate
  /** Why it must be refused. */
  readonly problem: string | undefined
}

export interface TlsAcceptor {
  /** Fingerprints of the authorities for clients; empty if they need no certificate. */
  readonly authorities: readonly string[]
  /** Resolves after the handshake. Rejects, and closes the socket, if that fails. */
  accept(socket: Socket): Promise<TlsClient>
}

type TlsError = OpeningError & { code?: string; reason?: string }

const maxGreetingLength = 2000
const untrusted = 'is not from an authority in tls.ca'
const certificateProblems: Record<string, string> = {
  CERT_HAS_EXPIRED: 'has expired',
  CERT_NOT_YET_VALID: 'is not yet valid',
  CERT_SIGNATURE_FAILURE: untrusted,
  DEPTH_ZERO_SELF_SIGNED_CERT: untrusted,
  SELF_SIGNED_CERT_IN_CHAIN: untrusted,
  UNABLE_TO_GET_ISSUER_CERT: untrusted,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: untrusted,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: untrusted,
  INVALID_PURPOSE: 'is not meant for this side of a connection (extendedKeyUsage)',
}

/** @throws if a certificate or key is invalid. */
export function createTlsConnector(config: ClientTls): TlsConnector {
  const { serverName, ecdhCurve } = config
  const { ca, cert, key } = checkTlsFiles(config)
  const secureContext = createSecureContext({ cert, key, ecdhCurve, ...createTrustOptions(ca) })
  const domains = new TrustDomains(parseCertificates(ca))
  return {
    connect(host, port, alpn) {
      const name = serverName ?? host
      const hostName = isSpiffeId(name) ? host : name
      const socket = connect({
        host,
        port,
        secureContext,
        ...(isIP(hostName) === 0 && { servername: hostName }),
        // Plain TCP offers nothing, because a server may refuse a client with no common protocol.
        ...(alpn.length > 0 && { ALPNProtocols: [...new Set([sidecarAlpn, ...alpn])] }),
        checkServerIdentity: (_host, peer) =>
          checkName(name, peer as DetailedPeerCertificate, domains),
      })
      socket.setNoDelay(true).on('error', (error: TlsError) => {
        explainToClient(error, socket)
        socket.destroy()
      })
      socket.once('secureConnect', () => {
        if (socket.alpnProtocol === sidecarAlpn) return readGreeting(socket)
        if (alpn.length > 0) socket.prependOnceListener('end', () => reportSilentClose(socket))
        socket.emit(tlsOpenEvent)
      })
      return socket
    },
  }
}

/**
 * @param alpn the protocols that the listener serves, the preferred one first. With none, it
 *   ignores the client's offer.
 * @throws if a certificate or key is invalid.
 */
export function createTlsAcceptor(config: ServerTls, alpn: readonly string[]): TlsAcceptor {
  const { ca, cert, key } = checkTlsFiles(config)
  const authorities = parseCertificates(ca)
  const domains = new TrustDomains(authorities)
  const waiting = new Map<string, PromiseWithResolvers<TlsClient>>()
  // The server does not say which of the plain sockets a TLS socket belongs to.
  const keyOf = (socket: Socket): string =>
    `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`
  // A client that offers only other protocols is not refused, because its first bytes decide.
  const ALPNCallback = ({ protocols }: { protocols: string[] }): string | undefined =>
    alpn.find((one) => protocols.includes(one)) ?? protocols[0]
  const server = createServer({
    cert,
    key,
    ecdhCurve: config.ecdhCurve,
    ...createTrustOptions(ca),
    // A resumed session lacks the chain that shows the trust domain.
    ...(domains.isRestricted && { secureOptions: constants.SSL_OP_NO_TICKET }),
    requestCert: ca !== undefined,
    rejectUnauthorized: false,
    ...(alpn.length > 0 && { ALPNCallback }),
  })
  server.on('secureConnection', (socket) => {
    const result = waiting.get(keyOf(socket))
    if (result === undefined) return void socket.destroy()
    socket.allowHalfOpen = true
    const client =
      ca === undefined ? { subject: '', problem: undefined } : identify(socket, domains)
    // A renegotiation could change the certificate, and costs a handshake that no limit counts.
    socket.on('error', () => socket.destroy()).disableRenegotiation()
    result.resolve({ socket, ...client })
  })
  server.on('tlsClientError', (error: TlsError, socket) => {
    // The socket may already have forgotten its addresses.
    const plain = (socket as { _parent?: Socket })._parent ?? socket
    waiting.get(keyOf(plain))?.reject(new Error(error.reason ?? error.message))
    socket.destroy()
  })
  return {
    authorities: authorities.map(({ fingerprint256 }) => fingerprint256),
    accept(socket) {
      const result = Promise.withResolvers<TlsClient>()
      const id = keyOf(socket)
      const closed =
        "the client has closed the connection, perhaps because it does not trust the listener's certificate"
      waiting.set(id, result)
      socket.once('close', () => result.reject(new Error(closed)))
      // The TLS socket inherits this. A client that ends its side cannot finish the handshake.
      socket.allowHalfOpen = false
      server.emit('connection', socket)
      return result.promise.finally(() => waiting.delete(id))
    },
  }
}

/**
 * Returns the files as standard PEM. OpenSSL would accept all the mistakes for which this throws,
 * and then fail each handshake or trust others.
 */
export function checkTlsFiles(files: TlsFiles): TlsFiles {
  const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((name) => {
    const text = files[name]
    return text === undefined ? undefined : decodePem(text, `tls.${name}`)
  })
  if ((cert === undefined) !== (key === undefined))
    throw new Error('cert and key are needed together')
  const chain = parseCertificates(cert)
  parseCertificates(ca)
  chain.forEach(readValidityPeriod)
  if (chain[0]?.checkPrivateKey(parsePrivateKey(key!)) !== false) return { ca, cert, key }
  throw new Error('the key does not match the certificate')
}

/** `authorized` is not enough, because a resumed session has it even without a certificate. */
function identify(socket: TLSSocket, domains: TrustDomains): Omit<TlsClient, 'socket'> {
  const peer = socket.getPeerCertificate(domains.isRestricted) as DetailedPeerCertificate | null
  if (peer?.raw === undefined) return { subject: '', problem: 'the client has sent no certificate' }
  const subject = String(peer.subject?.CN ?? peer.subjectaltname ?? '')
  const code = String(socket.authorizationError)
  const problem = socket.authorized
    ? domains.findProblem(peer)
    : `${certificateProblems[code] ?? 'is invalid'} (${code})`
  if (problem === undefined) return { subject, certificate: describeCertificate(peer), problem }
  const name = JSON.stringify((spiffeIdOf(peer.subjectaltname) ?? subject).slice(0, 100))
  return { subject: '', problem: `the client's certificate ${name} ${problem}` }
}

function isSpiffeId(name: string): boolean {
  return name.startsWith('spiffe://')
}

function checkName(
  name: string,
  peer: DetailedPeerCertificate,
  domains: TrustDomains,
): Error | undefined {
  const hasName = isSpiffeId(name)
    ? spiffeIdOf(peer.subjectaltname) === name
    : checkServerIdentity(name, peer) === undefined
  const names = String(peer.subjectaltname ?? peer.subject?.CN).slice(0, 200)
  const problem = hasName
    ? domains.findProblem(peer)
    : `is for ${names}, not for "${name}"; set tls.serverName to one of its names`
  return problem === undefined
    ? undefined
    : new Error(`TLS has failed: the server's certificate ${problem}`)
}

function explainToClient(error: TlsError, socket: TLSSocket): void {
  const { code = '', reason = error.message } = error
  if (code in certificateProblems) {
    error.message = `TLS has failed: the server's certificate ${certificateProblems[code]} (${code})`
  } else if (/_ALERT_.*(?:CERTIFICATE|UNKNOWN_CA|ACCESS_DENIED|DECRYPT_ERROR)/.test(code)) {
    // With TLS 1.3, this arrives after the client has finished its handshake and sent a request.
    error.message = `TLS has failed: the server has refused the sidecar's certificate (${reason}); check tls.cert`
    error.isRefusal = socket.bytesRead === 0
  } else if (code === 'ERR_SSL_WRONG_VERSION_NUMBER' || code === 'ERR_SSL_PACKET_LENGTH_TOO_LONG') {
    error.message = 'TLS has failed: the server does not use TLS on this port'
  } else if (code.startsWith('ERR_SSL_')) error.message = `TLS has failed: ${reason}`
  else if ((code === 'ECONNRESET' || code === 'EPIPE') && 'syscall' in error) {
    if (socket.authorized && socket.bytesRead === 0) error.message += `; ${silentClose}`
  }
}

const silentClose =
  "the server has closed the TLS connection without sending anything, perhaps because it refuses the sidecar's certificate"

/** A Node server refuses a certificate in this way. So may a crash, so the request may have run. */
function reportSilentClose(socket: TLSSocket): void {
  if (socket.bytesRead === 0 && !socket.writableEnded) socket.destroy(new Error(silentClose))
}

function readGreeting(socket: TLSSocket): void {
  let text = ''
  const onEnd = (): void => void socket.destroy(new Error('the server has closed the connection'))
  const onData = (chunk: Buffer): void => {
    if (text === '' && chunk[0] === 10) {
      socket.off('data', onData).off('end', onEnd).pause()
      if (chunk.length > 1) socket.unshift(chunk.subarray(1))
      return void socket.emit(tlsOpenEvent)
    }
    text += chunk.toString()
    if (!text.includes('\n') && text.length < maxGreetingLength) return
    const reason = text.slice(0, maxGreetingLength).split(/\p{Cc}/u, 1)[0]
    socket.destroy(new Error(`TLS has failed: ${reason}`))
  }
  socket.on('data', onData).on('end', onEnd)
}
