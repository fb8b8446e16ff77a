/** Stands between two gateways with the certificates of both, so a test can read and cut their link. */
import type { Socket } from 'node:net'
import { connect, type TLSSocket } from 'node:tls'
import type { TestSite } from '@settee/test-support/gateway'
import { startRelay } from '@settee/test-support/relay'

export interface LinkTap {
  /** What the dialling site must dial. */
  readonly address: string
  /** The `host:port` of the listening gateway; undefined cuts the link. */
  forwardTo(address: string | undefined): void
  /** The plain text that the dialling site has sent, for each connection. */
  sent(): readonly Buffer[]
}

export async function startLinkTap(
  stack: AsyncDisposableStack,
  dialling: TestSite,
  listening: TestSite,
): Promise<LinkTap> {
  const chunksByConnection: Buffer[][] = []
  const identityOf = ({ certificate: { cert, key } }: TestSite) => ({ cert, key })
  let target: string | undefined
  const dial = (client: Socket): Socket | undefined => {
    if (target === undefined) return undefined
    return connect({
      ...identityOf(dialling),
      host: '127.0.0.1',
      port: Number(target.split(':').at(-1)),
      servername: (client as TLSSocket).servername as string,
      ca: listening.authority.cert,
      checkServerIdentity: () => undefined,
    })
  }
  const relay = await startRelay(stack, dial, {
    tls: identityOf(listening),
    onConnection({ client }) {
      const chunks: Buffer[] = []
      chunksByConnection.push(chunks)
      client.on('data', (chunk: Buffer) => chunks.push(chunk))
    },
  })
  return {
    address: relay.address,
    forwardTo(address) {
      target = address
      relay.cut()
    },
    sent: () => chunksByConnection.map((chunks) => Buffer.concat(chunks)),
  }
}
