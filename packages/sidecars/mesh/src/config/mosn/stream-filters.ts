/** Translates the stream filters of a listener of MOSN. */
import { isIP } from 'node:net'
import { quote } from '../../core/failure.ts'
import type { Field } from '../field.ts'
import type { ClientRule, FilterConfig, PathLimits } from '../model.ts'
import { translateFlowFilter, type FlowControl } from './flow-control.ts'
import { translateWasmFilter } from './proxy-wasm.ts'
import type { Translation } from './translation.ts'

export interface StreamFilters {
  readonly filters: FilterConfig[]
  hasMirrorFilter: boolean
  pathLimits: PathLimits | undefined
  /** Matches the clients whose requests `ip_access` refuses. */
  refusedClients: ClientRule[] | undefined
}

export function translateStreamFilters(
  listener: Field,
  flowControl: FlowControl,
  mosn: Translation,
): StreamFilters {
  const result: StreamFilters = {
    filters: [],
    hasMirrorFilter: false,
    pathLimits: undefined,
    refusedClients: undefined,
  }
  const seen = new Set<string>()
  for (const filter of listener.get('stream_filters').list()) {
    const [type, config] = [filter.get('type').text(''), filter.get('config')]
    if (seen.has(type) && (type === 'flowControlFilter' || type === 'ip_access'))
      mosn.reject(filter, `is a second filter ${quote(type)}, which is not supported`)
    else if (type === 'proxywasm' && seen.has('ip_access'))
      mosn.reject(filter, 'follows "ip_access", but it would see the requests of refused clients')
    else if (type === 'proxywasm') result.filters.push(...translateWasmFilter(config, mosn))
    else if (type === 'flowControlFilter')
      result.pathLimits = translateFlowFilter(config, flowControl, mosn)
    else if (type === 'ip_access') result.refusedClients = translateIpAccess(config, mosn)
    else if (type === 'healthcheck') checkHealthFilter(config, mosn)
    else if (type === 'mirror') checkMirrorFilter(config, mosn)
    else rejectFilter(filter, mosn)
    seen.add(type)
  }
  return { ...result, hasMirrorFilter: seen.has('mirror') }
}

export function rejectFilter(filter: Field, mosn: Translation): void {
  mosn.reject(filter, `has the type ${quote(filter.get('type').text(''))}, which is not supported`)
}

function checkMirrorFilter(config: Field, mosn: Translation): void {
  const amplification = config.get('amplification')
  if (amplification.integer(0, 2 ** 32, 1) > 1)
    mosn.reject(amplification, 'above 1 is not supported')
}

/**
 * The filter answers the heartbeats of RPC clients, which the sidecar always does. Its only key with
 * an effect is `passthrough`, which stays unread and is therefore refused.
 */
function checkHealthFilter(config: Field, mosn: Translation): void {
  mosn.skip(config, 'cache_time', 'endpoint', 'cluster_min_healthy_percentages')
}

/** The first list that has the client decides. Any action other than `deny` allows. */
function translateIpAccess(config: Field, mosn: Translation): ClientRule[] {
  const rules = config
    .get('ips')
    .list()
    .flatMap((list) => {
      const matches = list.get('action').text('') === 'deny'
      const networks = list.get('addrs').list()
      return networks.map((one) => ({ ...readNetwork(one), matches }))
    })
  mosn.differ('ip_access becomes a first route that responds with 403')
  if (config.get('default_action').text('') !== 'deny') return rules
  return [...rules, ...['0.0.0.0', '::'].map((address) => ({ address, bits: 0, matches: true }))]
}

function readNetwork(field: Field): Omit<ClientRule, 'matches'> {
  const [, address = '', written] = /^([^/%]*)(?:\/(\d{1,3}))?$/.exec(field.text()) ?? []
  const maxBits = isIP(address) === 4 ? 32 : 128
  const bits = Number(written ?? maxBits)
  if (isIP(address) === 0 || bits > maxBits)
    field.expect('an IP address, or a network such as 10.0.0.0/8')
  return { address, bits }
}
