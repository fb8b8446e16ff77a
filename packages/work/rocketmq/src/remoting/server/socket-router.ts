/** Tells TLS from plaintext by the first byte of a connection, so that one port serves both. */
import type { Socket } from 'node:net'
import { createSecureContext, TLSSocket, type SecureContext } from 'node:tls'
import type { Clock } from '@settee/kit/internal'
import { originOf, peekFirstByte, type Origin } from '@settee/wire/internal'
import { createCertificate, proxyHeaderLength } from '@settee/wire/internal/secure'

const tlsHandshake = 0x16
/** A gRPC client sends nothing without `h2`, and could then not be told that the port is wrong. */
const offeredProtocols = ['h2', 'http/1.1']

export class SocketRouter {
  readonly #clock: Clock
  readonly #maxWaitMs: number
  readonly #waiting = new Set<Socket>()
  readonly #tlsOrigins = new WeakMap<Socket, Origin>()
  #secureContext: SecureContext | undefined

  constructor(clock: Clock, maxWaitMs: number) {
    this.#clock = clock
    this.#maxWaitMs = maxWaitMs
  }

  /**
   * If the process has a certificate, its admission control has done the handshake. Otherwise this
   * uses a self-signed one, which RocketMQ's clients accept by default.
   */
  route(socket: Socket, serve: (socket: Socket) => void): void {
    const timer = this.#clock.after(this.#maxWaitMs, () => socket.destroy())
    const endWait = (): void => {
      timer.cancel()
      this.#waiting.delete(socket.off('close', endWait))
    }
    this.#waiting.add(socket.on('error', () => {}).once('close', endWait))
    const onByte = (byte: number): void => {
      if (socket.destroyed) return
      endWait()
      serve(byte === tlsHandshake ? this.#decrypt(socket) : socket)
    }
    peekFirstByte(socket, onByte, proxyHeaderLength)
  }

  /** The origin of a socket that {@link route} has passed on. */
  originOf(socket: Socket): Origin {
    return this.#tlsOrigins.get(socket) ?? originOf(socket)
  }

  stop(): void {
    for (const socket of this.#waiting) socket.destroy()
  }

  #decrypt(socket: Socket): Socket {
    const secureContext = (this.#secureContext ??= createSecureContext(createCertificate('settee')))
    const origin = { ...originOf(socket), isSecure: true }
    const options = { isServer: true, secureContext, ALPNProtocols: offeredProtocols }
    const tlsSocket = new TLSSocket(socket, options)
    tlsSocket.disableRenegotiation()
    this.#tlsOrigins.set(tlsSocket, origin)
    return tlsSocket
  }
}
