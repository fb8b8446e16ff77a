/** Envoy and proxyless gRPC as peers. They only subscribe, and connect without a token. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { formatAddress } from '@settee/wire/internal'
import type { PeerKind, SeenEndpoint } from '../peer.ts'
import { installEnvoy, installGrpcJs, startEnvoy, startGrpc, versions } from '../xds/clients.ts'

/** A ClusterLoadAssignment in JSON. The two clients differ in the JSON of a `Struct`. */
interface Assignment<Struct> {
  cluster_name?: string
  endpoints?: {
    lb_endpoints?: {
      endpoint: { address: { socket_address: { address: string; port_value: number } } }
      metadata?: { filter_metadata?: Record<string, Struct> }
    }[]
  }[]
}
type Metadata = SeenEndpoint['metadata']
type GrpcStruct = { fields: Record<string, { stringValue: string }> }
type EnvoyDump = {
  configs: { dynamic_endpoint_configs?: { endpoint_config: Assignment<Metadata> }[] }[]
}

function toList<Struct>(
  { endpoints = [] }: Assignment<Struct>,
  toMetadata: (struct: Struct) => Metadata,
): SeenEndpoint[] {
  return endpoints
    .flatMap((locality) => locality.lb_endpoints ?? [])
    .map(({ endpoint, metadata }) => {
      const { address, port_value: port } = endpoint.address.socket_address
      const struct = metadata?.filter_metadata?.['envoy.lb']
      return { address: formatAddress(address, port), metadata: struct ? toMetadata(struct) : {} }
    })
}

const pollIntervalMs = 100

/** Envoy reports no changes, so its admin API is polled; a list that lasts under 100 ms may be missed. */
export const envoyPeer: PeerKind = {
  name: `Envoy ${versions.Envoy}`,
  build: async () => {
    await installEnvoy()
  },
  async start(nodes) {
    await using starting = new AsyncDisposableStack()
    const envoy = await startEnvoy(starting, { addresses: nodes.map(({ xds }) => xds) })
    const stack = starting.move()
    const lists = new Map<string, SeenEndpoint[][]>()
    let isRunning = true
    async function poll(): Promise<void> {
      const { configs } = await envoy.admin<EnvoyDump>(
        '/config_dump?include_eds&mask=dynamic_endpoint_configs',
      )
      const all = configs.flatMap((config) => config.dynamic_endpoint_configs ?? [])
      for (const [service, history] of lists) {
        const found = all.find((one) => one.endpoint_config.cluster_name === service)
        const list = toList(found?.endpoint_config ?? {}, (struct) => struct)
        if (!isDeepStrictEqual(list, history.at(-1))) history.push(list)
      }
    }
    let failure: unknown
    const polling = (async () => {
      for (; isRunning; await sleep(pollIntervalMs)) await poll()
    })().catch((error: unknown) => (failure = error))
    return {
      subscribe: async (service) => void lists.set(service, []),
      async readLists(service) {
        if (failure !== undefined) throw new Error("Envoy's admin API failed", { cause: failure })
        return lists.get(service) ?? []
      },
      async stop() {
        isRunning = false
        await polling
        await stack.disposeAsync()
      },
    }
  },
}

export const proxylessGrpcPeer: PeerKind = {
  name: `grpc-js-xds ${versions['grpc-js-xds']}`,
  build: async () => {
    await installGrpcJs()
  },
  async start(nodes) {
    const program = await startGrpc('grpc-js-xds', { addresses: nodes.map(({ xds }) => xds) })
    const toMetadata = ({ fields }: GrpcStruct): Metadata =>
      Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, value.stringValue]))
    return {
      subscribe: async (name) => {
        await program.request('subscribe', { name })
      },
      async readLists(name) {
        const { value } = await program.request('readAssignments', { name })
        return (value as unknown as Assignment<GrpcStruct>[]).map((one) => toList(one, toMetadata))
      },
      stop: () => program.stop(),
    }
  },
}
