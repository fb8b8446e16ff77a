/** Reads an upstream, and a health check. */
import { isFields } from '@settee/kit/internal'
import { balancings } from '@settee/rpc/internal/routing'
import { formatAddress } from '@settee/wire/internal'
import { advise, type Field } from './field.ts'
import type { Files } from './files.ts'
import { upstreamDefaults as defaults } from './model.ts'
import type { ClientTls, EndpointSource, HealthCheckConfig, UpstreamConfig } from './model.ts'

const upstreamKeys = [
  'endpoints',
  'from',
  'service',
  'balancing',
  'ejectionMs',
  'tls',
  'healthCheck',
  'connectTimeoutMs',
  'idleTimeoutMs',
  'maxPendingRequests',
  'bindConnections',
] as const
const discoveredSources = {
  registry: { kind: 'registry' },
  original: { kind: 'original', isLocal: false },
  local: { kind: 'original', isLocal: true },
} as const
const sourceNames = Object.keys(discoveredSources) as (keyof typeof discoveredSources)[]
const endpointParameters = ['weight', 'zone', 'dubbo.tag']

/** The short form is only the endpoints, or only the value of `from`. */
export function readUpstream(field: Field, files: Files): UpstreamConfig {
  const name = field.name(field.key)
  if (!isFields(field.value)) {
    const isWord = typeof field.value === 'string' && /^[a-z]+$/i.test(field.value)
    const source = isWord ? discoveredSources[field.oneOf(sourceNames)] : readEndpoints(field)
    return { ...defaults, name, source }
  }
  const keys = field.keys(upstreamKeys)
  if (keys.endpoints.isSet === keys.from.isSet) field.refuse('needs either "endpoints" or "from"')
  let source: EndpointSource = keys.from.isSet
    ? discoveredSources[keys.from.oneOf(sourceNames)]
    : readEndpoints(keys.endpoints)
  if (source.kind !== 'registry') keys.service.refuseIfSet('the upstream is not from a registry')
  else if (keys.service.isSet) source = { ...source, service: keys.service.nonEmptyText() }
  if (source.kind === 'original') keys.balancing.refuseIfSet('each request has one destination')
  const bindsConnections = keys.bindConnections.boolean(false)
  if (bindsConnections) keys.idleTimeoutMs.refuseIfSet('a bound connection closes with its client')
  return {
    name,
    source,
    balancing: keys.balancing.oneOf(balancings, defaults.balancing),
    ejectionMs: keys.ejectionMs.durationMs(0, defaults.ejectionMs),
    tls: readClientTls(keys.tls, files),
    healthCheck: keys.healthCheck.section(readHealthCheck),
    connectTimeoutMs: keys.connectTimeoutMs.durationMs(1, defaults.connectTimeoutMs),
    idleTimeoutMs: keys.idleTimeoutMs.durationMs(1, defaults.idleTimeoutMs),
    maxPendingRequests: keys.maxPendingRequests.integer(1, 1e7, defaults.maxPendingRequests),
    ...(bindsConnections && { bindsConnections }),
  }
}

function readEndpoints(field: Field): EndpointSource {
  const addresses = new Set<string>()
  const endpoints = field.list().map((one) => {
    const [written = '', ...rest] = one.text().split('?')
    const { host, port } = one.address(1, written)
    const address = formatAddress(host, port)
    if (addresses.has(address)) one.refuse(`repeats ${address}; use ?weight=200 for a larger share`)
    addresses.add(address)
    const parameters = new URLSearchParams(rest.join('?'))
    for (const [name, value] of parameters) {
      if (!endpointParameters.includes(name))
        one.refuse(`has an unknown parameter; ${advise(name, endpointParameters)}`)
      if (name === 'weight' && !/^\d{1,9}$/.test(value))
        one.refuse('needs a whole number as weight')
    }
    return parameters.size === 0 ? address : `${address}?${parameters.toString()}`
  })
  if (endpoints.length === 0) field.refuse('needs at least one endpoint')
  return { kind: 'static', endpoints }
}

function readClientTls(field: Field, files: Files): ClientTls | undefined {
  if (field.value === null) field.refuse('is empty; write true for TLS, or remove it for plaintext')
  if (!isFields(field.value)) return field.boolean(false) ? {} : undefined
  const { ca, cert, key, serverName } = field.keys(['ca', 'cert', 'key', 'serverName'])
  if (cert.isSet !== key.isSet) field.refuse('needs both "cert" and "key", or neither')
  const readPem = (one: Field): string => files.pem(one)
  return {
    ca: ca.optional(readPem),
    cert: cert.optional(readPem),
    key: key.optional(readPem),
    serverName: serverName.optional(readServerName),
  }
}

function readServerName(field: Field): string {
  const name = field.nonEmptyText()
  if (!/^spiffe:|\//i.test(name) || /^spiffe:\/\/[a-z\d._-]+(\/[^\s/*?#,]+)+$/.test(name))
    return name
  return field.expect('a host name, or a whole SPIFFE ID such as spiffe://shop.example/bank')
}

export const defaultHealthCheck: HealthCheckConfig = {
  check: 'tcp',
  path: '',
  port: 0,
  intervalMs: 2000,
  timeoutMs: 1000,
  healthyAfter: 1,
  unhealthyAfter: 3,
}

/** The short form is only the value of `check`. */
export function readHealthCheck(field: Field): HealthCheckConfig {
  const usual = defaultHealthCheck
  const names = Object.keys(usual) as (keyof HealthCheckConfig)[]
  const keys = isFields(field.value) ? field.keys(names) : undefined
  const check = (keys?.check ?? field).oneOf(['tcp', 'http', 'https', 'grpc', 'bolt'], usual.check)
  const isHttp = check.startsWith('http')
  const path = isHttp ? '/' : ''
  if (keys === undefined) return { ...usual, check, path }
  if (!isHttp && check !== 'grpc') keys.path.refuseIfSet(`the check is ${check}`)
  if (isHttp && !keys.path.text(path).startsWith('/')) keys.path.refuse('must begin with "/"')
  return {
    check,
    path: keys.path.text(path),
    port: keys.port.integer(0, 65_535, usual.port),
    intervalMs: keys.intervalMs.durationMs(10, usual.intervalMs),
    timeoutMs: keys.timeoutMs.durationMs(1, usual.timeoutMs),
    healthyAfter: keys.healthyAfter.integer(1, 100, usual.healthyAfter),
    unhealthyAfter: keys.unhealthyAfter.integer(1, 100, usual.unhealthyAfter),
  }
}
