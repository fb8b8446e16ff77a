/** What all ports of a process have in common: each connection passes here before it is served. */
import { connect, type Server, type Socket, type TcpNetConnectOpts } from 'node:net'
import { formatAddress } from './address.ts'

/** Where a connection comes from, also when another process has passed it on. */
export interface Origin {
  readonly remoteAddress: string
  readonly remotePort: number
  /** `host:port` that the client has connected to. */
  readonly entry: string
  /** True when the client speaks TLS. */
  readonly isSecure?: boolean
  /** The common name in the client's certificate, if one of `--tls.ca` has signed it. */
  readonly subject?: string
}

const origins = new WeakMap<Socket, Origin>()

/** Of a connection that was accepted. */
export function originOf(socket: Socket): Origin {
  const { remoteAddress = '', remotePort = 0, localAddress = '', localPort = 0 } = socket
  const entry = formatAddress(localAddress, localPort)
  return origins.get(socket) ?? { remoteAddress, remotePort, entry }
}

/** One for a process: `house.gate`. */
export class Gate {
  readonly #doors = new Map<string, Server>()

  /** From now on stands before `server`; `listen` calls it. */
  guard(server: Server, door: string): void {
    this.#doors.set(door, server)
  }

  isOpen(door: string): boolean {
    return this.#doors.get(door)?.listening === true
  }

  /** Serves at an open door a connection that the gate of another process has let in. */
  enter(door: string, socket: Socket, origin: Origin): void {
    origins.set(socket, origin)
    Object.defineProperties(socket, {
      remoteAddress: { value: origin.remoteAddress },
      remotePort: { value: origin.remotePort },
    })
    this.#doors.get(door)!.emit('connection', socket)
  }

  /** Opens a connection to a port of another process. */
  connect(options: TcpNetConnectOpts): Socket {
    return connect({ noDelay: true, ...options })
  }
}
