/**
 * The instances that are registered with `ephemeral=false`. They are stored as static instances, and
 * are listed while their health check passes.
 */
import type { ApiCall, AppContext } from '@settee/boot/internal'
import { isSetteeError, type Access } from '@settee/kit/internal'
import type { NacosInstance } from '@settee/nacos/internal'
import {
  errorCodes,
  refusal,
  requirePassword,
  type NacosCaller,
} from '@settee/nacos/internal/server'
import { instanceAddressOf } from '../core/drains.ts'
import { urlOf as staticUrlOf, type StaticInstance } from '../health/instance.ts'
import type { StaticInstances } from '../health/static-instances.ts'
import { formatEndpoint, parseEndpoint } from '../protocol/endpoint.ts'
import type { ServiceName } from '../protocol/names.ts'
import { resourceOf } from '../server/provider-rights.ts'
import { applicationOf } from './catalog.ts'
import { instanceOf, invalid, quote, urlOf } from './instances.ts'

const maxWaitingChanges = 1000

export interface PersistentOptions {
  readonly staticInstances: StaticInstances
  readonly changes: Pick<AppContext['changes'], 'record'>
  /** Throws if the clients may not change stored data. */
  readonly assertWritable: () => void
  /** Default: everybody may provide. */
  readonly access?: Access
}

type Action = 'register' | 'update' | 'deregister'

export class PersistentInstances {
  readonly #options: PersistentOptions | undefined
  /** All instances share one document, so concurrent changes would conflict. */
  #lastChange: Promise<unknown> = Promise.resolve()
  #waitingCount = 0

  constructor(options: PersistentOptions | undefined) {
    this.#options = options
  }

  /** Returns the stored instance at the same address, also while its health check fails. */
  find(service: ServiceName, instance: NacosInstance): NacosInstance | undefined {
    const stored = this.#findStored(service, instanceAddressOf(urlOf(instance)))
    return stored && instanceOf(staticUrlOf(stored))
  }

  /** Resolves when the change is durable. */
  async change(action: Action, service: ServiceName, instance: NacosInstance, client: NacosCaller) {
    if (this.#options === undefined)
      throw refusal(errorCodes.unsupported, 'this registry stores no instances; set ephemeral=true')
    const { by, caller } = client
    // A stored instance would outlast the revocation of a service's own credential.
    requirePassword(client, 'persistent instances')
    const denial = this.#options.access
      ?.permission('provide', resourceOf(service.name))
      .check(caller)
    if (denial !== undefined) throw denial
    this.#options.assertWritable()
    if (this.#waitingCount >= maxWaitingChanges)
      throw refusal(errorCodes.busy, 'too many persistent instances are being changed; try again')
    this.#waitingCount++
    const change = this.#lastChange.then(() => this.#apply(action, service, instance, by))
    this.#lastChange = change.catch(() => {}).then(() => this.#waitingCount--)
    await change.catch((error: unknown) => {
      throw isSetteeError(error, 'SETTEE_REGISTRY_BAD_OPTION') ? invalid(error.message) : error
    })
  }

  #findStored(service: ServiceName, address: string): StaticInstance | undefined {
    const all = this.#options?.staticInstances.list(service)
    return all?.find((one) => instanceAddressOf(one.address) === address)
  }

  async #apply(action: Action, service: ServiceName, instance: NacosInstance, by: string) {
    const { staticInstances, changes } = this.#options!
    const wanted = staticInstanceOf(service, instance)
    const address = instanceAddressOf(wanted.address)
    const stored = this.#findStored(service, address)
    if (stored === undefined && action === 'update')
      throw invalid(`${quote(service.name)} has no persistent instance at ${address}`)
    // An operator may have changed the health check.
    const merged = { ...stored, ...wanted }
    const isRemoval = action === 'deregister'
    // Clients register at each of their starts, which is no change.
    if (isRemoval ? stored === undefined : JSON.stringify(merged) === JSON.stringify(stored)) return
    const message = `${action} the persistent instance ${address} of "${service.name}"`
    const request = { ...service, address }
    const call: ApiCall = { by, why: '', describe() {} }
    await changes.record(
      { by, why: '', module: 'nacos', method: action, request, message },
      async () => {
        if (isRemoval) await staticInstances.remove(service, address, call)
        else await staticInstances.add(service, merged, call)
        return { result: undefined, end: { message, before: '', after: '', undo: null } }
      },
    )
  }
}

function staticInstanceOf(
  service: ServiceName,
  instance: NacosInstance,
): Pick<StaticInstance, 'address' | 'application' | 'weight' | 'metadata'> {
  // The health check decides whether the instance is healthy.
  const { metadata: all, ...endpoint } = parseEndpoint(urlOf({ ...instance, healthy: true }))!
  const { weight, ...metadata } = all
  const application = applicationOf('', instance, service)
  return { address: formatEndpoint(endpoint), application, weight: Number(weight), metadata }
}
