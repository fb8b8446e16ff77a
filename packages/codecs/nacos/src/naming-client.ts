/**
 * Registers instances in one namespace of Nacos, and follows services. The client holds the wanted
 * state, and sends what the current connection lacks, so it restores everything after a reconnect.
 */
import {
  backoffMs,
  isSetteeError,
  messageOf,
  systemRandom,
  type Clock,
  type Timer,
} from '@settee/kit/internal'
import { NacosClient } from './client.ts'
import { errorCodeOf, errorCodes, refusal } from './errors.ts'
import { defaultNacosCluster, type NacosInstance, type NacosServiceKey } from './naming.ts'
import { fieldsOf, textOf, type Fields, type Payload } from './payload.ts'

export type NacosName = Omit<NacosServiceKey, 'namespace'>

export interface NacosNamingOptions {
  /** `http://name:password@host:8848` of each server. */
  readonly urls: readonly string[]
  /** The id of the namespace. Default `public`. */
  readonly namespace?: string
  readonly clock?: Clock
  /** Called once when Nacos begins to refuse the requests for a service. The client retries. */
  readonly onRefused: (error: Error) => void
}

export interface NacosRegistration {
  /** Rejects at the first refusal, and if the registration is withdrawn before Nacos has it. */
  readonly acknowledged: Promise<void>
  /** Resolves when Nacos has removed the instances, or the connection is lost. */
  withdraw(): Promise<void>
  /** Describes the instances again, and sends them if they have changed. */
  refresh(): void
}

/** Returns the instances, given the local IP address from which Nacos was reached. */
type Describe = (localHost: string) => readonly NacosInstance[]
type OnInstances = (instances: readonly NacosInstance[]) => void

interface Service {
  readonly name: NacosName
  readonly registrations: Map<Describe, PromiseWithResolvers<void>>
  readonly listeners: Set<OnInstances>
  /** Resolved when Nacos has the current registrations. */
  readonly withdrawals: (() => void)[]
  /** What Nacos has on the current connection. */
  sentInstances: readonly NacosInstance[]
  isSubscribed: boolean
  lastRefTime: number
  instances?: readonly NacosInstance[]
  refusal?: Error | undefined
}

/** Nacos's own client checks an idle connection at this interval, in ms. */
const healthCheckMs = 5000
const backoff = { minMs: 100, maxMs: 2000 }

export class NacosNamingClient extends NacosClient {
  protected override readonly module = 'naming'
  readonly #namespace: string
  readonly #onRefused: (error: Error) => void
  /** By `GROUP@@name`. */
  readonly #services = new Map<string, Service>()
  readonly #changed = new Set<Service>()
  #failure: Error | undefined = new Error('it has not responded yet')
  #failureCount = 0
  #isSyncing = false
  #timer: Timer | undefined

  /** Connects at the first registration or subscription. Proxies are not used. */
  constructor({ urls, namespace, clock, onRefused }: NacosNamingOptions) {
    super(urls, clock, {})
    this.#namespace = namespace || 'public'
    this.#onRefused = onRefused
    this.listeners.add((push) => (push ? this.#onPush(push) : this.#onDisconnected()))
  }

  /** Why Nacos is unreachable or refuses a service; undefined if it works or is not needed. */
  get failure(): Error | undefined {
    if (this.#services.size === 0) return undefined
    return this.#failure ?? this.#services.values().find((one) => one.refusal)?.refusal
  }

  /** Nacos keeps one registration for each connection and service, so several become one batch. */
  register(name: NacosName, describe: Describe): NacosRegistration {
    const service = this.#serviceOf(name)
    const key: Describe = (localHost) => describe(localHost)
    const acknowledgement = Promise.withResolvers<void>()
    acknowledgement.promise.catch(() => {})
    service.registrations.set(key, acknowledgement)
    this.#onChanged(service)
    const withdraw = async (): Promise<void> => {
      if (!service.registrations.delete(key)) return
      acknowledgement.reject(withdrawnError())
      const isConnected = this.#failure === undefined && !this.isClosed
      const done = isConnected && new Promise<void>((resolve) => service.withdrawals.push(resolve))
      this.#onChanged(service)
      await done
    }
    const refresh = (): void => {
      if (service.registrations.has(key)) this.#onChanged(service)
    }
    return { acknowledged: acknowledgement.promise, withdraw, refresh }
  }

  /** `listener` receives all instances, also unhealthy ones, at first and after each change. */
  subscribe(name: NacosName, listener: OnInstances): { close(): void } {
    const service = this.#serviceOf(name)
    const key: OnInstances = (instances) => listener(instances)
    service.listeners.add(key)
    queueMicrotask(() => service.listeners.has(key) && service.instances && key(service.instances))
    this.#onChanged(service)
    return {
      close: () => {
        if (service.listeners.delete(key)) this.#onChanged(service)
      },
    }
  }

  /** Nacos removes the instances of a connection when it closes. */
  override close(): void {
    super.close()
    this.#timer?.cancel()
    for (const { registrations } of this.#services.values()) {
      for (const { reject } of registrations.values()) reject(withdrawnError())
    }
  }

  #serviceOf(name: NacosName): Service {
    const service = this.#services.get(keyOf(name)) ?? {
      name,
      registrations: new Map(),
      listeners: new Set(),
      withdrawals: [],
      sentInstances: [],
      isSubscribed: false,
      lastRefTime: 0,
    }
    this.#services.set(keyOf(name), service)
    return service
  }

  #onChanged(service: Service): void {
    this.#changed.add(service)
    if (this.#failureCount === 0) void this.#sync()
  }

  #onDisconnected(): void {
    this.#failure ??= new Error('the connection was lost')
    for (const service of this.#services.values()) {
      Object.assign(service, { sentInstances: [], isSubscribed: false, lastRefTime: 0 })
      for (const resolve of service.withdrawals.splice(0)) resolve()
      this.#changed.add(service)
    }
    if (!this.#isSyncing) this.#scheduleSync(backoffMs(1, backoff, systemRandom))
  }

  #scheduleSync(delayMs: number): void {
    this.#timer?.cancel()
    if (this.isClosed) return
    this.#timer = this.clock.after(delayMs, () => {
      for (const service of this.#services.values()) if (service.refusal) this.#changed.add(service)
      void this.#sync()
    })
  }

  async #sync(): Promise<void> {
    if (this.#isSyncing || this.isClosed) return
    this.#isSyncing = true
    try {
      do {
        await this.request('HealthCheckRequest', {})
        this.#failure = undefined
        const services = [...this.#changed]
        this.#changed.clear()
        // One at a time, so that a lost connection ends the round.
        for (const service of services) await this.#syncService(service)
      } while (this.#changed.size > 0)
      this.#failureCount = 0
    } catch (error) {
      this.#failure = error as Error
      this.#failureCount++
      for (const service of this.#services.values()) this.#changed.add(service)
    }
    this.#isSyncing = false
    const count = this.#failureCount
    this.#scheduleSync(count === 0 ? healthCheckMs : backoffMs(count, backoff, systemRandom))
  }

  async #syncService(service: Service): Promise<void> {
    const withdrawals = service.withdrawals.splice(0)
    const registrations = [...service.registrations]
    // A user may have the right to read a service but not to register it, or the reverse.
    const refusals: Error[] = []
    const onFailure = (cause: unknown): Error => {
      if (!isSetteeError(cause, 'SETTEE_NACOS_REFUSED') || this.localHost === undefined) throw cause
      const message = `a request for "${service.name.serviceName}" has failed: ${messageOf(cause)}`
      return (refusals[refusals.length] = refusal(errorCodeOf(cause), message))
    }
    try {
      const { localHost } = this
      if (localHost === undefined) throw new Error('the connection was lost')
      const instances = registrations.flatMap(([describe]) => describe(localHost))
      const error = await this.#sendInstances(service, instances).catch(onFailure)
      for (const [, { resolve, reject }] of registrations) {
        if (error === undefined) resolve()
        else reject(error)
      }
    } finally {
      for (const resolve of withdrawals) resolve()
    }
    await this.#sendSubscription(service).catch(onFailure)
    if (refusals.length > 0 && service.refusal === undefined) this.#onRefused(refusals[0]!)
    service.refusal = refusals[0]
    const isUsed = service.registrations.size + service.listeners.size > 0
    if (isUsed || service.refusal || this.#changed.has(service)) return
    this.#services.delete(keyOf(service.name))
  }

  async #sendInstances(service: Service, instances: readonly NacosInstance[]): Promise<undefined> {
    if (JSON.stringify(instances) === JSON.stringify(service.sentInstances)) return
    const name = { namespace: this.#namespace, ...service.name }
    // Nacos has batches since 2.1.1. A deregistration removes a whole batch.
    if (instances.length > 1) {
      const type = 'batchRegisterInstance'
      await this.request('BatchInstanceRequest', { ...name, type, instances })
    } else {
      const type = instances.length === 0 ? 'deregisterInstance' : 'registerInstance'
      const instance = instances[0] ?? service.sentInstances[0]
      await this.request('InstanceRequest', { ...name, type, instance })
    }
    if (this.#failure === undefined) service.sentInstances = instances
  }

  async #sendSubscription(service: Service): Promise<void> {
    const subscribe = service.listeners.size > 0
    if (subscribe === service.isSubscribed) return
    const request = { namespace: this.#namespace, ...service.name, clusters: '', subscribe }
    const { serviceInfo } = await this.request('SubscribeServiceRequest', request)
    if (this.#failure === undefined) service.isSubscribed = subscribe
    if (subscribe) applyList(service, fieldsOf(serviceInfo))
    else delete service.instances
  }

  #onPush({ type, body }: Payload): void {
    if (type !== 'NotifySubscriberRequest') return
    // A push names its service only inside the list, and has no namespace.
    const list = fieldsOf(body['serviceInfo'])
    const name = { groupName: textOf(list['groupName']), serviceName: textOf(list['name']) }
    const service = this.#services.get(keyOf(name))
    if (service !== undefined) applyList(service, list)
  }
}

function keyOf({ groupName, serviceName }: NacosName): string {
  return `${groupName}@@${serviceName}`
}

function withdrawnError(): Error {
  return refusal(errorCodes.unregistered, 'the registration ended before Nacos had accepted it')
}

/** Ignores a list that cannot be read, and one that a newer push has overtaken. */
function applyList(service: Service, { hosts, lastRefTime }: Fields): void {
  const time = typeof lastRefTime === 'number' ? lastRefTime : service.lastRefTime
  if (!Array.isArray(hosts) || time < service.lastRefTime) return
  service.lastRefTime = time
  const instances = (service.instances = hosts.map(fieldsOf).flatMap(readInstance))
  for (const listener of service.listeners) listener(instances)
}

function readInstance(fields: Fields): NacosInstance[] {
  const { ip, port, weight, healthy, enabled, ephemeral, clusterName, metadata } = fields
  if (typeof ip !== 'string' || typeof port !== 'number') return []
  const entries = Object.entries(fieldsOf(metadata)).filter(([, text]) => typeof text === 'string')
  const instance = {
    ip,
    port,
    weight: typeof weight === 'number' ? weight : 1,
    healthy: healthy !== false,
    enabled: enabled !== false,
    ephemeral: ephemeral !== false,
    clusterName: textOf(clusterName) || defaultNacosCluster,
    metadata: Object.fromEntries(entries) as Record<string, string>,
  }
  return [instance]
}
