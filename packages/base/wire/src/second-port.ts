/**
 * An optional second port of a listener, at a fixed distance from the first. Its connections pass
 * the same admission control, and their origin names the first port.
 */
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { messageOf } from '@settee/kit/internal'
import { formatAddress } from './address.ts'
import { originOf, setOrigin } from './admission.ts'
import { optionalPorts } from './listener.ts'

export interface SecondPort {
  /** What is added to the number of the first port. */
  readonly offset: number
  readonly maxConnections: number
  /** Called if the port cannot be bound, or another listener of this process takes it later. */
  readonly onUnavailable: (port: number, reason: string) => void
}

/**
 * Never rejects. Returns a function that closes the port, but not its connections.
 * @param adopt gives a connection to the first port's server.
 */
export async function openSecondPort(
  first: { readonly host: string; readonly port: number },
  { offset, maxConnections, onUnavailable }: SecondPort,
  adopt: (socket: Socket) => void,
): Promise<() => void> {
  const port = first.port + offset
  const server = createServer({ noDelay: true }, (socket) => {
    const entry = formatAddress(socket.localAddress ?? '', first.port)
    setOrigin(socket, { ...originOf(socket), entry, isSecondPort: true })
    adopt(socket)
  })
  server.maxConnections = maxConnections
  const close = (): void => {
    optionalPorts.delete(giveWay)
    server.close()
  }
  const giveWay = (wantedPort: number): void => {
    if (wantedPort !== port) return
    close()
    onUnavailable(port, 'another listener needs it')
  }
  try {
    await once(server.listen({ host: first.host, port }), 'listening')
    server.on('error', () => {})
    optionalPorts.add(giveWay)
  } catch (error) {
    onUnavailable(port, messageOf(error))
  }
  return close
}
