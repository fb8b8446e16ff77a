/** Serves the HTTP API for applications from the directory. */
import { bootError, type ApiCall, type ApiHandlers } from '@settee/boot/internal'
import { formatAddress } from '@settee/wire/internal'
import { formatEndpoint, parseEndpoint, weightOf } from '../protocol/endpoint.ts'
import { describeWildcard } from '../protocol/instance-checks.ts'
import { createServiceName, type ServiceName } from '../protocol/names.ts'
import type { ClientInfo, Directory, ServiceList, SubscribeRequest } from '../server/directory.ts'
import type { discoveryApi, InstanceList } from './api.ts'
import type { TokenUsers } from './token-users.ts'

export interface HandlerOptions {
  readonly directory: Directory
  /** The time after a restart in which providers must register again, in ms. */
  readonly warmUpMs: number
  readonly maxWatches: () => number
  readonly users?: TokenUsers
}

interface ServiceFields {
  readonly service: string
  readonly group?: string | undefined
  readonly namespace?: string | undefined
}

/** A short warm-up does not make clients renew more often than this, in ms. */
const minRenewalMs = 1000

export function createHandlers(options: HandlerOptions): ApiHandlers<typeof discoveryApi.methods> {
  const { directory, warmUpMs, maxWatches, users } = options
  let watchCount = 0
  return {
    register(request, call) {
      const { ttlMs, metadata = {}, scheme = '', application = request.service, zone } = request
      const { key, host, port } = readInstance(request)
      const problem = describeWildcard(host)
      if (problem !== undefined) throw bootError('SETTEE_HTTP_BAD_REQUEST', problem)
      const urls = [formatEndpoint({ scheme, host, port, metadata })]
      const publication = { ...key, urls, application, ...(zone && { zone }) }
      directory.leases.grant(clientOf(call), publication, ttlMs)
      users?.add(JSON.stringify(key), call, ttlMs, key.id)
      // A restarted registry knows no leases. A renewal must reach it before its first list is due.
      const renewAfterMs = Math.floor(Math.min(ttlMs / 3, Math.max(warmUpMs / 2, minRenewalMs)))
      return { ttlMs, renewAfterMs }
    },
    unregister(request, call) {
      const { key } = readInstance(request)
      directory.leases.revoke(clientOf(call), key)
      users?.remove(JSON.stringify(key))
      return {}
    },
    services({ namespace }, call) {
      users?.addReader(call)
      return requireComplete(
        directory.listNames(createServiceName('', '', namespace).namespace),
      ).map(({ name, group }) => ({ service: name, group }))
    },
    instances(request, call) {
      users?.addReader(call)
      return toInstanceList(requireComplete(directory.read(nameOf(request))))
    },
    watch(request, call) {
      if (watchCount >= maxWatches()) {
        throw bootError(
          'SETTEE_HTTP_TOO_MANY_STREAMS',
          `${watchCount} watches are open on this node, which is the limit; use another node, or raise --discovery.max-watches`,
        )
      }
      const subscription = { service: nameOf(request), application: request.application ?? '' }
      const use = Symbol('watch')
      const lists = watch(directory, clientOf(call), subscription, () => {
        watchCount--
        users?.remove(use)
      })
      watchCount++
      users?.add(use, call, Infinity)
      return lists
    },
  }
}

/** A list counts as delivered when the reader asks for the next one. */
function watch(
  directory: Directory,
  client: ClientInfo,
  request: Omit<SubscribeRequest, 'deliver'>,
  onEnd: () => void,
): ReadableStream<InstanceList> {
  let controller: ReadableStreamDefaultController<InstanceList>
  let onDelivered: (() => void) | undefined
  const session = directory.connect(client)
  const lists = new ReadableStream<InstanceList>(
    {
      start: (newController) => void (controller = newController),
      pull: () => onDelivered?.(),
      cancel() {
        session.close()
        onEnd()
      },
    },
    { highWaterMark: 0 },
  )
  const deliver = (list: ServiceList): Promise<void> =>
    new Promise((resolve) => {
      onDelivered = resolve
      controller.enqueue(toInstanceList(list))
    })
  try {
    session.subscribe({ ...request, deliver })
  } catch (error) {
    session.close()
    throw error
  }
  return lists
}

function nameOf({ service, group, namespace }: ServiceFields): ServiceName {
  return createServiceName(service, group, namespace)
}

function clientOf({ address = '', caller }: ApiCall): ClientInfo {
  return { address, protocol: 'HTTP', provider: { caller } }
}

function readInstance(request: ServiceFields & { readonly address: string }) {
  const endpoint = /[/?]/.test(request.address) ? undefined : parseEndpoint(request.address)
  if (endpoint === undefined || endpoint.port === 0) {
    throw bootError(
      'SETTEE_HTTP_BAD_REQUEST',
      `the address of an instance must be host:port, such as 10.0.0.7:8080 or [fd00::7]:8080, not ${JSON.stringify(request.address)}`,
    )
  }
  const { host, port } = endpoint
  return { key: { service: nameOf(request), id: `http ${formatAddress(host, port)}` }, host, port }
}

function requireComplete<Value>(value: Value | undefined): Value {
  if (value !== undefined) return value
  throw bootError(
    'SETTEE_HTTP_UNAVAILABLE',
    'the registry has just started, or an operator has paused its pushes; keep your last list, and try again',
  )
}

const instanceLists = new WeakMap<ServiceList['endpoints'], InstanceList>()

function toInstanceList(list: ServiceList): InstanceList {
  const cachedList = instanceLists.get(list.endpoints)
  if (cachedList?.version === list.version) return cachedList
  // The first list of a watch has a version of its own.
  const instances = cachedList?.instances ?? toInstances(list)
  const instanceList = { version: list.version, instances }
  instanceLists.set(list.endpoints, instanceList)
  return instanceList
}

function toInstances({ endpoints }: ServiceList): InstanceList['instances'] {
  return endpoints.flatMap(({ url, application, zone, isKept }) => {
    const endpoint = parseEndpoint(url)
    if (endpoint === undefined) return []
    const { scheme, host, port, path, metadata } = endpoint
    const [address, weight] = [formatAddress(host, port), weightOf(endpoint)]
    return { address, scheme, path, weight, metadata, application, zone, isKept }
  })
}
