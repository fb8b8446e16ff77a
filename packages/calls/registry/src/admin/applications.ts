/** Groups the registrations by application: its providers, and the services that it serves and calls. */
import type { Provider, RegisteredApplication, ServiceSummary } from '../api.ts'
import { addressOf, instanceAddressOf } from '../core/drains.ts'
import type { OverrideTable } from '../core/overrides.ts'
import type { Datum, Publisher } from '../core/registry.ts'
import { defaultWeight, parseEndpoint, weightOf } from '../protocol/endpoint.ts'
import { defaultZone } from '../protocol/messages.ts'
import { serviceNameOf } from '../protocol/names.ts'
import { isServing } from './providers.ts'
import { byName, summarize, type RegistryView } from './read-model.ts'
import { labelOf } from './scope.ts'

interface Registrations {
  /** By address. */
  readonly providers: Map<string, Provider & { readonly lastProviderOf: string[]; weight: number }>
  readonly served: Set<ServiceSummary>
  readonly called: Set<ServiceSummary>
}

/** @param only the name of one application; undefined lists all that have a name. */
export function listApplications(
  { data, overrides }: RegistryView,
  only?: string,
): readonly RegisteredApplication[] {
  const applications = new Map<string, Registrations>()
  const isListed = ({ register }: { readonly register: { readonly appName: string } }): boolean =>
    only === undefined ? register.appName !== '' : register.appName === only
  function registrationsOf(name: string): Registrations {
    if (!applications.has(name))
      applications.set(name, { providers: new Map(), served: new Set(), called: new Set() })
    return applications.get(name)!
  }
  for (const datum of data.values()) {
    const publishers = datum.publishers.values().filter(isListed).toArray()
    const subscriptions = datum.subscriptions.values().filter(isListed).toArray()
    if (publishers.length + subscriptions.length === 0) continue
    const [service, lastAddress] = [summarize(datum, overrides), findLastAddress(datum)]
    const label = labelOf(datum.dataId, serviceNameOf(datum))
    for (const { register } of subscriptions) registrationsOf(register.appName).called.add(service)
    for (const publisher of publishers) {
      const { providers, served } = registrationsOf(publisher.register.appName)
      served.add(service)
      for (const { data: url } of publisher.register.dataList) {
        const address = instanceAddressOf(url)
        if (!providers.has(address))
          providers.set(address, describeProvider(publisher, url, overrides))
        const provider = providers.get(address)!
        provider.weight = Math.max(provider.weight, weightAt(publisher, address))
        if (address === lastAddress) provider.lastProviderOf.push(label)
      }
    }
  }
  return Array.from(applications, ([application, { providers, served, called }]) => ({
    application,
    providers: [...providers.values()].toSorted((a, b) => (a.address < b.address ? -1 : 1)),
    served: [...served].toSorted(byName),
    called: [...called].toSorted(byName),
  }))
}

/** Returns the address that serves the service if it is the only one. Lost providers do not count. */
function findLastAddress({ publishers }: Datum): string | undefined {
  const addresses = new Set<string>()
  for (const { register } of publishers.values().filter(isServing)) {
    for (const { data } of register.dataList) addresses.add(instanceAddressOf(data))
    if (addresses.size > 1) return undefined
  }
  return [...addresses][0]
}

/** Returns the weight that callers receive for the endpoint of a publication. */
function weightAt({ dataList }: Publisher, address: string): number {
  const { data } = dataList.find((one) => instanceAddressOf(one.data) === address)!
  const endpoint = /weight=/i.test(data) ? parseEndpoint(data) : undefined
  return endpoint === undefined ? defaultWeight : weightOf(endpoint)
}

const labelPrefix = 'label.'

function describeProvider(publisher: Publisher, url: string, overrides: OverrideTable) {
  const { register, registeredAt, isKept } = publisher
  const attributes = new URLSearchParams(url.slice(addressOf(url).length))
  const labels = [...attributes]
    .filter(([name]) => name.startsWith(labelPrefix))
    .map(([name, value]) => [name.slice(labelPrefix.length), value] as const)
  return {
    address: instanceAddressOf(url),
    namespace: attributes.get('namespace') ?? '',
    version: attributes.get('app_version') ?? '',
    zone: register.zone === defaultZone ? '' : register.zone,
    labels: Object.fromEntries(labels),
    isSettee: attributes.has('settee'),
    registeredAt,
    isKept,
    isDrained: overrides.isDrained(register),
    isBlocked: overrides.isBlocked(url),
    weightOverride: overrides.findWeight(register, url) ?? null,
    weight: 0,
    lastProviderOf: [] as string[],
  }
}
