/** The checks that drains, weights and blocks share. */
import { bootError, type Difference } from '@settee/boot/internal'
import {
  applicationsOf,
  instanceAddressOf,
  providerKeyOf,
  type ProviderName,
} from '../core/drains.ts'
import type { Datum, Publisher } from '../core/registry.ts'
import { registryError } from '../errors.ts'
import { parseEndpoint, weightOf } from '../protocol/endpoint.ts'
import { serviceNameOf } from '../protocol/names.ts'
import { labelOf } from './scope.ts'

type Data = ReadonlyMap<string, Datum>

/** The number of addresses or services that an error message lists. */
const maxNamesInMessage = 5
/** The largest number of drains, of weights, and of blocks. */
const maxEntries = 500

export function providerNameOf({ application, address }: ProviderName): ProviderName {
  return { application: readApplication(application), address: instanceAddressOf(address) }
}

/** A request may name the empty application as `-`, which is how tables show it. */
export function readApplication(application: string): string {
  return application === '-' ? '' : application
}

export function isProvider(name: ProviderName): (other: ProviderName) => boolean {
  const key = providerKeyOf(name)
  return (other) => providerKeyOf(other) === key
}

export function describeProvider({ application, address }: ProviderName): string {
  return `the instance ${address}${application && ` of "${application}"`}`
}

export function publishersOf(data: Data): IteratorObject<Publisher> {
  return data.values().flatMap(({ publishers }) => publishers.values())
}

function addressesOf({ register }: Publisher): string[] {
  return register.dataList.map(({ data }) => instanceAddressOf(data))
}

/** Adds to each entry whether a provider of that name is registered now. */
export function markRegistered<Entry extends ProviderName>(
  data: Data,
  entries: readonly Entry[],
): (Entry & { isRegistered: boolean })[] {
  const applications = new Set(entries.map(({ application }) => application))
  const keys = new Set<string>()
  for (const publisher of entries.length === 0 ? [] : publishersOf(data)) {
    for (const application of applicationsOf(publisher.register)) {
      if (!applications.has(application)) continue
      for (const address of addressesOf(publisher))
        keys.add(providerKeyOf({ application, address }))
    }
  }
  return entries.map((entry) => ({ ...entry, isRegistered: keys.has(providerKeyOf(entry)) }))
}

/** Returns a filter for the publications of an instance. @throws SETTEE_HTTP_NOT_FOUND. */
export function requireProvider(data: Data, name: ProviderName): (one: Publisher) => boolean {
  const isOwn = (one: Publisher): boolean => applicationsOf(one.register).includes(name.application)
  const isAtAddress = (one: Publisher): boolean => addressesOf(one).includes(name.address)
  const addresses = new Set(publishersOf(data).filter(isOwn).flatMap(addressesOf))
  if (addresses.has(name.address)) return (one) => isOwn(one) && isAtAddress(one)
  const owner = publishersOf(data).find(isAtAddress)?.register.appName
  let advice =
    addresses.size === 0 ? 'see settee registry list' : `it has ${listNames([...addresses])}`
  if (owner !== undefined) advice = `that instance belongs to "${owner || '-'}"`
  const message = `"${name.application || '-'}" has no provider at "${name.address}"; ${advice}`
  throw bootError('SETTEE_HTTP_NOT_FOUND', message)
}

/** Whether callers use the endpoint. A lost endpoint does not count. */
export function isServing({ isKept, isDrained, dataList }: Publisher): boolean {
  const hasWeight = ({ data }: { readonly data: string }): boolean => {
    const endpoint = /weight=0/i.test(data) ? parseEndpoint(data) : undefined
    return endpoint === undefined || weightOf(endpoint) > 0
  }
  return !isKept && !isDrained && dataList.some(hasWeight)
}

/**
 * Returns the `force` field of the request that takes calls away from these publications again. A
 * revert restores the earlier state even if a service had no other provider in it.
 */
export function forceToRemove(
  data: Data,
  isRemoved: (publisher: Publisher) => boolean,
): { force?: true } {
  return listUnserved(data, isRemoved).length === 0 ? {} : { force: true }
}

/** Returns the call that repeats a change of an instance, unless the instance is not registered. */
export function undoFor(
  data: Data,
  method: string,
  request: ProviderName & { readonly weight?: number },
): Pick<Difference, 'undo'> {
  if (!markRegistered(data, [request])[0]!.isRegistered) return {}
  const force = (request.weight ?? 0) === 0 && forceToRemove(data, requireProvider(data, request))
  return { undo: { method, request: { ...request, ...force } } }
}

/** Returns the services that are left without a provider if `isRemoved` publications get no calls. */
export function listUnserved(data: Data, isRemoved: (publisher: Publisher) => boolean): string[] {
  return [...data.values()]
    .filter(({ publishers }) => publishers.values().some((one) => isServing(one) && isRemoved(one)))
    .filter(({ publishers }) => publishers.values().filter(isServing).every(isRemoved))
    .map((datum) => labelOf(datum.dataId, serviceNameOf(datum)))
}

/**
 * Returns the result of `listUnserved`.
 * @throws SETTEE_REGISTRY_LAST_PROVIDER if there are any, unless `force` is set.
 */
export function guardServices(
  data: Data,
  isRemoved: (publisher: Publisher) => boolean,
  { subject, verb, force }: { subject: string; verb: string; force: boolean },
): string[] {
  const unserved = listUnserved(data, isRemoved)
  if (unserved.length === 0 || force) return unserved
  const services = listNames(unserved.map((name) => `"${name}"`))
  throw registryError(
    'SETTEE_REGISTRY_LAST_PROVIDER',
    `${subject} is the last provider of ${services}; start another provider first, or ${verb} it anyway with --force`,
  )
}

/** Returns the list with one more entry. @param advice says how to make room. */
export function append<Entry>(entries: readonly Entry[], entry: Entry, advice: string): Entry[] {
  if (entries.length < maxEntries) return [...entries, entry]
  throw registryError('SETTEE_REGISTRY_LIMIT', `${maxEntries} ${advice}`)
}

export function listNames(names: readonly string[]): string {
  const omittedCount = names.length - maxNamesInMessage
  const shownNames = names.slice(0, maxNamesInMessage).join(', ')
  return omittedCount > 0 ? `${shownNames} and ${omittedCount} more` : shownNames
}
