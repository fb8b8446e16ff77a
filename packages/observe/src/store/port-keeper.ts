/**
 * Keeps a port for a server that starts when the first one comes. A thread cannot be handed a socket,
 * so the port is given up just before the server takes it, and who came early is put through.
 */
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { listen } from '@settee/wire'

/** Further ones are closed, and try again. */
const maxWaiting = 256

export interface PortKeeper {
  readonly port: number
  release(): void
  /** Connects those who wait with whoever has the port now; without one they are closed. */
  putThrough(): void
}

/** @throws SETTEE_WIRE_LISTEN_FAILED. */
export async function keepPort(
  host: string,
  wanted: number,
  onKnock: () => void,
): Promise<PortKeeper> {
  const waiting: Socket[] = []
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    waiting.push(socket.on('error', () => {}))
    onKnock()
  })
  server.maxConnections = maxWaiting
  await listen(server, 'observe', host, wanted)
  server.on('error', () => {})
  const { address, port } = server.address() as AddressInfo
  return {
    port,
    release: () => void server.close(),
    putThrough() {
      for (const socket of waiting.splice(0)) {
        pipeline(socket, connect(port, address), socket, () => socket.destroy())
      }
    },
  }
}
