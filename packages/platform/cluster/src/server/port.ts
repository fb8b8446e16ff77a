/** A plain TCP listener that closes all its sockets when it stops. */
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import type { AppContext, LeaderPort } from '@settee/boot/internal'
import { assertMayBind, formatAddress, listen } from '@settee/wire/internal'
import { openSecondPort } from '@settee/wire/internal/second-port'

const maxConnections = 50_000

export class Port {
  /** The bound port number. */
  port = 0
  readonly #ctx: AppContext
  readonly #config: LeaderPort
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  #closeSecondPort: (() => void) | undefined

  constructor(ctx: AppContext, config: LeaderPort, accept: (socket: Socket) => Promise<void>) {
    this.#ctx = ctx
    this.#config = config
    const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 30_000 }
    this.#server = createServer(options, (socket) => {
      accept(this.keep(socket)).catch((error: unknown) => {
        ctx.log.debug(error)
        socket.destroy()
      })
    })
    this.#server.maxConnections = maxConnections
  }

  get isOpen(): boolean {
    return this.#server.listening
  }

  describeListener(protocol: string): {
    address: string
    protocol: string
    connectionCount: number
  } {
    const address = formatAddress(this.#config.host, this.port)
    return { address, protocol, connectionCount: this.#sockets.size }
  }

  /**
   * Tracks a socket, so that `stop` closes it. Its errors are ignored here; users of the socket
   * handle its `close` event.
   */
  keep(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket))
  }

  async start(): Promise<void> {
    const { name, host, port, secondPort } = this.#config
    assertMayBind(name, host, this.#ctx.allowRemote)
    await listen(this.#server, name, host, port, this.#ctx.admission)
    this.port = (this.#server.address() as AddressInfo).port
    this.#server.on('error', () => {})
    if (secondPort === undefined) return
    const adopt = (socket: Socket): void => void this.#server.emit('connection', socket)
    this.#closeSecondPort = await openSecondPort({ host, port: this.port }, secondPort, adopt)
  }

  stop(): void {
    this.#closeSecondPort?.()
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }
}
