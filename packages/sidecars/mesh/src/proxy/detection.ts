/** A connection whose protocol is not yet known. It ends TLS, and passes the link on. */
import type { Socket } from 'node:net'
import { messageOf } from '@settee/kit/internal'
import type { Protocol } from '../config/model.ts'
import { detectProtocol } from '../core/detect.ts'
import { Link } from '../net/link.ts'
import { sidecarAlpn } from '../net/opening.ts'
import { callersOf } from './access-control.ts'
import { LinkDownstream, type Downstream } from './downstream.ts'
import type { ServeProtocol, Source } from './listener-state.ts'
import { encodeRefusal } from './refusal.ts'

/**
 * Serves a new connection.
 * @param protocol of a connection that comes from another process, which has already detected it.
 */
export function serveConnection(link: Link, source: Source, protocol?: Protocol): void {
  const detection = new Detection(link, source)
  source.listener.accessLog?.onConnection(source, link.socket)
  const { protocols } = source.listener.config
  const needsTls = source.listener.tls !== undefined && source.tls === undefined
  const isTcpOnly = protocols.length === 1 && protocols[0] === 'tcp' && !needsTls
  if (protocol !== undefined || isTcpOnly) detection.passOn(protocol ?? 'tcp')
}

class Detection extends LinkDownstream {
  readonly protocol = undefined
  protected readonly isBusy = false
  /** When the sweeps first saw bytes that do not yet show the protocol. */
  #waitingSinceMs: number | undefined
  /** Ends the TLS handshake or the loading of a protocol, while one of them is running. */
  #abort: (() => void) | undefined
  /** Whether the operator has been told why the connection ends. */
  #isReported = false

  get mobility(): Downstream['mobility'] {
    if (!this.link.canMove) return 'never'
    return this.#abort === undefined ? 'now' : 'later'
  }

  onData(bytes: Buffer, end: number): number {
    if (this.#abort !== undefined) return 0
    const { listener, tls } = this.source
    const { protocols } = listener.config
    const detected = detectProtocol(bytes, end)
    if (detected === undefined) return 0
    if (listener.tls !== undefined && tls === undefined) {
      if (detected === 'tls') {
        void this.#acceptTls(bytes.subarray(0, end))
        return end
      }
      if (!listener.config.tls!.allowsPlaintext) {
        this.#turnAway(this.#release(bytes.subarray(0, 0)), detected, 'the client does not use TLS')
        return end
      }
    }
    const served = protocols.find((one) => one === detected)
    // Bytes that look like no protocol get the 400 of HTTP, which tells a client more than a reset.
    const fallbacks: Protocol[] = detected === 'tcp' ? ['tcp', 'http1'] : ['tcp']
    const protocol = served ?? fallbacks.find((one) => protocols.includes(one))
    const seen = detected === 'tcp' ? 'an unknown protocol' : detected
    if (protocol === undefined)
      this.refuse(`it uses ${seen}, but the listener serves ${protocols.join(', ')}`)
    else this.passOn(protocol)
    return 0
  }

  passOn(protocol: Protocol): void {
    const { link, source } = this
    if (source.tls === undefined && !source.listener.admitsPlaintext(source.remoteAddress))
      return this.refuse('it does not use TLS, and is not listed in --allow-plaintext')
    const serve = (serveProtocol: ServeProtocol): void => {
      if (link.isClosed) return
      source.listener.runtime.connections.delete(this)
      source.transport = link
      serveProtocol(link, source)
      link.redeliver()
    }
    const server = source.listener.serverOf(protocol)
    if (!(server instanceof Promise)) return serve(server)
    this.#abort = () => link.destroy()
    link.pause()
    server
      .then((serveProtocol) => {
        link.resume()
        serve(serveProtocol)
        if (link.hasEnded && link.handler !== this) link.handler.onEnd()
      })
      .catch((error: unknown) => link.destroy(error as Error))
  }

  onEnd(): void {
    if (this.#abort === undefined && !this.#fallBackToTcp()) this.link.destroy()
  }

  onDrain(): void {}

  /** A client that has not spoken has nothing to lose. */
  drain(): void {
    if (this.#abort === undefined && this.link.unreadBytes === 0) this.link.destroy()
  }

  override sweep(nowMs: number): void {
    super.sweep(nowMs)
    if (this.link.unreadBytes === 0 && this.#abort === undefined) return
    const { headTimeoutMs } = this.source.listener.runtime.limits
    if (nowMs - (this.#waitingSinceMs ??= nowMs) < headTimeoutMs) return
    if (this.#abort === undefined && this.#fallBackToTcp()) return
    const step = this.link.isClosed ? 'TLS handshake' : 'first message'
    this.#report(`its ${step} took more than ${headTimeoutMs} ms (limits.headTimeoutMs)`)
    this.destroy()
  }

  override destroy(): void {
    this.#isReported = true
    this.#abort?.()
    super.destroy()
  }

  /** Bytes that only begin like another protocol, such as "PING", are plain TCP if no more follow. */
  #fallBackToTcp(): boolean {
    const { listener, tls } = this.source
    const needsTls = tls === undefined && listener.config.tls?.allowsPlaintext === false
    if (needsTls || this.link.unreadBytes === 0 || !listener.config.protocols.includes('tcp'))
      return false
    this.#waitingSinceMs = undefined
    this.passOn('tcp')
    return true
  }

  /** The connection keeps counting, and stays under the time limit, until it closes or is served. */
  #release(unread: Buffer): Socket {
    const socket = this.link.release(unread)
    this.#abort = () => socket.destroy()
    return socket.once('close', () => this.source.listener.runtime.connections.delete(this))
  }

  async #acceptTls(firstBytes: Buffer): Promise<void> {
    const { listener } = this.source
    const acceptor = listener.tls!
    try {
      const { socket, problem, ...client } = await acceptor.accept(this.#release(firstBytes))
      const tls = { ...client, alpn: socket.alpnProtocol || '', authorities: acceptor.authorities }
      const source = { ...this.source, tls }
      const outdated = listener.stillAccepts(source) ? undefined : 'tls.ca has just changed'
      const isRevoked = callersOf(source).isRevoked(listener.runtime.access)
      const reason = problem ?? (isRevoked ? "the client's certificate is revoked" : outdated)
      if (reason !== undefined) return this.#turnAway(socket, tls.alpn, reason)
      if (tls.alpn === sidecarAlpn) socket.write('\n')
      serveConnection(Link.wrap(socket), source)
    } catch (error) {
      this.#report(`the TLS handshake has failed: ${messageOf(error)}`)
      this.destroy()
    }
    listener.runtime.connections.delete(this)
  }

  /** It reads on, because closing with unread bytes would reset the connection and lose the text. */
  #turnAway(socket: Socket, protocol: string, reason: string): void {
    const { runtime, config } = this.source.listener
    const message = `sidecar "${runtime.name}": the listener "${config.name}" refuses the connection: ${reason}`
    this.#report(reason)
    socket.resume().end(encodeRefusal(protocol, message))
  }

  #report(reason: string): void {
    if (!this.#isReported) this.source.listener.reportRefusal(this.source, reason)
    this.#isReported = true
  }
}
