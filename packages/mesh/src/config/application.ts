/** Reads the section `application`: the health check, the registration and the sidecar API. */
import { isFields } from '@settee/kit'
import { formatAddress, isLoopback } from '@settee/wire'
import type { Field } from './field.ts'
import type { ApplicationConfig, ListenerConfig, Protocol, ServiceConfig } from './model.ts'
import { defaultHealthCheck, readHealthCheck } from './upstreams.ts'

const defaultWithdrawWaitMs = 3000
/** Each protocol of a service, with the protocol that the inbound listener must serve. */
const servedBy: Readonly<Record<ServiceConfig['protocol'], Protocol>> = {
  bolt: 'bolt',
  dubbo: 'dubbo',
  tri: 'http2',
  grpc: 'http2',
  http: 'http1',
  tcp: 'tcp',
}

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
  const api = keys.api.optional((one) => one.address(0))
  if (api !== undefined && !isLoopback(api.host))
    keys.api.refuse('must be on loopback, because the sidecar API has no authentication')
  if (api === undefined) keys.outbound.refuseIfSet('only "api" uses it')
  else if (inbound === undefined && !keys.outbound.isSet)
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
  if (advertise !== undefined && !/^([\w.-]+|[\da-f]*:[\da-f]*:[\da-f:.]*)$/i.test(advertise))
    keys.advertise.refuse('must be a host name or an IP address, without a port')
  return {
    address: address && formatAddress(address.host, address.port),
    healthCheck: address && (keys.healthCheck.optional(readHealthCheck) ?? defaultHealthCheck),
    inbound: inbound?.name,
    outbound: keys.outbound.optional((one) => one.oneOf(names)),
    advertise,
    services: inbound === undefined ? [] : readServices(keys.services, inbound),
    api: api && formatAddress(api.host, api.port),
    withdrawWaitMs: keys.withdrawWaitMs.durationMs(0, defaultWithdrawWaitMs),
  }
}

/** The short form of a service is only its name, for Bolt. */
function readServices(field: Field, inbound: ListenerConfig): ServiceConfig[] {
  const protocols = Object.keys(servedBy) as ServiceConfig['protocol'][]
  const seen = new Set<string>()
  return field.list().map((one) => {
    const keys = isFields(one.value) ? one.keys(['name', 'protocol', 'metadata']) : undefined
    const name = (keys?.name ?? one).nonEmptyText()
    const protocol = keys?.protocol.oneOf(protocols, 'bolt') ?? 'bolt'
    if (!inbound.protocols.some((served) => served === 'tcp' || served === servedBy[protocol]))
      one.refuse(
        `has the protocol ${protocol}, which the listener "${inbound.name}" does not serve`,
      )
    if (seen.has(`${protocol} ${name}`)) one.refuse('repeats an earlier service')
    seen.add(`${protocol} ${name}`)
    const entries = keys?.metadata.entries().map((item) => [item.key, item.text()] as const)
    return { name, protocol, metadata: Object.fromEntries(entries ?? []) }
  })
}
