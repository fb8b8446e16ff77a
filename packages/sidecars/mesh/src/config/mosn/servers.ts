/** Translates MOSN's JSON configuration, with its listeners. */
import { isFields } from '@settee/kit/internal'
import { quote } from '../../core/failure.ts'
import { advise, type Field, type Origin } from '../field.ts'
import type { Files } from '../files.ts'
import { checkAddress } from '../listener-address.ts'
import { defaultLimits } from '../model.ts'
import type { ListenerConfig, MeshConfig, Protocol, RouteConfig, ServerTls } from '../model.ts'
import { translateAccessLogs } from './access-logs.ts'
import { findTlsContext, translateCluster, translateCurves } from './clusters.ts'
import { translateFlowRules, type FlowControl } from './flow-control.ts'
import { findCluster, mosnAttempts, translateRouter, type RouterScope } from './routers.ts'
import { rejectFilter, translateStreamFilters } from './stream-filters.ts'
import { readGoDuration, Translation } from './translation.ts'

const processKeys = [
  'admin',
  'pid',
  'uds_dir',
  'pprof',
  'plugin',
  'metrics',
  'tracing',
  'disable_upgrade',
  'close_graceful',
  'inherit_old_mosnconfig',
]
const serverProcessKeys = [
  'mosn_server_name',
  'default_log_path',
  'default_log_level',
  'global_log_roller',
  'use_netpoll_mode',
  'optimize_local_write',
  'processor',
]
const listenerProcessKeys = ['log_path', 'log_level', 'default_read_buffer_size']
const protocolsByName = new Map<string, readonly Protocol[]>([
  ['Auto', ['bolt', 'dubbo', 'http1', 'http2']],
  ['bolt', ['bolt']],
  ['boltv2', ['bolt']],
  ['dubbo', ['dubbo']],
  ['Http1', ['http1']],
  ['Http2', ['http2']],
])

export function isMosnDocument(value: unknown): boolean {
  return isFields(value) && ['servers', 'cluster_manager'].some((key) => Object.hasOwn(value, key))
}

interface Scope extends Pick<RouterScope, 'mosn' | 'upstreams'> {
  /** By `router_config_name`. */
  readonly routers: Map<string, Field>
  readonly usedRouters: Set<Field>
  readonly flowControl: FlowControl
}

export function translateMosn(
  value: unknown,
  origin: Origin,
  files: Files,
): { config: MeshConfig; notices: string[] } {
  const mosn = new Translation(value, origin, files)
  const { root } = mosn
  mosn.ignore(root, ...processKeys)
  const manager = root.get('cluster_manager')
  mosn.ignore(manager, 'cluster_pool_enable')
  const clusters = manager.get('clusters').list()
  if (!clusters.some((one) => one.get('cluster_manager_tls').boolean(false)))
    mosn.skip(manager, 'tls_context')
  const upstreams = clusters.map((cluster) => translateCluster(cluster, mosn))
  rejectRepeatedNames(clusters, 'name', mosn)
  const [server = root.get('servers').refuse('must contain a server'), ...extraServers] = root
    .get('servers')
    .list()
  for (const extra of extraServers) mosn.reject(extra, 'is a second server, which is not supported')
  mosn.ignore(server, ...serverProcessKeys)
  const routerFields = server.get('routers').list()
  rejectRepeatedNames(routerFields, 'router_config_name', mosn)
  const routers = new Map(routerFields.map((one) => [one.get('router_config_name').text(''), one]))
  const listenerFields = server.get('listeners').list()
  const flowControl = translateFlowRules(listenerFields, mosn)
  const scope = { mosn, upstreams, routers, usedRouters: new Set<Field>(), flowControl }
  if (listenerFields.length === 0) mosn.reject(server.get('listeners'), 'must contain a listener')
  rejectRepeatedNames(listenerFields, 'name', mosn)
  const listeners: ListenerConfig[] = []
  for (const field of listenerFields) {
    const listener = translateListener(field, scope)
    if (listener === undefined) continue
    checkAddress(field.get('address'), listener, listeners, upstreams)
    listeners.push(listener)
  }
  for (const router of routerFields) {
    if (!scope.usedRouters.has(router)) mosn.skip(router, ...router.entries().map(({ key }) => key))
  }
  if (listeners.length > 1 && listeners.some(({ intercept }) => intercept !== undefined))
    mosn.differ('an intercepted connection stays with its listener, whatever its destination is')
  const drainTimeoutMs = readGoDuration(server.get('graceful_timeout'), 30_000)
  const limits = { ...defaultLimits, drainTimeoutMs }
  const { rules } = flowControl
  return {
    config: { listeners, upstreams, limits, rules, tracing: 'sampled' },
    notices: mosn.finish(),
  }
}

function rejectRepeatedNames(fields: readonly Field[], key: string, mosn: Translation): void {
  const seen = new Set<string>()
  for (const field of fields) {
    const name = field.get(key).text('')
    if (name !== '' && seen.has(name)) mosn.reject(field.get(key), `repeats ${quote(name)}`)
    seen.add(name)
  }
}

function translateListener(field: Field, scope: Scope): ListenerConfig | undefined {
  const { mosn } = scope
  const network = field.get('network').text('') || 'tcp'
  if (network !== 'tcp') {
    mosn.reject(field, `has the network ${quote(network)}, which is not supported`)
    return undefined
  }
  mosn.ignore(field, ...listenerProcessKeys)
  mosn.skip(field, 'type')
  if (!field.get('bind_port').boolean(false))
    mosn.reject(field.get('bind_port'), 'must be true; a listener without a port is not supported')
  const { filters, ...streamFilters } = translateStreamFilters(field, scope.flowControl, mosn)
  const address = field.get('address')
  const name = field.get('name').text('') || address.text()
  const chains = field.get('filter_chains')
  const [chain = chains.refuse('must contain a filter chain'), ...extraChains] = chains.list()
  for (const extra of extraChains) mosn.reject(extra, 'is a second chain, which is not supported')
  return {
    name,
    ...address.address(0, address.text().replace(/^:/, '0.0.0.0:')),
    tls: translateTls(chain, field.get('inspector').boolean(false), mosn),
    intercept: translateInterception(field, mosn),
    filters,
    accessLogs: translateAccessLogs(field, name, mosn),
    ...translateFilters(chain.get('filters'), {
      ...scope,
      listener: name,
      ...streamFilters,
    }),
  }
}

function translateInterception(listener: Field, mosn: Translation): ListenerConfig['intercept'] {
  let mode = listener.get('use_original_dst')
  let isOn = Boolean(mode.value)
  for (const filter of listener.get('listener_filters').list()) {
    if (filter.get('type').text('') !== 'original_dst') rejectFilter(filter, mosn)
    else {
      const type = filter.get('config').get('type')
      mode = type.isSet ? type : mode
      isOn = true
    }
  }
  if (!isOn) return undefined
  // Old releases of MOSN have a boolean here.
  return typeof mode.value === 'string' ? mode.oneOf(['redirect', 'tproxy']) : 'redirect'
}

function translateTls(
  chain: Field,
  hasInspector: boolean,
  mosn: Translation,
): ServerTls | undefined {
  const context = findTlsContext(chain, mosn)
  if (context === undefined) return undefined
  mosn.skip(context, 'server_name', 'ca_cert', 'insecure_skip')
  if (context.get('cert_chain').text('') === '') {
    mosn.reject(context, 'has no cert_chain; SDS and TLS extensions are not supported')
    return undefined
  }
  const verifies = context.get('verify_client').boolean(false)
  if (verifies !== context.get('require_client_cert').boolean(false))
    mosn.reject(context, 'needs both verify_client and require_client_cert, or neither')
  return {
    cert: mosn.files.pem(context.get('cert_chain')),
    key: mosn.files.pem(context.get('private_key')),
    ca: verifies ? mosn.files.pem(context.get('ca_cert')) : undefined,
    allowsPlaintext: hasInspector,
    ...translateCurves(context, mosn),
  }
}

function translateFilters(filters: Field, scope: Scope & Omit<RouterScope, 'protocols'>) {
  const { mosn, routers } = scope
  const protocols: Protocol[] = []
  const routes: RouteConfig[] = []
  // MOSN's former way to write a router configuration.
  const isRouter = (filter: Field): boolean => filter.get('type').text('') === 'connection_manager'
  for (const config of filters
    .list()
    .filter(isRouter)
    .map((filter) => filter.get('config')))
    routers.set(config.get('router_config_name').text(''), config)
  let isReachable = true
  for (const filter of filters.list().filter((one) => !isRouter(one))) {
    const [type, config] = [filter.get('type').text(''), filter.get('config')]
    if (type !== 'proxy' && type !== 'tcp_proxy') rejectFilter(filter, mosn)
    else if (!isReachable || (type === 'proxy' && protocols.length > 0))
      mosn.reject(filter, 'follows a filter that takes all connections')
    else {
      const own = type === 'proxy' ? translateProtocols(config, mosn) : (['tcp'] as const)
      const routerScope = { ...scope, protocols: own }
      protocols.push(...own)
      routes.push(
        ...(type === 'proxy'
          ? translateProxy(config, routerScope)
          : translateTcp(config, routerScope)),
      )
      isReachable = type === 'proxy' && config.get('fallback_for_unknown_protocol').boolean(false)
    }
  }
  if (filters.list().every(isRouter)) mosn.reject(filters, 'needs a filter "proxy" or "tcp_proxy"')
  return { protocols, routes }
}

function translateProtocols(proxy: Field, mosn: Translation): Protocol[] {
  const read = (field: Field): Protocol[] => {
    const isWrapped = field.text() === 'X'
    const names = isWrapped ? proxy.get('extend_config').get('sub_protocol') : field
    return names
      .text()
      .split(',')
      .flatMap((name) => {
        const protocols = protocolsByName.get(name.trim())
        if (protocols === undefined) mosn.reject(names, `${quote(name)} is not supported`)
        return protocols ?? []
      })
  }
  // Only the protocol "X" of old releases uses it.
  mosn.skip(proxy.get('extend_config'), 'sub_protocol')
  const protocols = [...new Set(read(proxy.get('downstream_protocol')))]
  const upstream = proxy.get('upstream_protocol')
  const isSame = ['', 'Auto'].includes(upstream.text(''))
  if (!isSame && protocols.length > 0 && !read(upstream).some((one) => protocols.includes(one)))
    mosn.reject(upstream, 'differs from downstream_protocol, but Settee does not convert protocols')
  return protocols
}

function translateProxy(proxy: Field, scope: Scope & RouterScope): RouteConfig[] {
  const { mosn, routers, usedRouters } = scope
  mosn.skip(proxy, 'name', 'validate_clusters')
  mosn.ignore(proxy, 'concurrency_num')
  const field = proxy.get('router_config_name')
  const router = routers.get(field.text(''))
  if (router === undefined) {
    mosn.reject(field, `names no router; ${advise(field.text(''), [...routers.keys()])}`)
    return []
  }
  usedRouters.add(router)
  return translateRouter(router, scope)
}

function translateTcp(proxy: Field, scope: RouterScope): RouteConfig[] {
  scope.mosn.ignore(proxy, 'stat_prefix')
  // MOSN reads `routes` only if there is no `cluster`.
  const to = [{ upstream: findCluster(proxy.get('cluster'), scope), weight: 1 }]
  if (proxy.get('cluster').text('') !== '') scope.mosn.skip(proxy, 'routes')
  const attempts = Math.min(proxy.get('max_connect_attempts').integer(0, 2 ** 32, 0), 10)
  const retry = { attempts: attempts || mosnAttempts, isIdempotent: false, attemptTimeoutMs: 0 }
  return [{ name: `${scope.listener}/tcp`, match: { protocols: ['tcp'] }, to, timeoutMs: 0, retry }]
}
