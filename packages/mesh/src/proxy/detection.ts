/** A connection whose protocol is not yet known. It ends TLS, and passes the link on. */
import { messageOf } from '@settee/kit'
import type { Protocol } from '../config/model.ts'
import { detectProtocol } from '../core/detect.ts'
import { Link } from '../net/link.ts'
import { LinkDownstream, type Downstream, type ServeProtocol, type Source } from './downstream.ts'

/**
 * Serves a new connection.
 * @param protocol of a connection that comes from another process, which has already detected it.
 */
export function serveConnection(link: Link, source: Source, protocol?: Protocol): void {
  const detection = new Detection(link, source)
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
        this.refuse('it does not use TLS')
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
    if (this.#abort === undefined) this.link.destroy()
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
    this.refuse(`its first message took more than ${headTimeoutMs} ms (limits.headTimeoutMs)`)
    this.destroy()
  }

  override destroy(): void {
    this.#abort?.()
    super.destroy()
  }

  async #acceptTls(firstBytes: Buffer): Promise<void> {
    const { listener } = this.source
    try {
      const plain = this.link.release(firstBytes)
      this.#abort = () => plain.destroy()
      const socket = await listener.tls!.accept(plain)
      const name = socket.authorized ? socket.getPeerCertificate().subject?.CN : ''
      const tls = { subject: String(name ?? ''), alpn: socket.alpnProtocol || '' }
      serveConnection(Link.wrap(socket), { ...this.source, tls })
    } catch (error) {
      this.refuse(`the TLS handshake has failed: ${messageOf(error)}`)
    } finally {
      listener.runtime.connections.delete(this)
    }
  }
}
