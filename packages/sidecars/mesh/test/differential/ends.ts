/** The client and the server of an exchange over HTTP/1.1 or TCP. Texts have one character per byte. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { connect as connectTls, createSecureContext, TLSSocket } from 'node:tls'
import { onCleanUp, type Owner } from '@settee/test-support/owner'
import type { Protocol } from '../../src/config/model.ts'
import { credentials, serverName, type Path } from './paths.ts'

const secureContext = createSecureContext(credentials)

export class End {
  /** What has arrived and has not been parsed. */
  text = ''
  /** The first sign that the peer has stopped. */
  ending: 'end' | 'reset' | undefined
  onChange = (): void => {}
  readonly #tcp: Socket
  readonly #socket: Socket
  #wake = (): void => {}

  /** @param socket is `tcp`, or the TLS socket on it. */
  constructor(tcp: Socket, socket: Socket) {
    this.#tcp = tcp.setNoDelay(true).on('error', () => {})
    this.#socket = socket.setEncoding('latin1')
    const change = (text: string, ending?: End['ending']): void => {
      this.text += text
      this.ending ??= ending
      this.onChange()
      this.#wake()
    }
    socket.on('data', change)
    socket.on('end', () => change('', 'end')).on('error', () => change('', 'reset'))
  }

  /** Also returns if the peer stops, so that the comparison shows what is missing. */
  async until(isReached: () => boolean = () => false): Promise<void> {
    while (!isReached() && this.ending === undefined)
      await new Promise<void>((resolve) => (this.#wake = resolve))
  }

  /** Resolves when the kernel has the text, or with false if the connection has failed. */
  send(text: string): Promise<boolean> {
    return new Promise((resolve) => this.#socket.write(text, 'latin1', (error) => resolve(!error)))
  }

  /** Lets the event loop run at each of the offsets, so that a proxy reads the pieces one by one. */
  async sendInPieces(text: string, offsets: readonly number[]): Promise<void> {
    let start = 0
    for (const offset of offsets.filter((one) => one < text.length).toSorted((a, b) => a - b)) {
      await this.send(text.slice(start, offset))
      await setImmediate()
      start = offset
    }
    await this.send(text.slice(start))
  }

  end(): void {
    this.#socket.end()
  }

  reset(): void {
    this.#tcp.resetAndDestroy()
  }

  destroy(): void {
    this.#socket.destroy()
  }
}

/** Starts a server and the path to it. Returns the function that connects a client. */
export async function startEnds(
  owner: Owner,
  path: Path,
  protocol: Protocol,
  onAccept: (server: End) => void,
): Promise<() => Promise<End>> {
  const sockets = new Set<Socket>()
  const track = (tcp: Socket, socket: Socket): End => {
    sockets.add(socket.once('close', () => sockets.delete(socket)))
    return new End(tcp, socket)
  }
  const server = createServer({ allowHalfOpen: true }, (tcp) => {
    if (!path.hasTlsEnds) return onAccept(track(tcp, tcp))
    const socket = new TLSSocket(tcp, { isServer: true, secureContext })
    const end = track(tcp, socket)
    socket.once('secure', () => onAccept(end))
  })
  onCleanUp(owner, () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const port = await path.open(owner, { port: (server.address() as AddressInfo).port, protocol })
  return async () => {
    const tcp = connect({ host: '127.0.0.1', port, allowHalfOpen: true })
    if (!path.hasTlsEnds) return track(tcp, tcp)
    const socket = connectTls({ socket: tcp, secureContext, servername: serverName })
    const end = track(tcp, socket)
    await once(socket, 'secureConnect')
    return end
  }
}
