/** The listening sockets of a sidecar. Every port is opened here, so that an upgrade can pass it on. */
import { once } from 'node:events'
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { messageOf } from '@settee/kit'
import { formatAddress } from '@settee/wire'
import { badConfig } from '../errors.ts'
import { addressKeyOf } from '../proxy/proxy.ts'

export interface PortAddress {
  /** Names the port in errors. */
  readonly name: string
  readonly host: string
  readonly port: number
}

export interface Port {
  /** The port number, which differs from the requested one if that was 0. */
  readonly port: number
  readonly server: Server
  close(): void
}

const backlog = 4096

export class Ports {
  /** By {@link addressKeyOf}. */
  readonly open: Map<string, Port> = new Map()

  /**
   * @param onSocket gets each connection paused.
   * @throws SETTEE_MESH_BAD_CONFIG if the address cannot be used.
   */
  async listen(address: PortAddress, onSocket: (socket: Socket) => void): Promise<Port> {
    const { name, host, port } = address
    const server = createServer({ pauseOnConnect: true, allowHalfOpen: true }, onSocket)
    try {
      await once(server.listen({ host, port, backlog }), 'listening')
    } catch (error) {
      throw badConfig(
        `"${name}" cannot listen on ${formatAddress(host, port)}: ${messageOf(error)}`,
      )
    }
    const key = addressKeyOf(address)
    const close = (): void => {
      this.open.delete(key)
      server.close()
    }
    const opened = { port: (server.address() as AddressInfo).port, server, close }
    this.open.set(key, opened)
    return opened
  }

  closeAll(): void {
    for (const port of this.open.values()) port.close()
  }
}
