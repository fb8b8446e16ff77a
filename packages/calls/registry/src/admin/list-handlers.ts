/** The handlers that list services, and the one that ends mass-offline protection. */
import { bootError, type ApiHandlers, type AppContext } from '@settee/boot/internal'
import { several } from '@settee/kit/internal'
import type { registryApi, ServiceDetail, ServiceRequest, ServiceSummary } from '../api.ts'
import { addressOf } from '../core/drains.ts'
import { isSameService } from '../health/static-instances.ts'
import { serviceNameOf } from '../protocol/names.ts'
import type { RegistryServer } from '../server/server.ts'
import { listApplications } from './applications.ts'
import { askPeers } from './peer-subscribers.ts'
import { listNames, readApplication } from './providers.ts'
import { byName, describeEndpoints, keyOf, listSubscribers, summarize } from './read-model.ts'
import { findServices, matching, nameOfRequest, quoteService } from './service-names.ts'
import { serviceNotFound } from './service-names.ts'

type Handlers = Pick<
  ApiHandlers<typeof registryApi.methods>,
  'services' | 'totals' | 'service' | 'applications' | 'release'
>
type Context = Pick<AppContext, 'cluster' | 'clock'>

const sampleSize = 5
const largeServiceCount = 1000
const largeRefreshMs = 5000

export function createListHandlers(ctx: Context, server: RegistryServer): Handlers {
  return {
    async services({ text = '', withoutProvider, limit = Infinity, skip, ...scope }) {
      const [isInScope, lowerCaseText] = [matching(scope), text.trim().toLowerCase()]
      return (await listServices(ctx, server))
        .filter((one) => isInScope(nameOfRequest(one)))
        .filter(({ dataId, group }) => `${dataId} ${group}`.toLowerCase().includes(lowerCaseText))
        .filter(({ endpointCount }) => !withoutProvider || endpointCount === 0)
        .slice(skip, skip + limit)
    },
    async totals() {
      const services = await listServices(ctx, server)
      return {
        serviceCount: services.length,
        endpointCount: services.reduce((sum, one) => sum + one.endpointCount, 0),
        subscriberCount: services.reduce((sum, one) => sum + one.subscriberCount, 0),
        namespaces: [...new Set(services.map(({ namespace }) => namespace))].toSorted(),
        sample: services
          .toSorted((one, other) => Math.sign(one.endpointCount) - Math.sign(other.endpointCount))
          .slice(0, sampleSize),
      }
    },
    service: (request) => describeService(ctx, server, request),
    applications: ({ application }) =>
      listApplications(server, application && readApplication(application)),
    release(request, { describe }) {
      const found = findServices(server.data, request)
      const [[datum], names] = [found, found.map(serviceNameOf)]
      const [service = nameOfRequest(request)] = names
      if (names.length > 1 && !isSameService(service, nameOfRequest(request))) {
        const message = `several services have this name: ${names.map(quoteService).join(', ')}; give --namespace and --group`
        throw bootError('SETTEE_HTTP_BAD_REQUEST', message)
      }
      const addresses = [...(datum?.publishers.values() ?? [])]
        .filter(({ isKept }) => isKept)
        .flatMap(({ register }) => register.dataList.map(({ data }) => addressOf(data)))
        .toSorted()
      const releasedCount = server.release(service.name, service.namespace, service.group)
      if (releasedCount === 0) {
        const message = `mass-offline protection keeps no endpoint of ${quoteService(service)}; see settee incidents`
        throw bootError('SETTEE_HTTP_NOT_FOUND', message)
      }
      describe({
        message: `removed ${several(releasedCount, 'lost endpoint')} of ${quoteService(service)}`,
        before: listNames(addresses),
      })
      return { releasedCount }
    },
  }
}

/**
 * Returns a counter at whose changes the console reads the lists again. The subscribers of other
 * nodes change without notice, and the lists of a large registry are too costly for every change.
 */
export function createListVersion({ cluster, clock }: Context, server: RegistryServer) {
  let [count, seenVersion, seenAtMs] = [0, -1, -Infinity]
  return (): number => {
    const ageMs = clock.monotonic() - seenAtMs
    if (server.data.size > largeServiceCount && ageMs < largeRefreshMs) return count
    if (server.version === seenVersion && (cluster === undefined || ageMs < 1000)) return count
    ;[seenVersion, seenAtMs] = [server.version, clock.monotonic()]
    return ++count
  }
}

/** Returns all services by name, with the subscribers of all nodes counted. */
async function listServices(ctx: Context, server: RegistryServer): Promise<ServiceSummary[]> {
  const { services: remoteServices } = await askPeers(ctx, {})
  const services = new Map<string, ServiceSummary>()
  const localServices = server.data.values().map((datum) => summarize(datum, server.overrides))
  for (const service of [...localServices, ...remoteServices]) {
    const known = services.get(keyOf(service))
    const subscriberCount = service.subscriberCount + (known?.subscriberCount ?? 0)
    services.set(keyOf(service), { ...(known ?? service), subscriberCount })
  }
  return [...services.values()].toSorted(byName)
}

async function describeService(
  ctx: Context,
  { data, overrides }: RegistryServer,
  request: ServiceRequest & {
    readonly text?: string | undefined
    readonly limit?: number | undefined
    readonly skip: number
  },
): Promise<ServiceDetail> {
  const { dataId, text = '', limit = Infinity, skip } = request
  const [datum] = findServices(data, request)
  const { namespace, group } = datum ? serviceNameOf(datum) : nameOfRequest(request)
  const peers = await askPeers(ctx, { dataId, namespace, group })
  const summary = datum ? summarize(datum, overrides) : peers.services[0]
  if (summary === undefined) throw serviceNotFound(data, request)
  const node = ctx.cluster?.self.address ?? ''
  const subscribers = [
    ...(datum ? listSubscribers(datum, overrides, node) : []),
    ...peers.subscribers,
  ]
  const lowerCaseText = text.trim().toLowerCase()
  const isWanted = (one: { readonly address: string; readonly application: string }): boolean =>
    `${one.address} ${one.application}`.toLowerCase().includes(lowerCaseText)
  return {
    ...summary,
    subscriberCount: subscribers.length,
    endpoints: [...(datum?.publishers.values() ?? [])]
      .flatMap((publisher) => describeEndpoints(publisher, overrides))
      .filter(isWanted)
      // A change of an endpoint must not move its row.
      .toSorted((one, other) => (one.address < other.address ? -1 : 1))
      .slice(skip, skip + limit),
    subscribers: subscribers
      .filter(isWanted)
      .toSorted((one, other) => Number(one.isUpToDate) - Number(other.isUpToDate))
      .slice(skip, skip + limit),
    silentNodes: peers.silentNodes,
    namesakes: findServices(data, { dataId })
      .filter((one) => one !== datum)
      .map(serviceNameOf)
      .map((one) => ({ namespace: one.namespace, group: one.group })),
  }
}
