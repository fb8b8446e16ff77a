/** TLS towards clients and upstreams. The proxy loads this file only if its configuration has TLS. */
import { isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect, createSecureContext, createServer } from 'node:tls'
import type { PeerCertificate, TLSSocket } from 'node:tls'
import type { ClientTls, ServerTls } from '../config/model.ts'

export interface TlsConnector {
  connect(host: string, port: number, alpn: readonly string[]): TLSSocket
}

export interface TlsAcceptor {
  /** Resolves after the handshake. Rejects, and closes the socket, if the client is refused. */
  accept(socket: Socket): Promise<TLSSocket>
}

/** @throws if a certificate or key is invalid. */
export function createTlsConnector({ ca, cert, key, serverName }: ClientTls): TlsConnector {
  const secureContext = createSecureContext({ ca, cert, key })
  return {
    connect(host, port, alpn) {
      const name = serverName ?? host
      return connect({
        host,
        port,
        secureContext,
        ...(isIP(name) === 0 && { servername: name }),
        ...(alpn.length > 0 && { ALPNProtocols: [...alpn] }),
        checkServerIdentity: (_host: string, peer: PeerCertificate) =>
          checkServerIdentity(name, peer),
      }).setNoDelay(true)
    },
  }
}

/**
 * @param alpn the protocols that the listener serves, the preferred one first.
 * @throws if a certificate or key is invalid.
 */
export function createTlsAcceptor(
  { ca, cert, key }: ServerTls,
  alpn: readonly string[],
): TlsAcceptor {
  const waiting = new Map<string, PromiseWithResolvers<TLSSocket>>()
  const keyOf = (socket: Socket): string =>
    `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`
  const server = createServer({
    ca,
    cert,
    key,
    requestCert: ca !== undefined,
    rejectUnauthorized: false,
    // A client that offers only other protocols is not refused, because its first bytes decide.
    ALPNCallback: ({ protocols }) => alpn.find((one) => protocols.includes(one)) ?? protocols[0],
  })
  server.on('secureConnection', (socket) => {
    const result = waiting.get(keyOf(socket))
    if (result !== undefined && (ca === undefined || socket.authorized))
      return result.resolve(socket)
    result?.reject(
      new Error(`its certificate is not accepted (${String(socket.authorizationError)})`),
    )
    socket.destroy()
  })
  server.on('tlsClientError', (error, socket) => {
    waiting.get(keyOf(socket))?.reject(error)
    socket.destroy()
  })
  return {
    accept(socket) {
      const result = Promise.withResolvers<TLSSocket>()
      const id = keyOf(socket)
      waiting.set(id, result)
      socket.once('close', () => result.reject(new Error('the client has closed the connection')))
      server.emit('connection', socket)
      return result.promise.finally(() => waiting.delete(id))
    },
  }
}
