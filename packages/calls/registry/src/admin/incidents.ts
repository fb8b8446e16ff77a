/** The incidents of services: no provider, only drained providers, and mass-offline protection. */
import type { Incident } from '@settee/boot/internal'
import type { KeptList } from '../core/presence.ts'
import type { Datum } from '../core/registry.ts'
import { serviceNameOf, type ServiceName } from '../protocol/names.ts'
import { labelOf, scopeOf } from './scope.ts'
import { idOf, pageOf, quoteService } from './service-names.ts'

type Data = ReadonlyMap<string, Datum>
type RegistryIncident = Omit<Incident, 'module'>

/** Further services without a provider share one incident. */
const maxMissingIncidents = 50
const maxCallersInMessage = 10

/**
 * Returns an incident for each service that has subscribers but no provider. Clients of other
 * protocols also subscribe to alternative names that nobody provides, so their subscriptions count
 * only if the service has had a provider.
 */
export function findMissingProviders(data: Data): readonly RegistryIncident[] {
  const services = data
    .values()
    .filter(({ publishers, subscriptions }) => publishers.size === 0 && subscriptions.size > 0)
    .filter(
      ({ withdrawals, forgottenVersion, subscriptions }) =>
        withdrawals.length > 0 ||
        forgottenVersion > 0 ||
        subscriptions.values().some(({ session }) => session.protocol === 'Settee'),
    )
    .toArray()
  const incidents = services.slice(0, maxMissingIncidents).map(explainMissingProvider)
  const count = services.length - maxMissingIncidents
  if (count <= 0) return incidents
  const message = `${count} more services have callers but no provider; see settee registry list --without-provider`
  const since = services[maxMissingIncidents]!.changedAt
  const [id, kind] = ['registry:more:noProvider', 'manyWithoutProvider']
  return [
    ...incidents,
    { id, kind, message, values: { count }, since, page: '/services?withoutProvider=yes' },
  ]
}

function explainMissingProvider(datum: Datum): RegistryIncident {
  const service = serviceNameOf(datum)
  const names = datum.subscriptions
    .values()
    .map(({ register, session }) => register.appName || session.address)
  const callers = [...new Set(names)].slice(0, maxCallersInMessage)
  return {
    id: `registry:${idOf(service)}`,
    kind: 'noProvider',
    message: `the service ${quoteService(service)} has no provider, but ${callers.map((name) => `"${name}"`).join(', ')} calls it; start a provider`,
    values: { ...valuesOf(service), callers: callers.join(', ') },
    since: datum.changedAt,
    page: pageOf(service),
  }
}

/** Returns an incident for each service that has subscribers, and only drained or blocked providers. */
export function findDrainedServices(data: Data): readonly RegistryIncident[] {
  return [...data.values()]
    .filter(({ publishers, subscriptions }) => publishers.size > 0 && subscriptions.size > 0)
    .filter(({ publishers }) => publishers.values().every(({ isDrained }) => isDrained))
    .map((datum) => {
      const service = serviceNameOf(datum)
      return {
        id: `registry:drained:${idOf(service)}`,
        kind: 'allDrained',
        message: `all providers of the service ${quoteService(service)} are drained or blocked, but it has callers; undrain or unblock a provider, or start another one`,
        values: valuesOf(service),
        since: datum.changedAt,
        page: pageOf(service),
      }
    })
}

/**
 * Returns the incident for a list under mass-offline protection. Its message describes what the
 * operator can do.
 */
export function explainProtection({ protection, kept }: KeptList): RegistryIncident {
  const service = serviceNameOf(kept[0]!.register)
  const { healthyCount, since } = protection
  const flags = Object.entries(scopeOf(service)).map(([field, value]) => ` --${field} ${value}`)
  return {
    id: `registry:protected:${idOf(service)}`,
    kind: 'massOffline',
    message:
      `${kept.length} of ${healthyCount} endpoints of ${quoteService(service)} disappeared together without ` +
      'unregistering. They stay listed until they return or are replaced, at most for ' +
      '--registry.protect-for. Check these providers and the network. If they are permanently gone, run ' +
      `settee registry release ${service.name}${flags.join('')}`,
    values: { ...valuesOf(service), keptCount: kept.length, healthyCount },
    since,
    page: pageOf(service),
  }
}

/** The console's translations show `dataId`, so it names a namespace or group too. */
function valuesOf(service: ServiceName): Incident['values'] {
  return { dataId: labelOf(service.name, service) }
}
