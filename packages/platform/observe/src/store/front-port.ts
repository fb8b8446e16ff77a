/**
 * A TCP proxy in front of the store thread, used with strict admission control or in a cluster.
 * Neither admission control nor sockets can be passed to a worker thread, so the thread listens on
 * loopback, where it still requires the token. A follower forwards connections to the leader, whose
 * statistics the console shows.
 */
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import type { AppContext } from '@settee/boot/internal'
import { authenticate, formatAddress, listen, originOf } from '@settee/wire/internal'

/** The same limit as in the store thread. */
const maxConnections = 1000

export interface FrontPort {
  readonly address: string
  /**
   * Whether the client has a valid token or certificate of its own.
   * @param sender the address from which the thread sees the client's connection.
   */
  isApplication(token: string, sender: string): boolean
  stop(): void
}

/** @throws SETTEE_WIRE_LISTEN_FAILED. */
export async function openFrontPort(
  ctx: AppContext,
  { host, port }: { readonly host: string; readonly port: number },
  threadPort: () => Promise<number>,
): Promise<FrontPort> {
  const { admission, cluster, log } = ctx
  const clients = new Set<Socket>()
  const clientsBySender = new Map<string, Socket>()
  const server = createServer({ noDelay: true }, (client) => {
    clients.add(client.on('error', () => {}).once('close', () => clients.delete(client)))
    if (cluster?.epoch !== 0) return void connectToThread(client)
    cluster.tunnel('observe', originOf(client)).then(
      (leader) => pipeBothWays(client, leader),
      () => client.destroy(),
    )
  })
  async function connectToThread(client: Socket): Promise<void> {
    const store = connect({ host: '127.0.0.1', port: await threadPort(), noDelay: true })
    store.once('connect', () => {
      const sender = formatAddress(store.localAddress ?? '', store.localPort ?? 0)
      clientsBySender.set(sender, client)
      store.once('close', () => clientsBySender.delete(sender))
    })
    pipeBothWays(client, store)
  }
  function pipeBothWays(client: Socket, store: Socket): void {
    if (client.destroyed) return void store.destroy()
    // The two pipelines alone reach Node's default limit of listeners.
    for (const socket of [client, store]) socket.setMaxListeners(20)
    store.on('data', (responseBytes: Buffer) => {
      for (const _ of responseBytes.toString('latin1').matchAll(/HTTP\/1\.1 401 /g)) {
        admission.countFailure('observe', originOf(client).remoteAddress)
      }
    })
    pipeline(client, store, () => {})
    pipeline(store, client, () => client.destroy())
  }
  server.maxConnections = maxConnections
  try {
    await listen(server, 'observe', host, port, admission)
  } catch (error) {
    // If the OTLP port is in use, take a free port so that the coordinator can still start. A
    // cluster node fails instead, because it needs its configured port.
    const isInUse = ((error as Error).cause as NodeJS.ErrnoException)?.code === 'EADDRINUSE'
    if (!isInUse || cluster !== undefined) throw error
    await listen(server, 'observe', host, 0, admission)
    log.warn(
      `port ${port} on ${host} is in use, so traces are received on a free port; set --observe.port to choose one`,
    )
  }
  server.on('error', () => {})
  return {
    address: `${admission.scheme}://${formatAddress(host, (server.address() as AddressInfo).port)}`,
    isApplication(token, sender) {
      const client = clientsBySender.get(sender)
      return client !== undefined && authenticate(ctx, client, token) !== undefined
    },
    stop() {
      server.close()
      for (const client of clients) client.destroy()
    },
  }
}
