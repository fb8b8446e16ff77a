/** The attributes that Envoy offers to filters through `proxy_get_property`, in its encodings. */
import { encodePairs, type HeaderMap, type HeaderPair } from '@settee/wasm/internal/host'
import type { Exchange } from '../proxy/exchange.ts'
import type { Runtime } from '../proxy/runtime.ts'
import { portOf, readConnectionProperties, type PropertyValue } from './connection-properties.ts'
import { joinValues } from './header-lists.ts'
import type { RequestRecord } from './request-record.ts'

/** One request, as one filter sees it. */
export interface RequestView {
  readonly request: Exchange
  readonly requestHeaders: HeaderMap
  readonly record: RequestRecord
}

type Reader = (view: RequestView) => PropertyValue

/** The bits of Envoy's `response.flags`, by the sidecar's error code. */
const responseFlags: Readonly<Record<string, number>> = {
  SETTEE_MESH_NO_ENDPOINT: 0x2,
  SETTEE_MESH_TIMEOUT: 0x4,
  SETTEE_MESH_CONNECT_FAILED: 0x20,
  SETTEE_MESH_CONNECTION_LOST: 0x40,
  SETTEE_MESH_OVERLOADED: 0x80,
  SETTEE_MESH_NO_ROUTE: 0x100,
  SETTEE_MESH_LIMITED: 0x800,
}

const toBytes = (latin1: string | undefined): Buffer | undefined =>
  latin1 === undefined ? undefined : Buffer.from(latin1, 'latin1')
const toNanoseconds = (ms: number): bigint => BigInt(Math.round(ms * 1000)) * 1000n
const toInteger = (text: string | undefined): number | undefined =>
  /^\d{1,15}$/.test(text ?? '') ? Number(text) : undefined
const sizeOf = (pairs: readonly HeaderPair[] = []): number =>
  pairs.reduce((sum, [name, value]) => sum + name.length + value.length, 0)

function readHeader(name: string, part = /.*/s): Reader {
  return ({ requestHeaders }) => toBytes(requestHeaders.get(name)?.match(part)?.[0])
}

/** Before the request is routed, this is the route that it would take as it is now. */
function routeOf({ request }: RequestView) {
  const route = request.route ?? request.source.listener.routes.find((one) => one.matches(request))
  return route?.config
}

function readClusterName(view: RequestView): string | undefined {
  const { endpoint } = view.record
  if (endpoint !== undefined) return endpoint.upstream.config.name
  const targets = routeOf(view)?.to.filter(({ weight }) => weight > 0)
  return targets?.length === 1 ? targets[0]!.upstream : undefined
}

function readGrpcStatus({ record }: RequestView): number | undefined {
  const pairs = [...record.responseTrailers, ...(record.responseHeaders?.pairs() ?? [])]
  return toInteger(pairs.find(([name]) => name === 'grpc-status')?.[1])
}

const maps = new Map<string, (view: RequestView) => readonly HeaderPair[] | undefined>([
  ['request.headers', ({ requestHeaders }) => requestHeaders.pairs()],
  ['response.headers', ({ record }) => record.responseHeaders?.pairs()],
  ['response.trailers', ({ record }) => record.responseTrailers],
])

const readers = new Map<string, Reader>(
  Object.entries<Reader>({
    'request.path': readHeader(':path'),
    'request.url_path': readHeader(':path', /^[^?]*/),
    'request.query': readHeader(':path', /(?<=\?).*|$/s),
    'request.host': readHeader(':authority'),
    'request.method': readHeader(':method'),
    'request.scheme': readHeader(':scheme'),
    'request.referer': readHeader('referer'),
    'request.useragent': readHeader('user-agent'),
    'request.id': readHeader('x-request-id'),
    'request.protocol': ({ record }) => record.httpVersion,
    'request.time': ({ record }) => toNanoseconds(record.startedAtMs),
    'request.duration': ({ record }) => record.outcome && toNanoseconds(record.outcome.durationMs),
    'request.size': ({ requestHeaders, record }) =>
      toInteger(requestHeaders.get('content-length')) ?? record.bodyBytes.request,
    'request.headers_bytes': ({ requestHeaders }) => sizeOf(requestHeaders.pairs()),
    'request.total_size': ({ requestHeaders, record }) =>
      sizeOf(requestHeaders.pairs()) + record.bodyBytes.request,
    'response.code': ({ record }) => toInteger(record.responseHeaders?.get(':status')),
    'response.code_details': ({ record }) =>
      record.answerDetails ?? record.outcome?.code ?? (record.responseHeaders && 'via_upstream'),
    'response.flags': ({ record }) => responseFlags[record.outcome?.code ?? ''] ?? 0,
    'response.grpc_status': readGrpcStatus,
    'response.size': ({ record }) => record.bodyBytes.response,
    'response.headers_bytes': ({ record }) => sizeOf(record.responseHeaders?.pairs()),
    'response.total_size': ({ record }) =>
      sizeOf(record.responseHeaders?.pairs()) +
      sizeOf(record.responseTrailers) +
      record.bodyBytes.response,
    'upstream.address': ({ record }) => record.endpoint?.address,
    'upstream.port': ({ record }) => record.endpoint && portOf(record.endpoint.address),
    'upstream.request_attempt_count': ({ record }) => record.attemptCount,
    cluster_name: readClusterName,
    route_name: (view) => routeOf(view)?.name,
    'settee.protocol': ({ request }) => request.protocol,
    'settee.service': ({ request }) => request.service,
    'settee.method': ({ request }) => request.method,
    'settee.path': ({ request }) => request.path,
    'settee.tag': ({ request }) => request.tag,
    'settee.xid': ({ request }) => request.xid,
    'settee.subject': ({ request }) => request.subject,
  }),
)

/** Envoy has moved the attributes of its configuration to `xds`. Filters use both names. */
const withoutXds = (path: string): string => path.replace(/^xds\./, '')

/** @param path its segments are joined with dots. */
export function readRequestProperty(view: RequestView, path: string): Uint8Array | undefined {
  const [, mapName = '', key] = /^(\w+\.\w+)(?:\.(.+))?$/s.exec(path) ?? []
  const pairs = maps.get(mapName)?.(view)
  if (pairs !== undefined) {
    const values = joinValues(pairs)
    return key === undefined ? encodePairs([...values]) : toBytes(values.get(key.toLowerCase()))
  }
  const value =
    readers.get(withoutXds(path))?.(view) ?? readConnectionProperties(view.request.source).get(path)
  return encode(value) ?? view.record.shared.getProperty(path.replace(/^filter_state\.wasm\./, ''))
}

/** The properties that every context has, apart from the filter's names. */
export function readNodeProperty({ name, zone }: Runtime, path: string): Uint8Array | undefined {
  switch (withoutXds(path)) {
    case 'node':
      // The message envoy.config.core.v3.Node, with its id and the zone of its locality.
      return Buffer.concat([encodeField(1, name), encodeField(4, encodeField(2, zone))])
    case 'node.id':
      return encode(name)
    case 'node.locality.zone':
      return encode(zone)
    case 'listener_direction':
      // "Unspecified".
      return encode(0)
    default:
      return undefined
  }
}

function encode(value: PropertyValue): Uint8Array | undefined {
  if (typeof value === 'string') return Buffer.from(value)
  if (typeof value === 'boolean') return Uint8Array.of(Number(value))
  if (typeof value !== 'number' && typeof value !== 'bigint') return value
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigInt64LE(BigInt(value))
  return bytes
}

/** A text or a message as a field of a Protocol Buffers message. An empty one is omitted. */
function encodeField(fieldNumber: number, content: string | Buffer): Buffer {
  const bytes = Buffer.from(content)
  if (bytes.length === 0) return bytes
  const head = [(fieldNumber << 3) | 2]
  for (let rest = bytes.length; rest > 0; rest >>>= 7) head.push(rest > 0x7f ? rest | 0x80 : rest)
  return Buffer.concat([Uint8Array.from(head), bytes])
}
