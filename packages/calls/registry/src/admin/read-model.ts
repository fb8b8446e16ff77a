/** Builds the responses of the admin API and the timeline from the registry's state. */
import type { TimelineEvent } from '@settee/boot/internal'
import type { Endpoint, ServiceSummary, Subscriber } from '../api.ts'
import { addressOf } from '../core/drains.ts'
import type { OverrideTable } from '../core/overrides.ts'
import type { Datum, Publisher } from '../core/registry.ts'
import { serviceNameOf } from '../protocol/names.ts'
import { labelOf } from './scope.ts'
import { pageOf } from './service-names.ts'

export interface RegistryView {
  readonly data: ReadonlyMap<string, Datum>
  readonly overrides: OverrideTable
}

const maxTimelineEvents = 1000

export function summarize(datum: Datum, overrides: OverrideTable): ServiceSummary {
  const { dataId, version, changedAt, publishers, subscriptions } = datum
  const { group, namespace } = serviceNameOf(datum)
  let [drainedCount, blockedCount] = [0, 0]
  for (const { register, isDrained } of publishers.values()) {
    if (isDrained && overrides.isDrained(register)) drainedCount++
    else if (isDrained) blockedCount++
  }
  return {
    dataId,
    group,
    namespace,
    endpointCount: publishers.size,
    keptCount: countKept(datum),
    drainedCount,
    blockedCount,
    subscriberCount: subscriptions.size,
    version,
    changedAt,
  }
}

export function keyOf({ dataId, namespace, group }: ServiceSummary): string {
  return `${dataId}\0${namespace}\0${group}`
}

export function byName(one: ServiceSummary, other: ServiceSummary): number {
  if (one.dataId !== other.dataId) return one.dataId < other.dataId ? -1 : 1
  return keyOf(one) < keyOf(other) ? -1 : 1
}

/** Counts the endpoints that only mass-offline protection keeps listed. */
export function countKept({ publishers }: Datum): number {
  return publishers.values().reduce((count, { isKept }) => count + Number(isKept), 0)
}

/** Parses a publication such as `127.0.0.1:12200?app_name=stock&weight=100`. */
export function describeEndpoints(publisher: Publisher, overrides: OverrideTable): Endpoint[] {
  const { register, registeredAt, isKept } = publisher
  return register.dataList.map(({ data }) => {
    const address = addressOf(data)
    return {
      address,
      application: register.appName,
      zone: register.zone,
      registeredAt,
      isKept,
      isDrained: overrides.isDrained(register),
      isBlocked: overrides.isBlocked(data),
      protocol: register.protocol ?? 'Settee',
      weightOverride: overrides.findWeight(register, data) ?? null,
      attributes: Object.fromEntries(new URLSearchParams(data.slice(address.length))),
    }
  })
}

export function listSubscribers(
  { subscriptions, version }: Datum,
  overrides: OverrideTable,
  node: string,
): Subscriber[] {
  return Array.from(
    subscriptions.values(),
    ({ session, register, pushedVersion, pushDelayMs }) => ({
      address: session.address,
      application: register.appName,
      zone: register.zone,
      pushedVersion,
      isUpToDate: pushedVersion >= version,
      isBlocked: overrides.isBlocked(session.address),
      protocol: session.protocol,
      pushDelayMs: pushDelayMs ?? null,
      node,
    }),
  )
}

/** Returns the timeline of provider registrations for a service or an application. */
export function listRegistrationEvents(data: RegistryView['data'], key: string): TimelineEvent[] {
  return data
    .values()
    .flatMap(({ publishers }) => publishers.values())
    .filter(({ register }) => register.dataId.includes(key) || register.appName === key)
    .take(maxTimelineEvents)
    .map(({ register, registeredAt }) => {
      const service = serviceNameOf(register)
      return {
        at: registeredAt,
        kind: 'provided',
        message: `"${register.appName}" registered as a provider`,
        subject: labelOf(service.name, service),
        why: '',
        values: { application: register.appName, dataId: service.name },
        page: pageOf(service),
      }
    })
    .toArray()
}
