/** Reads the value of each field of a format from an entry. */
import { isUtf8 } from 'node:buffer'
import { formatAddress } from '@settee/wire/internal'
import type { AccessLogField, AccessLogFieldName, MosnLogFieldName } from '../config/model.ts'
import { splitTarget } from '../core/http-target.ts'
import type { LogEntry } from './entry.ts'

/** An empty text counts as absent. */
export type Value = string | number | undefined
export type FieldReader = (entry: LogEntry) => Value

const protocolsInMosn = { bolt: 'bolt', dubbo: 'dubbo', http1: 'Http1', http2: 'Http2', tcp: '' }

const readers: Record<AccessLogFieldName | MosnLogFieldName, FieldReader> = {
  time: ({ startedAt }) => new Date(startedAt).toISOString(),
  listener: ({ connection }) => connection.listener,
  client: ({ connection }) => connection.client,
  clientPort: ({ connection }) => connection.clientPort,
  localAddress: ({ connection }) => connection.localAddress,
  destination: ({ request }) => request?.destination,
  subject: ({ request }) => request?.subject,
  caller: ({ request }) => request?.caller?.name,
  protocol: ({ request }) => request?.protocol,
  host: ({ request }) => request?.host,
  service: ({ request }) => request?.service,
  method: ({ request }) => request?.method,
  path: ({ request }) => splitTarget(request?.readTarget?.() ?? '')[0],
  query: ({ request }) => splitTarget(request?.readTarget?.() ?? '')[1].slice(1),
  tag: ({ request }) => request?.tag,
  xid: ({ request }) => request?.xid,
  traceId: (entry) => entry.readTraceId?.(),
  route: ({ request }) => request?.route?.config.name,
  upstream: ({ upstream }) => upstream,
  endpoint: ({ endpoint }) => endpoint,
  attempts: ({ attemptCount }) => attemptCount,
  status: ({ status }) => status,
  grpcStatus: ({ grpcStatus }) => grpcStatus,
  outcome: ({ outcome }) => outcome,
  error: ({ failure }) => failure?.code,
  reason: ({ failure }) => failure?.message,
  durationMs: ({ durationMs }) => roundMs(durationMs),
  responseMs: ({ responseMs }) => responseMs && roundMs(responseMs),
  bytesReceived: ({ received }) => received.bytes,
  bytesSent: ({ sent }) => sent.bytes,

  mosnTime: ({ startedAt }) => formatLocalTime(startedAt),
  mosnProtocol: ({ request }) => request && protocolsInMosn[request.protocol],
  mosnClient: ({ connection: { client, clientPort } }) => formatAddress(client, clientPort ?? 0),
  mosnTarget: ({ request }) => request?.readTarget?.(),
  mosnStatus: ({ status = 0, outcome, request }) => {
    // MOSN gives the result of a Bolt or Dubbo call as an HTTP status.
    if (request === undefined || request.protocol.startsWith('http')) return status
    return outcome === 'ok' ? 200 : outcome === 'cancelled' ? 0 : 500
  },
  mosnFlag: ({ failure, outcome }) => String(failure !== undefined || outcome === 'cancelled'),
  mosnForward: ({ forwardMs }) => formatGoDuration(forwardMs ?? 0),
  mosnResponse: ({ responseMs }) => formatGoDuration(responseMs ?? 0),
  mosnDuration: ({ durationMs }) => formatGoDuration(durationMs),
}

/** No client has a say in these, so they keep characters that are also separators of a format. */
const ownFields = new Set<string>([
  ...(['time', 'client', 'localAddress', 'mosnTime', 'mosnClient'] as const),
  ...(['mosnForward', 'mosnResponse', 'mosnDuration'] as const),
])

export function isOwnField({ name }: AccessLogField): boolean {
  return ownFields.has(name)
}

export function compileField(field: AccessLogField): FieldReader {
  if (!('header' in field)) return readers[field.name]
  const { name, header } = field
  const lowerName = header.toLowerCase()
  if (name !== 'header') return ({ responseHeaders }) => responseHeaders?.get(lowerName)
  if (lowerName === 'x-forwarded-for') return (entry) => readForwardedFor(entry, header)
  return ({ request }) => request?.header(header)
}

/** These are parts of an HTTP head, which have one character for each byte. */
const headFields = new Set<string>(['header', 'responseHeader', 'path', 'query', 'xid'])

/** JSON holds characters, so bytes that are valid UTF-8 are decoded. Others stay Latin-1. */
export function compileJsonField(field: AccessLogField): FieldReader {
  const read = compileField(field)
  if (!headFields.has(field.name)) return read
  return (entry) => {
    const value = read(entry)
    if (typeof value !== 'string' || !/[\x80-\xff]/.test(value)) return value
    if (!entry.request?.protocol.startsWith('http') || /[^\0-\xff]/.test(value)) return value
    const bytes = Buffer.from(value, 'latin1')
    return isUtf8(bytes) ? bytes.toString() : value
  }
}

/** HTTP/2 has appended the client's address already. HTTP/1.1 does so while it writes the head. */
function readForwardedFor({ request, connection }: LogEntry, name: string): Value {
  const earlier = request?.header(name)
  if (request?.protocol !== 'http1') return earlier
  return earlier ? `${earlier}, ${connection.client}` : connection.client
}

function roundMs(durationMs: number): number {
  return Math.round(durationMs * 1000) / 1000
}

/** Such as `2026/01/31 14:05:09.250`. */
function formatLocalTime(at: number): string {
  const shifted = new Date(at - new Date(at).getTimezoneOffset() * 60_000)
  return shifted.toISOString().slice(0, -1).replace('T', ' ').replaceAll('-', '/')
}

/** Such as `250µs`, `1.5ms` or `1m30s`. */
export function formatGoDuration(durationMs: number): string {
  const micros = Math.round(durationMs * 1000)
  if (micros === 0) return '0s'
  if (micros < 1e6) return micros < 1000 ? `${micros}µs` : `${micros / 1000}ms`
  const minutes = Math.floor(micros / 6e7)
  const hours = minutes >= 60 ? `${Math.floor(minutes / 60)}h` : ''
  return `${hours}${minutes > 0 ? `${minutes % 60}m` : ''}${(micros % 6e7) / 1e6}s`
}
