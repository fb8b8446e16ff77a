/**
 * Applies updates over HTTP to the instances that have registered over gRPC. Their clients know
 * nothing of an update, and register again without it. So an update is stored, and as in Nacos it
 * lasts until its instance has been gone for a minute.
 */
import { isDeepStrictEqual } from 'node:util'
import type { AppContext } from '@settee/boot/internal'
import { runWithContext, type Access, type Clock, type Timer } from '@settee/kit/internal'
import type { NacosInstance } from '@settee/nacos/internal'
import { errorCodes, refusal, type Fields, type NacosCaller } from '@settee/nacos/internal/server'
import { canonicalIpOf } from '../protocol/endpoint.ts'
import { plainHostOf } from '../protocol/endpoint.ts'
import type { ServiceName } from '../protocol/names.ts'
import type { InstanceUpdate, UpdateStore } from '../server/instance-updates.ts'
import { resourceOf } from '../server/provider-rights.ts'
import { GrpcPublications } from './grpc-publications.ts'
import { invalid } from './instances.ts'

const expiryMs = 60_000
const expiryCheckMs = 5000
const maxMetadataLength = 4096
const maxWaitingUpdates = 1000

export interface UpdateOptions {
  readonly store: UpdateStore
  readonly changes: Pick<AppContext['changes'], 'record'>
  /** Default: everybody may provide. */
  readonly access?: Access
}

export class GrpcUpdates {
  readonly publications: GrpcPublications
  readonly #options: UpdateOptions | undefined
  readonly #clock: Clock
  /** By {@link keyOf}. */
  #updates = new Map<string, InstanceUpdate>()
  /** Since when the instance of an update has not been registered, by {@link keyOf}. */
  #goneSinceMs = new Map<string, number>()
  #timer: Timer | undefined
  #waitingCount = 0

  constructor(options: UpdateOptions | undefined, clock: Clock) {
    this.#options = options
    this.#clock = clock
    this.publications = new GrpcPublications((service, instance) => {
      if (this.#updates.size === 0) return instance
      const key = keyOf(service, instance)
      this.#goneSinceMs.delete(key)
      return applyUpdate(instance, this.#updates.get(key))
    })
    options?.store.listeners.add(this.#load)
    this.#load()
  }

  stop(): void {
    this.#options?.store.listeners.delete(this.#load)
    this.#timer?.cancel()
  }

  /** Returns the instance at an address as its client has registered it, and as it is listed. */
  find(
    service: ServiceName,
    wanted: NacosInstance,
    fields: Fields,
  ): { registered: NacosInstance | undefined; listed: NacosInstance } | undefined {
    const key = keyOf(service, wanted)
    const namesCluster = Boolean(fields['clusterName'] || fields['cluster'])
    const instances = [...this.publications.list(service)]
      .map(({ instance }) => instance)
      .filter((instance) => keyOf(service, instance) === key)
    const registered = instances.find(
      ({ clusterName }) => !namesCluster || clusterName === wanted.clusterName,
    )
    const update = this.#updates.get(key)
    // A script may enable an instance that it has restarted, before that has registered again.
    if (registered === undefined && (instances.length > 0 || update === undefined)) return undefined
    return { registered, listed: applyUpdate(registered ?? wanted, update) }
  }

  /** Replaces the update of an address. Resolves when that is durable. */
  async update(
    service: ServiceName,
    wanted: NacosInstance,
    registered: NacosInstance | undefined,
    { by, caller }: NacosCaller,
  ): Promise<void> {
    if (this.#options === undefined)
      throw refusal(errorCodes.unsupported, 'this registry stores no updates of gRPC instances')
    const { store, changes, access } = this.#options
    const denial = access?.permission('provide', resourceOf(service.name)).check(caller)
    if (denial !== undefined) throw denial
    const { ip, port, enabled, weight } = wanted
    const metadata = Object.entries(wanted.metadata).filter(
      ([name, text]) => registered?.metadata[name] !== text,
    )
    if (metadata.flat().join('').length > maxMetadataLength)
      throw invalid(`an update may change at most ${maxMetadataLength} characters of metadata`)
    if (this.#waitingCount >= maxWaitingUpdates)
      throw refusal(errorCodes.busy, 'too many instances are being updated; try again')
    const [key, update] = [
      keyOf(service, wanted),
      { ...service, ip, port, enabled, weight, metadata },
    ]
    // An update that changes nothing is not stored, so the client's own changes apply again.
    const isEmpty = isDeepStrictEqual(registered, applyUpdate(registered ?? wanted, update))
    const message = `update the instance ${ip}:${port} of "${service.name}"`
    const end = { message, before: '', after: `enabled=${enabled} weight=${weight}`, undo: null }
    const start = { by, why: '', module: 'nacos', method: 'update', message }
    this.#waitingCount++
    try {
      await changes.record({ ...start, request: { ...service, ip, port } }, async () => {
        await store.update(
          (all) => [...all.filter((one) => keyOf(one, one) !== key), ...(isEmpty ? [] : [update])],
          { by, why: '', describe() {} },
        )
        return { result: undefined, end }
      })
      this.#goneSinceMs.delete(key)
    } finally {
      this.#waitingCount--
    }
  }

  readonly #load = (): void => {
    const before = this.#updates
    this.#updates = new Map(this.#options?.store.read().map((one) => [keyOf(one, one), one]))
    this.publications.republish((service, instance) => {
      const key = keyOf(service, instance)
      return !isDeepStrictEqual(before.get(key), this.#updates.get(key))
    })
    if (this.#timer === undefined) this.#scheduleExpiry()
  }

  #scheduleExpiry(): void {
    this.#timer = undefined
    if (this.#updates.size === 0) return
    // The timer outlives the request that has caused it.
    this.#timer = runWithContext({}, () => this.#clock.after(expiryCheckMs, () => this.#expire()))
  }

  #expire(): void {
    this.#scheduleExpiry()
    const now = this.#clock.monotonic()
    const gone = new Set(this.#updates.keys())
    for (const { service, instance } of this.publications.list())
      gone.delete(keyOf(service, instance))
    this.#goneSinceMs = new Map([...gone].map((key) => [key, this.#goneSinceMs.get(key) ?? now]))
    const isExpired = (one: InstanceUpdate): boolean =>
      now - (this.#goneSinceMs.get(keyOf(one, one)) ?? now) >= expiryMs
    if (!this.#updates.values().some(isExpired)) return
    const call = { by: 'settee', why: 'the instance is gone', describe() {} }
    // The next check tries again. An unreadable document is reported as an incident.
    this.#options!.store.update((all) => all.filter((one) => !isExpired(one)), call).catch(() => {})
  }
}

function keyOf(service: ServiceName, { ip, port }: Pick<NacosInstance, 'ip' | 'port'>): string {
  const { namespace, group, name } = service
  return JSON.stringify([namespace, group, name, canonicalIpOf(plainHostOf(ip)), port])
}

function applyUpdate(instance: NacosInstance, update: InstanceUpdate | undefined): NacosInstance {
  if (update === undefined) return instance
  const metadata = { ...instance.metadata, ...Object.fromEntries(update.metadata) }
  return { ...instance, enabled: update.enabled, weight: update.weight, metadata }
}
