/**
 * Builds the responses of the admin API, the incidents and the timeline from the registry's state.
 */
import type { Incident, TimelineEvent } from '@settee/boot'
import type { Endpoint, ServiceDetail, ServiceSummary } from '../api.ts'
import type { KeptList } from '../core/presence.ts'
import type { Datum, Publisher } from '../core/registry.ts'

type Data = ReadonlyMap<string, Datum>

/** All services, by name. */
export function listServices(data: Data): readonly ServiceSummary[] {
  return [...data.values()]
    .map(summarize)
    .toSorted((one, other) => (one.dataId < other.dataId ? -1 : 1))
}

/** Returns undefined if the service has neither providers nor subscribers. */
export function describeService(data: Data, dataId: string): ServiceDetail | undefined {
  const datum = [...data.values()].find((candidate) => candidate.dataId === dataId)
  if (datum === undefined) return undefined
  return {
    ...summarize(datum),
    endpoints: [...datum.publishers.values()].flatMap(describeEndpoints),
    subscribers: [...datum.subscriptions.values()].map(({ session, register, pushedVersion }) => ({
      address: session.address,
      application: register.appName,
      zone: register.zone,
      pushedVersion,
    })),
  }
}

/** Finds the full name of a service by a prefix, such as `shop.Orders`. */
export function findByPrefix(data: Data, prefix: string): string | undefined {
  const lowerCasePrefix = prefix.toLowerCase()
  return [...data.values()].find(({ dataId }) => dataId.toLowerCase().startsWith(lowerCasePrefix))
    ?.dataId
}

/** Returns an incident for each service that has subscribers but no provider. */
export function findMissingProviders(data: Data): readonly Omit<Incident, 'module'>[] {
  return [...data.values()]
    .filter(({ publishers, subscriptions }) => publishers.size === 0 && subscriptions.size > 0)
    .map(({ dataId, changedAt, subscriptions }) => {
      const callerNames = [
        ...new Set([...subscriptions.values()].map(({ register }) => register.appName)),
      ]
      const callers = callerNames.join(', ')
      return {
        id: `registry:${dataId}`,
        kind: 'noProvider',
        message: `the service "${dataId}" has no provider, but ${callerNames.map((name) => `"${name}"`).join(', ')} calls it; start a provider`,
        values: { dataId, callers },
        since: changedAt,
        page: `/services/${encodeURIComponent(dataId)}`,
      }
    })
}

/**
 * Returns the incident for a list under mass-offline protection. Its message describes what the
 * operator can do.
 */
export function explainProtection({ protection, kept }: KeptList): Omit<Incident, 'module'> {
  const { dataId } = kept[0]!.register
  const { healthyCount, since } = protection
  return {
    id: `registry:protected:${dataId}`,
    kind: 'massOffline',
    message:
      `${kept.length} of ${healthyCount} endpoints of "${dataId}" disappeared together without ` +
      'unregistering. They stay listed until they return or are replaced, at most for ' +
      '--registry.protect-for. Check these providers and the network. If they are permanently gone, run ' +
      `settee registry release ${dataId}`,
    values: { dataId, keptCount: kept.length, healthyCount },
    since,
    page: `/services/${encodeURIComponent(dataId)}`,
  }
}

/** Counts the endpoints that only mass-offline protection keeps listed. */
export function countKept({ publishers }: Datum): number {
  return publishers.values().reduce((count, { isKept }) => count + Number(isKept), 0)
}

function countDrained({ publishers }: Datum): number {
  return publishers.values().reduce((count, { isDrained }) => count + Number(isDrained), 0)
}

/** Returns an incident for each service that has subscribers, and only drained providers. */
export function findDrainedServices(data: Data): readonly Omit<Incident, 'module'>[] {
  return [...data.values()]
    .filter(({ publishers, subscriptions }) => publishers.size > 0 && subscriptions.size > 0)
    .filter(({ publishers }) => publishers.values().every(({ isDrained }) => isDrained))
    .map(({ dataId, changedAt }) => ({
      id: `registry:drained:${dataId}`,
      kind: 'allDrained',
      message: `all providers of the service "${dataId}" are drained, but it has callers; undrain a provider, or start another one`,
      values: { dataId },
      since: changedAt,
      page: `/services/${encodeURIComponent(dataId)}`,
    }))
}

/** Returns the timeline of provider registrations for a service or an application. */
export function listRegistrationEvents(data: Data, key: string): readonly TimelineEvent[] {
  return [...data.values()].flatMap(({ dataId, publishers }) =>
    [...publishers.values()]
      .filter(({ register }) => dataId.includes(key) || register.appName === key)
      .map(({ register, registeredAt }) => ({
        at: registeredAt,
        kind: 'provided',
        message: `"${register.appName}" registered as a provider`,
        subject: dataId,
        why: '',
        values: { application: register.appName, dataId },
        page: `/services/${encodeURIComponent(dataId)}`,
      })),
  )
}

export function summarize(datum: Datum): ServiceSummary {
  const { dataId, group, version, changedAt, publishers, subscriptions } = datum
  return {
    dataId,
    group,
    endpointCount: publishers.size,
    keptCount: countKept(datum),
    drainedCount: countDrained(datum),
    subscriberCount: subscriptions.size,
    version,
    changedAt,
  }
}

/** Parses a publication such as `127.0.0.1:12200?app_name=stock&weight=100`. */
function describeEndpoints({ register, registeredAt, isKept, isDrained }: Publisher): Endpoint[] {
  return register.dataList.map(({ data }) => {
    const queryStart = data.indexOf('?')
    const parameters = new URLSearchParams(queryStart === -1 ? '' : data.slice(queryStart + 1))
    return {
      address: queryStart === -1 ? data : data.slice(0, queryStart),
      application: register.appName,
      zone: register.zone,
      registeredAt,
      isKept,
      isDrained,
      attributes: Object.fromEntries(parameters),
    }
  })
}
