/** The registry as the naming service of the Nacos ports. */
import { isSetteeError, systemClock, type Clock, type Timer } from '@settee/kit/internal'
import { errorCodes, fieldsOf, refusal } from '@settee/nacos/internal/server'
import type { Fields, NacosService, RequestCall, Session } from '@settee/nacos/internal/server'
import type { Directory } from '../server/directory.ts'
import { Catalog, readQuery } from './catalog.ts'
import { createCatalogRoutes } from './catalog-routes.ts'
import { GrpcClient } from './grpc-client.ts'
import { GrpcUpdates, type UpdateOptions } from './grpc-updates.ts'
import { createRoutes, withGroupedName } from './http-routes.ts'
import { invalid, quote, readBoolean, readInstance } from './instances.ts'
import { PersistentInstances, type PersistentOptions } from './persistent.ts'
import { UdpPushes } from './udp-pushes.ts'

export { sharedOf } from '../shared-state.ts'

/** The options of {@link serveNaming}. */
export interface NamingOptions {
  readonly directory: Directory
  /** The address from which UDP pushes are sent. Default 127.0.0.1. */
  readonly host?: string
  /**
   * Returns how long the instances of a closed gRPC connection stay listed, in ms. It is asked
   * again at the end of that time, and may then extend it. Default 0.
   */
  readonly reconnectMs?: () => number
  /** Default: persistent instances are refused. */
  readonly persistent?: PersistentOptions
  /** Default: instances that have registered over gRPC cannot be updated over HTTP. */
  readonly updates?: UpdateOptions
  readonly clock?: Clock
}

/** Creates the naming service, for the `services` of `startNacosServer`. */
export function serveNaming(options: NamingOptions): NacosService {
  const { directory, host = '127.0.0.1', reconnectMs = () => 0, clock = systemClock } = options
  const persistent = new PersistentInstances(options.persistent)
  const catalog = new Catalog(directory, clock)
  const pushes = new UdpPushes(
    directory,
    (query, list) => withGroupedName(query, catalog.describe(query, list)),
    host,
    clock,
  )
  const updates = new GrpcUpdates(options.updates, clock)
  const { publications } = updates
  const clients = new WeakMap<Session, GrpcClient>()
  const timers = new Set<Timer>()
  let isStopped = false

  function closeLater(client: GrpcClient, waitedMs: number): void {
    const totalMs = reconnectMs()
    if (totalMs <= waitedMs) return client.close()
    const timer = clock.after(totalMs - waitedMs, () => {
      timers.delete(timer)
      closeLater(client, totalMs)
    })
    timers.add(timer)
  }

  function clientOf({ session, caller }: RequestCall): GrpcClient {
    const client = clients.get(session) ?? createClient(session)
    client.caller = caller
    return client
  }

  function createClient(session: Session): GrpcClient {
    const client = new GrpcClient(session, { directory, catalog, publications, clock })
    clients.set(session, client)
    void session.closed.then(() => {
      clients.delete(session)
      client.onDisconnected()
      // When the server stops, the providers are still running. Subscribers must not lose them.
      if (!isStopped) closeLater(client, 0)
    })
    return client
  }

  const routes = createRoutes({ directory, catalog, persistent, pushes, updates })
  return {
    routes: mapValues({ ...routes, ...createCatalogRoutes(catalog) }, withRefusalCodes),
    requests: mapValues(createRequests(clientOf, catalog, persistent), (handler) => ({
      response: handler.response,
      handle: withRefusalCodes((body, call) => handler.handle(body, call)),
    })),
    abilities: { supportPersistentInstanceByGrpc: true },
    listNamespaces: () =>
      (directory.listNamespaces?.() ?? []).map((id) => [id === 'default' ? '' : id, 0]),
    stop() {
      isStopped = true
      for (const timer of timers) timer.cancel()
      pushes.stop()
      updates.stop()
    },
  }
}

function createRequests(
  clientOf: (call: RequestCall) => GrpcClient,
  catalog: Catalog,
  persistent: PersistentInstances,
): NacosService['requests'] {
  const instanceRequest: NacosService['requests'][string] = {
    response: 'InstanceResponse',
    async handle(body, call) {
      const [{ service }, instance] = [readQuery(body), readInstance(fieldsOf(body['instance']))]
      const type = readType(body, 'registerInstance', 'deregisterInstance')
      const isRegistration = type === 'registerInstance'
      if (!instance.ephemeral)
        await persistent.change(isRegistration ? 'register' : 'deregister', service, instance, call)
      else if (isRegistration) clientOf(call).register(service, [instance], call.headers['app'])
      else clientOf(call).deregister(service, instance)
      return { type }
    },
  }
  return {
    InstanceRequest: instanceRequest,
    PersistentInstanceRequest: instanceRequest,
    BatchInstanceRequest: {
      response: 'BatchInstanceResponse',
      handle(body, call) {
        const type = readType(body, 'batchRegisterInstance')
        if (!Array.isArray(body['instances'])) throw invalid('instances must be a list')
        const instances = body['instances'].map((one) => readInstance(fieldsOf(one)))
        if (instances.some(({ ephemeral }) => !ephemeral))
          throw invalid('a batch must not contain a persistent instance')
        clientOf(call).register(readQuery(body).service, instances, call.headers['app'])
        return { type }
      },
    },
    SubscribeServiceRequest: {
      response: 'SubscribeServiceResponse',
      async handle(body, call) {
        const [client, query] = [clientOf(call), readQuery(body)]
        if (readBoolean(body, 'subscribe', true))
          return { serviceInfo: await client.subscribe(query, call.headers['app']) }
        client.unsubscribe(query)
        return {}
      },
    },
    ServiceQueryRequest: {
      response: 'QueryServiceResponse',
      handle: async (body, call) => ({
        serviceInfo: await clientOf(call).query(readQuery(body)),
      }),
    },
    ServiceListRequest: {
      response: 'ServiceListResponse',
      async handle(body) {
        const { count, names } = await catalog.listNames(body)
        return { count, serviceNames: names }
      },
    },
  }
}

function readType({ type }: Fields, ...allowed: readonly string[]): string {
  if (typeof type === 'string' && allowed.includes(type)) return type
  throw invalid(`type must be ${allowed.join(' or ')}, not ${quote(type)}`)
}

/** Reports the registry's refusals as such, and not as failures of the server. */
function withRefusalCodes<Call, Result>(
  handle: (fields: Fields, call: Call) => Result | Promise<Result>,
): (fields: Fields, call: Call) => Promise<Result> {
  return async (fields, call) => {
    try {
      return await handle(fields, call)
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_REGISTRY_BAD_MESSAGE')) throw invalid(error.message)
      if (!isSetteeError(error, 'SETTEE_REGISTRY_LIMIT')) throw error
      throw refusal(errorCodes.tooMany, error.message)
    }
  }
}

function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  map: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value)]))
}
