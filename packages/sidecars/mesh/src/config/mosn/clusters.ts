/** Translates a cluster of MOSN to an upstream. */
import type { Balancing } from '@settee/rpc/internal/routing'
import { formatAddress } from '@settee/wire/internal'
import { quote } from '../../core/failure.ts'
import type { Field } from '../field.ts'
import { upstreamDefaults } from '../model.ts'
import type { ClientTls, EndpointSource, HealthCheckConfig, UpstreamConfig } from '../model.ts'
import { isZero, readGoDuration, type Translation } from './translation.ts'

/** By `lb_type`. Only some of MOSN's balancers read the weights of hosts. */
const balancers = new Map<string, readonly [Balancing, isWeighted: boolean]>([
  ['', ['roundRobin', false]],
  ['LB_RANDOM', ['random', false]],
  ['LB_ROUNDROBIN', ['roundRobin', false]],
  ['LB_WEIGHTED_ROUNDROBIN', ['roundRobin', true]],
  ['LB_LEAST_REQUEST', ['leastActive', true]],
  ['LB_MAGLEV', ['consistentHash', false]],
  ['LB_ORIGINAL_DST', ['random', false]],
])
const curves = { x25519: 'X25519', p256: 'P-256', p384: 'P-384', p521: 'P-521' } as const
const maxHostWeight = 128

export function translateCluster(cluster: Field, mosn: Translation): UpstreamConfig {
  mosn.ignore(cluster, 'max_request_per_conn', 'conn_buffer_limit_bytes', 'cluster_pool_enable')
  const lbType = cluster.get('lb_type')
  const balancer = balancers.get(lbType.text(''))
  if (balancer === undefined) mosn.reject(lbType, `${quote(lbType.text())} is not supported`)
  const [balancing, isWeighted] = balancer ?? ['random', false]
  if (balancing === 'consistentHash')
    mosn.differ('LB_MAGLEV becomes consistentHash, which assigns the keys to other hosts')
  const [breaker] = cluster.get('circuit_breakers').list()
  const maxRequests = breaker?.get('max_requests').integer(0, 2 ** 32, 0)
  if (maxRequests) mosn.differ('max_requests limits each host, and not the whole cluster')
  const usesSharedTls = cluster.get('cluster_manager_tls').boolean(false)
  if (usesSharedTls) mosn.skip(cluster, 'tls_context')
  const health = cluster.get('health_check')
  return {
    name: cluster.get('name').nonEmptyText(),
    source: translateSource(cluster, isWeighted, mosn),
    balancing,
    ejectionMs: 0,
    tls: translateTls(usesSharedTls ? mosn.root.get('cluster_manager') : cluster, mosn),
    healthCheck: isZero(health.value) ? undefined : translateHealthCheck(health, mosn),
    connectTimeoutMs: readGoDuration(cluster.get('connect_timeout'), 10_000),
    idleTimeoutMs: readGoDuration(cluster.get('idle_timeout'), upstreamDefaults.idleTimeoutMs),
    maxPendingRequests: maxRequests || upstreamDefaults.maxPendingRequests,
  }
}

function translateSource(cluster: Field, isWeighted: boolean, mosn: Translation): EndpointSource {
  const type = cluster.get('type').text('SIMPLE')
  if (type === 'ORIGINAL_DST' || cluster.get('lb_type').text('') === 'LB_ORIGINAL_DST') {
    mosn.skip(cluster, 'hosts')
    const isLocal = cluster.get('original_dst_lb_config').get('replace_local').boolean(false)
    return { kind: 'original', isLocal }
  }
  if (type === 'STRICT_DNS')
    mosn.differ('a host of a STRICT_DNS cluster is one endpoint, resolved for each new connection')
  else if (!['SIMPLE', 'STATIC', ''].includes(type))
    mosn.reject(cluster.get('type'), `${quote(type)} is not supported`)
  const hosts = cluster.get('hosts').list()
  const endpoints = hosts.map((one) => {
    mosn.skip(one, 'hostname')
    if (one.get('address').text().startsWith('unix:')) {
      mosn.reject(one, 'is a unix socket, which is not supported')
      return ''
    }
    const { host, port } = one.get('address').address(1)
    const weight = Math.min(one.get('weight').integer(0, 2 ** 32, 1) || 1, maxHostWeight)
    return formatAddress(host, port) + (isWeighted ? `?weight=${weight}` : '')
  })
  return { kind: 'static', endpoints }
}

/** Returns the `tls_context` of `parent`, unless its `status` turns it off. */
export function findTlsContext(parent: Field, mosn: Translation): Field | undefined {
  const context = parent.get('tls_context')
  if (context.get('status').boolean(false)) return context
  mosn.skip(parent, 'tls_context')
  return undefined
}

export function translateCurves(context: Field, mosn: Translation): { ecdhCurve?: string } {
  const field = context.get('ecdh_curves')
  if (field.text('') === '') return {}
  const names = [...new Set(field.text().toLowerCase().split(','))] as (keyof typeof curves)[]
  if (!names.every((name) => Object.hasOwn(curves, name)))
    mosn.reject(field, 'must list x25519, p256, p384 or p521, separated by commas')
  return { ecdhCurve: names.map((name) => curves[name]).join(':') }
}

function translateTls(parent: Field, mosn: Translation): ClientTls | undefined {
  const context = findTlsContext(parent, mosn)
  if (context === undefined) return undefined
  mosn.skip(context, 'verify_client', 'require_client_cert')
  const [ca, cert, key] = ['ca_cert', 'cert_chain', 'private_key'].map((name) => {
    const field = context.get(name)
    return isZero(field.value) ? undefined : mosn.files.pem(field)
  })
  if ((cert === undefined) !== (key === undefined))
    mosn.reject(context, 'needs both cert_chain and private_key, or neither')
  return {
    ca,
    cert,
    key,
    serverName: context.get('server_name').text('') || undefined,
    ...translateCurves(context, mosn),
  }
}

function translateHealthCheck(health: Field, mosn: Translation): HealthCheckConfig | undefined {
  mosn.ignore(health, 'event_log_path', 'interval_jitter')
  // MOSN starts a health check only if it has a name.
  if (health.get('service_name').text('') === '') {
    mosn.reject(
      health,
      'has no service_name, so MOSN does not run it; add one, or remove the check',
    )
    return undefined
  }
  const isHttp = health.get('protocol').text('') === 'Http1'
  const options = health.get('check_config')
  const scheme = isHttp ? options.get('scheme').oneOf(['http', 'https'], 'http') : 'tcp'
  const path = isHttp ? options.get('path').text('') : ''
  const timeoutMs = readGoDuration(health.get('timeout'), 1000)
  return {
    check: scheme,
    path: isHttp && !path.startsWith('/') ? `/${path}` : path,
    port: isHttp ? options.get('port').integer(0, 65_535, 0) : 0,
    intervalMs: readGoDuration(health.get('interval'), 15_000),
    timeoutMs: isHttp
      ? Math.min(readGoDuration(options.get('timeout'), timeoutMs), timeoutMs)
      : timeoutMs,
    healthyAfter: health.get('healthy_threshold').integer(0, 100, 1) || 1,
    unhealthyAfter: health.get('unhealthy_threshold').integer(0, 100, 1) || 1,
  }
}
