/** Connects the ends of the HTTP/2 tests, with or without TLS, and waits for what they receive. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { connect as connectTls, createSecureContext, TLSSocket } from 'node:tls'
import { onCleanUp, type Owner } from '@settee/test-support/owner'
import { credentials, serverName } from '../paths.ts'
import { Peer, type PeerOptions, type Stream } from './peer.ts'

const tlsOptions = { secureContext: createSecureContext(credentials), ALPNProtocols: ['h2'] }
const ignore = (): void => {}

export class Ends {
  readonly #owner: Owner
  readonly #usesTls: boolean
  readonly #sockets = new Set<Socket>()
  readonly #waiters = new Set<() => void>()

  constructor(owner: Owner, usesTls: boolean) {
    this.#owner = owner
    this.#usesTls = usesTls
    onCleanUp(owner, () => this.#sockets.forEach((socket) => socket.destroy()))
  }

  /** Returns the port. */
  async listen(settings: PeerOptions['settings'], onStream: (stream: Stream) => void) {
    const server = createServer({ noDelay: true }, (tcpSocket) => {
      this.#watch(tcpSocket)
      const socket = this.#usesTls
        ? new TLSSocket(tcpSocket, { ...tlsOptions, isServer: true })
        : tcpSocket
      const { onChange } = this
      new Peer(socket, { isClient: false, settings, tcpSocket, onStream, onChange })
    })
    onCleanUp(this.#owner, () => void server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return (server.address() as AddressInfo).port
  }

  dial(port: number, settings: PeerOptions['settings'] = {}): Peer {
    const tcpSocket = this.#watch(connect({ port, host: '127.0.0.1', noDelay: true }))
    const socket = this.#usesTls
      ? connectTls({ ...tlsOptions, socket: tcpSocket, servername: serverName })
      : tcpSocket
    return new Peer(socket, { isClient: true, settings, tcpSocket, onChange: this.onChange })
  }

  /** Checks `isDone` now, and whenever an end has received something. */
  until(isDone: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (!isDone()) return
        this.#waiters.delete(check)
        resolve()
      }
      this.#waiters.add(check)
      check()
    })
  }

  readonly onChange = (): void => {
    for (const check of this.#waiters) check()
  }

  #watch(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.on('error', ignore).once('close', () => this.#sockets.delete(socket))
  }
}
