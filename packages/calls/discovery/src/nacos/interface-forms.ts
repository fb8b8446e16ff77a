/** One Nacos service for each interface, as SOFARPC's and Dubbo's `NacosRegistry` name them. */
import {
  defaultNacosCluster,
  type NacosInstance,
  type NacosNamingClient,
} from '@settee/nacos/internal'
import { weightOf, type EndpointUrl } from '@settee/registry/internal'
import type { RpcService } from '../backend.ts'
import { fromDubboProvider, toDubboProviders } from '../forms/dubbo.ts'
import type { Form } from '../forms/form.ts'
import { addParameters } from '../forms/java-url.ts'
import { fromSofaRpcProvider, toSofaRpcProviders, uniqueIdOf } from '../forms/sofarpc.ts'

interface Layout {
  readonly clusterName: string
  /** Undefined if the framework cannot use the protocol. */
  nameOf(service: RpcService, protocol: string): string | undefined
  toProviders(service: RpcService, url: string): EndpointUrl[]
  fromProvider(service: RpcService, provider: EndpointUrl): string | undefined
}

export const sofaRpcLayout: Layout = {
  // SOFARPC subscribes only to this cluster.
  clusterName: 'default-cluster',
  nameOf(service, protocol) {
    if (protocol === 'dubbo') return undefined
    const parts = [service.interfaceName, uniqueIdOf(service), protocol.replace('bolt', 'DEFAULT')]
    return parts.filter((part) => part !== '').join(':')
  },
  toProviders: toSofaRpcProviders,
  fromProvider: fromSofaRpcProvider,
}

export const dubboLayout: Layout = {
  clusterName: defaultNacosCluster,
  nameOf: ({ interfaceName, version = '', uniqueId = '' }, protocol) =>
    protocol === 'bolt' ? undefined : `providers:${interfaceName}:${version}:${uniqueId}`,
  toProviders: (service, url) =>
    toDubboProviders(service, url).map((one) => {
      const added = { category: 'providers', protocol: one.scheme, path: service.interfaceName }
      const { 'settee.added': earlier } = one.metadata
      const metadata = { ...addParameters(one.metadata, added) }
      metadata['settee.added'] = `${earlier},${metadata['settee.added']}`
      return { ...one, metadata }
    }),
  fromProvider: (service, provider) => fromDubboProvider(service, provider),
}

/** By default, Nacos 2.3 and later refuse an instance whose keys and values are longer together. */
const maxMetadataLength = 1024

export function createInterfaceForm(
  client: NacosNamingClient,
  groupName: string,
  layout: Layout,
): Form {
  const namesOf = (service: RpcService): string[] => [
    ...new Set(service.protocols.flatMap((protocol) => layout.nameOf(service, protocol) ?? [])),
  ]
  return {
    publish(service, url) {
      const parts = namesOf(service).map((serviceName) =>
        client.register({ groupName, serviceName }, (localHost) =>
          layout
            .toProviders(service, typeof url === 'string' ? url : url(localHost))
            .filter(({ scheme }) => layout.nameOf(service, scheme) === serviceName)
            .map((provider) => toInstance(provider, layout.clusterName)),
        ),
      )
      if (parts.length === 0) return undefined
      return {
        acknowledged: Promise.all(parts.map((one) => one.acknowledged)).then(() => {}),
        withdraw: async () => {
          await Promise.all(parts.map((one) => one.withdraw()))
        },
      }
    },
    subscribe(service, onChange) {
      const names = namesOf(service)
      const lists = new Map<string, readonly string[]>()
      const parts = names.map((serviceName) =>
        client.subscribe({ groupName, serviceName }, (instances) => {
          const providers = instances.filter(({ healthy }) => healthy).map(toEndpoint)
          lists.set(
            serviceName,
            providers.flatMap((one) => layout.fromProvider(service, one) ?? []),
          )
          if (lists.size === names.length) onChange([...lists.values()].flat())
        }),
      )
      if (names.length === 0) onChange([])
      return { close: () => parts.forEach((one) => one.close()) }
    },
  }
}

function toInstance({ host, port, metadata }: EndpointUrl, clusterName: string): NacosInstance {
  const isTooLong = Object.entries(metadata).flat().join('').length > maxMetadataLength
  // Callers assume that a provider without a list of methods has all of them.
  const entries = Object.entries(metadata).filter(
    ([name]) => !isTooLong || !/^(settee\.original\.)?methods$/.test(name),
  )
  const state = { weight: 1, healthy: true, enabled: true, ephemeral: true }
  return { ip: host, port, clusterName, ...state, metadata: Object.fromEntries(entries) }
}

/** As in SOFARPC, the weight that an operator sets in Nacos multiplies the provider's own. */
function toEndpoint({ ip, port, weight, enabled, metadata }: NacosInstance): EndpointUrl {
  const endpoint = { scheme: metadata['protocol'] ?? 'bolt', host: ip, port, path: '', metadata }
  const factor = enabled ? weight : 0
  if (factor === 1) return endpoint
  const scaled = String(Math.round(weightOf(endpoint) * factor))
  return { ...endpoint, metadata: { ...metadata, weight: scaled } }
}
