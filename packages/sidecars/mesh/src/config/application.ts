/** Reads the section `application`: the health check, the registration and the sidecar API. */
import { isFields } from '@settee/kit/internal'
import { formatAddress, isLoopback } from '@settee/wire/internal'
import type { Field } from './field.ts'
import type { ApplicationConfig, ListenerConfig, ServiceConfig } from './model.ts'
import { defaultHealthCheck, readHealthCheck } from './upstreams.ts'

const defaultWithdrawWaitMs = 3000
const protocols = ['bolt', 'dubbo', 'tri', 'grpc', 'http', 'tcp'] as const

export function readApplication(
  field: Field,
  listeners: readonly ListenerConfig[],
): ApplicationConfig {
  const keys = field.keys([
    'address',
    'healthCheck',
    'inbound',
    'outbound',
    'advertise',
    'services',
    'api',
    'withdrawWaitMs',
  ])
  const names = listeners.map(({ name }) => name)
  const inbound = keys.inbound.optional((one) => listeners[names.indexOf(one.oneOf(names))])
  const api = keys.api.optional((one) => one.address(0, one.text().replace(/^:/, '')))
  if (api !== undefined && !isLoopback(api.host))
    keys.api.refuse('must be on loopback, because the sidecar API has no authentication')
  if (api !== undefined && inbound === undefined && !keys.outbound.isSet)
    keys.api.refuse('needs "inbound" for providers, or "outbound" for consumers')
  if (!keys.address.isSet) keys.healthCheck.refuseIfSet('the application has no "address"')
  if (inbound === undefined) {
    for (const key of ['services', 'advertise', 'withdrawWaitMs'] as const)
      keys[key].refuseIfSet('the application has no "inbound" listener to register')
  } else if (api === undefined && keys.services.list().length === 0) {
    keys.inbound.refuseIfSet('the application has neither "services" nor "api"')
  }
  const address = keys.address.optional((one) => one.address(1))
  const advertise = keys.advertise.optional((one) => one.nonEmptyText())
  return {
    address: address && formatAddress(address.host, address.port),
    healthCheck: address && (keys.healthCheck.section(readHealthCheck) ?? defaultHealthCheck),
    inbound: inbound?.name,
    outbound: keys.outbound.optional((one) => one.oneOf(names)),
    advertise,
    services: readServices(keys.services),
    api: api && formatAddress(api.host, api.port),
    withdrawWaitMs: keys.withdrawWaitMs.durationMs(0, defaultWithdrawWaitMs),
  }
}

/** The short form of a service is only its name, for Bolt. */
function readServices(field: Field): ServiceConfig[] {
  const seen = new Set<string>()
  return field.list().map((one) => {
    const keys = isFields(one.value) ? one.keys(['name', 'protocol', 'metadata']) : undefined
    const name = (keys?.name ?? one).nonEmptyText()
    const protocol = keys?.protocol.oneOf(protocols, 'bolt') ?? 'bolt'
    if (seen.has(`${protocol} ${name}`)) one.refuse('repeats an earlier service')
    seen.add(`${protocol} ${name}`)
    const entries = keys?.metadata.entries().map((item) => [item.key, item.text()] as const)
    return { name, protocol, metadata: Object.fromEntries(entries ?? []) }
  })
}
