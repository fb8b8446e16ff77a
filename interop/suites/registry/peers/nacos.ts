/** The five Nacos clients as peers of the matrix. They connect without a password. */
import { parseAddress } from '@settee/wire/internal'
import { prepareNaming, sdks, usesGrpc, type NamingProgram } from '@settee/interop/nacos-naming'
import type { PeerKind, RegistryPeer, SeenEndpoint } from '../peer.ts'

/**
 * npm `nacos` ignores an empty list, so it never reports that the last provider has gone. Every
 * client chooses the first node at random.
 */
export const nacosPeers: readonly PeerKind[] = sdks.map((sdk) => {
  let startCount = 0
  return {
    name: `${sdk.name} ${sdk.version}`,
    build: async () => {
      await prepareNaming(sdk, 'peer')
    },
    async start(nodes) {
      const program = await (await prepareNaming(sdk, `peer-${++startCount}`))()
      try {
        await program.call('connect', { address: nodes.map(({ nacos }) => nacos).join(',') })
      } catch (error) {
        await program.stop()
        throw error
      }
      return createPeer(program, usesGrpc(sdk))
    },
  }
})

function createPeer(program: NamingProgram, isGrpc: boolean): RegistryPeer {
  const published = new Map<string, SeenEndpoint[]>()
  /** Over gRPC a registration replaces the previous one, so several endpoints need a batch. */
  async function change(op: string, service: string, endpoint: SeenEndpoint): Promise<void> {
    const others = (published.get(service) ?? []).filter((one) => one.address !== endpoint.address)
    const all = op === 'register' ? [...others, endpoint] : others
    published.set(service, all)
    const isBatch = isGrpc && others.length > 0
    const instances = (isBatch ? all : [endpoint]).map(({ address, metadata }) => {
      const { host, port } = parseAddress(address)!
      return { ip: host, port, metadata }
    })
    await program.call(isBatch ? 'batch' : op, { service, instances })
  }
  return {
    publish: (service, endpoint) => change('register', service, endpoint),
    withdraw: (service, endpoint) => change('deregister', service, endpoint),
    async subscribe(service) {
      // During the registry's warm-up the call fails, and the client subscribes again by itself.
      await program.call('subscribe', { service }).catch((error: Error) => {
        if (!error.message.includes('lists are not available')) throw error
      })
    },
    readLists: async (service) =>
      (await program.readLists({ service })).map((list) =>
        list.map(({ ip, port, metadata }) => ({ address: `${ip}:${port}`, metadata })),
      ),
    stop: () => program.stop(),
  }
}
