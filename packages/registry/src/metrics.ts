/** What the registry measures. */
import type { Histogram, Meter } from '@settee/kit'
import { countKept } from './read-model.ts'
import type { Datum, RegistryServer } from './server.ts'

export function measureRegistry(meter: Meter, server: RegistryServer): void {
  const sum = (count: (datum: Datum) => number) => (): number => {
    let total = 0
    for (const datum of server.data.values()) total += count(datum)
    return total
  }
  const connections = { summary: 'Connections of applications.' }
  meter.gauge('settee_registry_connections', connections, () => server.connectionCount)
  const services = { summary: 'Services with a provider.' }
  meter.gauge(
    'settee_registry_services',
    services,
    sum(({ publishers }) => (publishers.size > 0 ? 1 : 0)),
  )
  const providers = { summary: 'Announced providers, one for each service.' }
  meter.gauge(
    'settee_registry_providers',
    providers,
    sum(({ publishers }) => publishers.size),
  )
  const kept = { summary: 'Providers that have vanished and are kept by mass-offline protection.' }
  meter.gauge('settee_registry_kept_providers', kept, sum(countKept))
  const consumers = { summary: 'Subscriptions to services.' }
  meter.gauge(
    'settee_registry_subscriptions',
    consumers,
    sum(({ subscriptions }) => subscriptions.size),
  )
}

/** Takes the seconds from a change of a list until a consumer has acknowledged it. */
export function measurePushes(meter: Meter): Histogram {
  return meter.histogram('settee_registry_push_delay_seconds', {
    summary: 'From the oldest change that a consumer lacks until it has acknowledged the list.',
    unit: 'seconds',
  })
}
