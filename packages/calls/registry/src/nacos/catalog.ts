/** Reads the directory in the forms of Nacos. Both the HTTP and the gRPC port use it. */
import { retry, type Clock } from '@settee/kit/internal'
import {
  defaultNacosGroup,
  type NacosInstance,
  type NacosServiceInfo,
} from '@settee/nacos/internal'
import { errorCodes, refusal, textOf, type Fields } from '@settee/nacos/internal/server'
import { unknownApplication } from '../core/drains.ts'
import { createServiceName, type ServiceName } from '../protocol/names.ts'
import type { Directory, ListedEndpoint, ServiceList } from '../server/directory.ts'
import { preferRegistered } from '../server/kept-endpoints.ts'
import { idOf, instanceOf, invalid, quote, readBoolean, readNumber } from './instances.ts'

/** The time after which clients ask for a list again. */
const cacheMillis = 10_000
/** A request waits this long for a complete list. gRPC clients give up after 3 s. */
const maxWaitMs = 2000
/**
 * Requests wait only in this time after the start. Later, lists are missing because pushes are
 * paused, and a client would spend the wait on each of its services in turn.
 */
const startPeriodMs = 30_000
const backoff = { minMs: 100, maxMs: 100, jitter: 0 }

/** The service that a request names, and the instances that it asks for. */
export interface Query {
  readonly service: ServiceName
  /** The group as the client has written it; clients look up their lists by it. */
  readonly groupName: string
  /** Separated by commas; empty means all. */
  readonly clusters: string
  readonly healthyOnly: boolean
}

/** Reads the fields of a gRPC request or a form. A form's `serviceName` may be `GROUP@@name`. */
export function readQuery(fields: Fields): Query {
  const parts = textOf(fields['serviceName']).split('@@')
  const name = parts.pop()!
  const groupName = parts.pop() || textOf(fields['groupName']) || defaultNacosGroup
  if (name === '' || parts.length > 0)
    throw invalid(`serviceName must be NAME or GROUP@@NAME, not ${quote(fields['serviceName'])}`)
  const namespace = namespaceOf(fields)
  if (`${namespace}${groupName}`.includes('#'))
    throw invalid(
      `a namespace or group must not contain "#": ${quote(namespace)}, ${quote(groupName)}`,
    )
  return {
    service: createServiceName(name, groupName, namespace),
    groupName,
    clusters: textOf(fields['clusters'] || fields['cluster'] || fields['clusterName']),
    healthyOnly: readBoolean(fields, 'healthyOnly', readBoolean(fields, 'healthOnly', false)),
  }
}

export function namespaceOf(fields: Fields): string {
  return textOf(fields['namespace'] || fields['namespaceId'])
}

/** Identifies what a subscription receives. */
export function keyOf({ service, groupName, clusters }: Query): string {
  return JSON.stringify([service.namespace, groupName, service.name, clusters])
}

/**
 * @param app the name that the client sends, which is `unknown` by default in Java.
 * @param service that of the instance. Spring Cloud and Dubbo name it after the application.
 */
export function applicationOf(
  app: unknown,
  instance?: NacosInstance,
  service?: ServiceName,
): string {
  const named = instance?.metadata['application'] || instance?.metadata['appName'] || textOf(app)
  return named && named !== unknownApplication ? named : (service?.name ?? unknownApplication)
}

interface Entry extends Pick<ListedEndpoint, 'url' | 'isKept'> {
  readonly instance: NacosInstance
}

export class Catalog {
  readonly #directory: Directory
  readonly #clock: Clock
  readonly #startEndMs: number
  readonly #entries = new WeakMap<ServiceList['endpoints'], readonly Entry[]>()

  constructor(directory: Directory, clock: Clock) {
    this.#directory = directory
    this.#clock = clock
    this.#startEndMs = clock.monotonic() + startPeriodMs
  }

  /**
   * Rejects while the list may be incomplete. After a refusal, all clients keep the list that they
   * have, and ask again. They would take any successful response for the current list.
   */
  read(service: ServiceName): Promise<ServiceList> {
    return this.#waitFor(() => this.#directory.read(service))
  }

  /** Returns the listed instance with the same address and cluster, if the list is available. */
  find(service: ServiceName, wanted: NacosInstance): NacosInstance | undefined {
    const list = this.#directory.read(service)
    const id = idOf(wanted)
    return list && this.listInstances(list, '').find((one) => idOf(one) === id)
  }

  /** As in Nacos, the list omits disabled instances, because some clients would call them. */
  describe(query: Query, list: ServiceList, lastRefTime = this.#clock.now()): NacosServiceInfo {
    const { service, groupName, clusters, healthyOnly } = query
    const serviceName = `${groupName}@@${service.name}`
    const hosts = this.listInstances(list, clusters)
      .filter(({ enabled, healthy }) => enabled && (healthy || !healthyOnly))
      .map((one) => ({ instanceId: `${idOf(one)}#${serviceName}`, ...one, serviceName }))
    return { name: service.name, groupName, clusters, hosts, lastRefTime, cacheMillis }
  }

  /** Returns the instances of some clusters, also the disabled ones. */
  listInstances(list: ServiceList, clusters: string): NacosInstance[] {
    const wanted = new Set(clusters.split(',').filter(Boolean))
    const entries = this.#entriesOf(list).filter(
      ({ instance }) => wanted.size === 0 || wanted.has(instance.clusterName),
    )
    return preferRegistered(entries).map(({ instance }) => instance)
  }

  /** Returns the services of a namespace that have a provider. Rejects as {@link read} does. */
  listServices(namespace: string): Promise<readonly ServiceName[]> {
    return this.#waitFor(() => this.#directory.listNames(namespace))
  }

  /** Returns one page of the names in a group, and the number of all. */
  async listNames(fields: Fields): Promise<{ count: number; names: string[] }> {
    const selector = textOf(fields['selector'])
    if (selector !== '' && !/"type"\s*:\s*"none"/.test(selector))
      throw refusal(errorCodes.unsupported, 'a selector is not supported; filter the names instead')
    const [pageNo, pageSize] = [readNumber(fields, 'pageNo', 1), readNumber(fields, 'pageSize', 20)]
    if (!Number.isInteger(pageNo) || !Number.isInteger(pageSize) || pageSize < 0)
      throw invalid('pageNo and pageSize must be whole numbers')
    const wanted = createServiceName('', textOf(fields['groupName']), namespaceOf(fields))
    const names = (await this.listServices(wanted.namespace))
      .filter(({ group }) => group === wanted.group)
      .map(({ name }) => name)
      .toSorted()
    const start = Math.max(0, pageNo - 1) * pageSize
    return { count: names.length, names: names.slice(start, start + pageSize) }
  }

  #entriesOf({ endpoints }: ServiceList): readonly Entry[] {
    let entries = this.#entries.get(endpoints)
    if (entries === undefined) {
      entries = endpoints.flatMap(({ url, isKept }) => {
        const instance = instanceOf(url)
        return instance === undefined ? [] : { url, isKept, instance }
      })
      this.#entries.set(endpoints, entries)
    }
    return entries
  }

  #waitFor<Value>(read: () => Value | undefined): Promise<Value> {
    const attempt = async (): Promise<Value> => {
      const value = read()
      if (value !== undefined) return value
      const reason = 'the registry has just started, or its pushes are paused'
      throw refusal(errorCodes.busy, `lists are not available, because ${reason}; try again`)
    }
    const deadlineMs = Math.min(this.#clock.monotonic() + maxWaitMs, this.#startEndMs)
    return retry(attempt, { backoff, shouldRetry: () => true, deadlineMs, clock: this.#clock })
  }
}
