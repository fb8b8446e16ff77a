/** The registrations and subscriptions of one gRPC connection. */
import type { Caller, Clock, Timer } from '@settee/kit/internal'
import type { NacosInstance, NacosServiceInfo } from '@settee/nacos/internal'
import type { Session } from '@settee/nacos/internal/server'
import type { ServiceName } from '../protocol/names.ts'
import type { Directory, DirectorySession, ServiceList } from '../server/directory.ts'
import { applicationOf, keyOf, type Catalog, type Query } from './catalog.ts'
import type { GrpcPublications } from './grpc-publications.ts'
import { idOf } from './instances.ts'

/**
 * Java clients store the response to a subscription even if a newer push has overtaken it. If the
 * list changes within this time after a response, it is therefore pushed once more.
 */
const overtakingMs = 1000

interface Subscription {
  readonly close: () => void
  timer?: Timer
}

/** What all connections share. */
export interface GrpcNaming {
  readonly directory: Directory
  readonly catalog: Catalog
  readonly publications: GrpcPublications
  readonly clock: Clock
}

export class GrpcClient {
  /** The identity in the latest request, because Nacos authenticates each request. */
  caller: Caller | undefined
  readonly disconnect = (): void => this.#session.disconnect()
  readonly #session: Session
  readonly #directory: Directory
  readonly #registrations: DirectorySession
  readonly #catalog: Catalog
  readonly #publications: GrpcPublications
  readonly #clock: Clock
  /** The ids of the publications, by service. */
  readonly #published = new Map<string, { service: ServiceName; ids: Set<string> }>()
  readonly #subscriptions = new Map<string, Subscription>()
  #lastRefTime = 0
  /** The application of the latest registration. */
  #application: string | undefined

  constructor(session: Session, { directory, catalog, publications, clock }: GrpcNaming) {
    this.#session = session
    this.#directory = directory
    this.#registrations = directory.connect({
      address: session.address,
      protocol: 'Nacos gRPC',
      provider: this,
    })
    this.#catalog = catalog
    this.#publications = publications
    this.#clock = clock
  }

  /** As in Nacos, the instances replace all that this connection has registered for the service. */
  register(service: ServiceName, instances: readonly NacosInstance[], app: unknown): void {
    const key = JSON.stringify(service)
    const ids = this.#published.get(key)?.ids ?? new Set()
    // Dubbo registers one address several times, once for each protocol.
    const wanted = Map.groupBy(instances, publicationIdOf)
    for (const [id, group] of wanted) {
      const application = (this.#application = applicationOf(app, group[0], service))
      this.#publications.publish(this.#registrations, {
        service,
        id,
        instances: group,
        application,
      })
      this.#published.set(key, { service, ids: ids.add(id) })
    }
    for (const id of ids) {
      if (wanted.has(id)) continue
      this.#publications.withdraw(this.#registrations, { service, id })
      ids.delete(id)
    }
    if (ids.size === 0) this.#published.delete(key)
  }

  deregister(service: ServiceName, instance: NacosInstance): void {
    if (this.#published.has(JSON.stringify(service))) return this.register(service, [], '')
    // The client has registered the instance on its previous connection.
    this.#publications.withdraw(this.#registrations, { service, id: publicationIdOf(instance) })
  }

  /**
   * Returns the current list. The list is pushed as well, because a client that subscribes again
   * after a reconnect discards the response. The subscription stays if no list is available yet.
   */
  async subscribe(query: Query, app: unknown): Promise<NacosServiceInfo> {
    this.unsubscribe(query)
    const { service } = query
    const source = this.#registrations.subscribe({
      service,
      application: this.#application ?? applicationOf(app),
      deliver: async (list) => {
        if (!(await this.#push(query, list))) throw new Error('the push was not acknowledged')
      },
    })
    const subscription: Subscription = { close: () => source.close() }
    this.#subscriptions.set(keyOf(query), subscription)
    const list = await this.#catalog.read(service)
    if (this.#subscriptions.get(keyOf(query)) === subscription) {
      subscription.timer = this.#clock.after(overtakingMs, () => {
        const newest = this.#directory.read(service)
        if (newest !== undefined && newest.version !== list.version) void this.#push(query, newest)
      })
    }
    return this.#describe(query, list)
  }

  unsubscribe(query: Query): void {
    this.#endSubscription(keyOf(query))
  }

  async query(query: Query): Promise<NacosServiceInfo> {
    return this.#describe(query, await this.#catalog.read(query.service))
  }

  /** Ends the subscriptions. The instances stay listed until {@link close}. */
  onDisconnected(): void {
    for (const { service, ids } of this.#published.values())
      for (const id of ids) this.#publications.release(this.#registrations, { service, id })
    for (const key of this.#subscriptions.keys()) this.#endSubscription(key)
  }

  /** The instances that are still registered count as lost. */
  close(): void {
    this.#registrations.close()
  }

  #endSubscription(key: string): void {
    const subscription = this.#subscriptions.get(key)
    subscription?.timer?.cancel()
    subscription?.close()
    this.#subscriptions.delete(key)
  }

  #push(query: Query, list: ServiceList): Promise<boolean> {
    return this.#session.request('NotifySubscriberRequest', {
      namespace: query.service.namespace,
      groupName: query.groupName,
      serviceName: query.service.name,
      serviceInfo: this.#describe(query, list),
    })
  }

  #describe(query: Query, list: ServiceList): NacosServiceInfo {
    // The Python client ignores a list whose time equals that of the previous one.
    this.#lastRefTime = Math.max(this.#lastRefTime + 1, this.#clock.now())
    return this.#catalog.describe(query, list, this.#lastRefTime)
  }
}

function publicationIdOf(instance: NacosInstance): string {
  return `nacos-grpc:${idOf(instance)}`
}
