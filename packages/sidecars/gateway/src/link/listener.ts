/** The port for links. It limits the connections that have not yet proved their site. */
import type { AddressInfo, Socket } from 'node:net'
import { createServer, type SecureContext, type Server, type TLSSocket } from 'node:tls'
import { nameAddressSettings } from '@settee/boot/internal'
import type { Clock } from '@settee/kit/internal'
import { formatAddress, listen } from '@settee/wire/internal'
import { siteOfServerName } from './trust.ts'

export interface LinkListenerOptions {
  readonly clock: Clock
  /** The time for the TLS handshake and the hello. */
  readonly timeoutMs: number
  /** Returns the TLS context for the site that a dialer claims to be. */
  readonly contextOf: (site: string) => SecureContext
  /** Resolves to whether the peer was admitted. It never rejects. */
  readonly admit: (socket: TLSSocket, claimedSite: string, address: string) => Promise<boolean>
  readonly onRefusal: (address: string, reason: string) => void
}

const maxHandshakes = 1024
export const maxHandshakesPerIp = 128

export class LinkListener {
  readonly #options: LinkListenerOptions
  readonly #server: Server
  /** The connections that have not been admitted, by their two addresses. */
  readonly #handshakes = new Map<string, { readonly socket: Socket; readonly end: () => void }>()
  readonly #countsByIp = new Map<string, number>()

  constructor(options: LinkListenerOptions) {
    this.#options = options
    // The server itself has no certificate, so a handshake without a server name fails.
    this.#server = createServer({
      minVersion: 'TLSv1.3',
      requestCert: true,
      // `admit` refuses the peer, so that both operators get a reason.
      rejectUnauthorized: false,
      noDelay: true,
      SNICallback: (name, use) => use(null, options.contextOf(siteOfServerName(name))),
    })
    this.#server.prependListener('connection', (socket: Socket) => this.#onConnection(socket))
    this.#server.on('secureConnection', (socket) => void this.#onSecure(socket))
    this.#server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      // A health check connects and closes without a handshake.
      if (error.code !== 'ECONNRESET')
        options.onRefusal(addressOf(socket), `the TLS handshake has failed (${error.code})`)
      socket.destroy()
    })
  }

  /** Resolves to the bound `host:port`. */
  async start(host: string, port: number): Promise<string> {
    await listen(this.#server, 'the links of the gateway', host, port).catch((error: unknown) => {
      const setting = `"listen" in the gateway's file`
      throw nameAddressSettings(error, { host: setting, port: setting })
    })
    // A failure to accept one connection does not affect the others.
    this.#server.on('error', () => {})
    return formatAddress(host, (this.#server.address() as AddressInfo).port)
  }

  stop(): void {
    this.#server.close()
    for (const { socket } of this.#handshakes.values()) socket.destroy()
  }

  #onConnection(socket: Socket): void {
    const { clock, timeoutMs, onRefusal } = this.#options
    const [key, address, ip = ''] = [keyOf(socket), addressOf(socket), socket.remoteAddress]
    const refuse = (one: Socket, reason: string): void => {
      onRefusal(addressOf(one), reason)
      one.destroy()
    }
    const count = this.#countsByIp.get(ip) ?? 0
    if (count >= maxHandshakesPerIp || this.#handshakes.size >= maxHandshakes) {
      onRefusal(address, 'too many handshakes are in progress')
      // The TLS server wraps the socket first, and cannot wrap a destroyed one.
      return queueMicrotask(() => socket.destroy())
    }
    const timer = clock.after(timeoutMs, () => refuse(socket, `no hello within ${timeoutMs} ms`))
    const end = (): void => {
      timer.cancel()
      socket.off('close', end)
      this.#handshakes.delete(key)
      const rest = this.#countsByIp.get(ip)! - 1
      if (rest === 0) this.#countsByIp.delete(ip)
      else this.#countsByIp.set(ip, rest)
    }
    this.#countsByIp.set(ip, count + 1)
    this.#handshakes.set(key, { socket, end })
    socket.on('close', end)
  }

  async #onSecure(socket: TLSSocket): Promise<void> {
    socket.on('error', () => {})
    const key = keyOf(socket)
    const site = siteOfServerName(socket.servername)
    if (await this.#options.admit(socket, site, addressOf(socket))) this.#handshakes.get(key)?.end()
  }
}

function addressOf({ remoteAddress = 'unknown', remotePort = 0 }: Socket): string {
  return formatAddress(remoteAddress.replace(/^::ffff:/, ''), remotePort)
}

function keyOf(socket: Socket): string {
  return `${addressOf(socket)} ${socket.localAddress}`
}
