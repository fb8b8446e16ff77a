/** What OTLP says of spans and log lines, in either of its encodings, and how much of it is kept. */
import type { TraceLog, TraceSpan } from '../api.ts'

/** Takes what was in a request. */
export interface Sink {
  addSpan(traceId: string, span: TraceSpan): void
  addLog(traceId: string, log: TraceLog): void
}

export type AttributeValue = string | number | boolean
export type Attributes = Record<string, AttributeValue>

/** Further attributes of a span are left out. */
export const maxAttributes = 128
/** Longest name of a service, a span or an attribute, in characters. */
const maxNameLength = 256
/** Longest text of an attribute or a message, in characters; the rest is cut off. */
const maxTextLength = 4096

const kinds = ['internal', 'internal', 'server', 'client', 'producer', 'consumer'] as const

/** Further events of a span are left out, and so are further links. */
export const maxEvents = 128

export interface OtlpEvent {
  at: number
  name: string
  attributes: Attributes
}

/** A span as it is being read. */
export interface OtlpSpan {
  traceId: string
  id: string
  parentId: string
  name: string
  /** Number of the enum SpanKind. */
  kind: number
  /** In ms since the Unix epoch. */
  startedAt: number
  endedAt: number
  hasFailed: boolean
  statusMessage: string
  events: OtlpEvent[]
  /** Spans that it refers to, as `TRACE-SPAN`. */
  links: string[]
  attributes: Attributes
}

export function createOtlpSpan(): OtlpSpan {
  return {
    traceId: '',
    id: '',
    parentId: '',
    name: '',
    kind: 0,
    startedAt: 0,
    endedAt: 0,
    hasFailed: false,
    statusMessage: '',
    events: [],
    links: [],
    attributes: createAttributes(),
  }
}

/** A name is data, also when it is `__proto__`. */
export function createAttributes(): Attributes {
  // `Object.create(null)` makes a hash table: several times the memory, and slow to write as JSON.
  return Object.setPrototypeOf({}, null) as Attributes
}

/** Its events become lines of the log, and its links attributes. False when it cannot be read. */
export function addOtlpSpan(sink: Sink, service: string, otlp: OtlpSpan): boolean {
  const span = toTraceSpan(service, otlp)
  if (span === undefined) return false
  for (const [i, link] of otlp.links.entries()) otlp.attributes[`link.${i + 1}`] = cutText(link)
  sink.addSpan(otlp.traceId, span)
  for (const { at, name, attributes } of otlp.events) {
    sink.addLog(otlp.traceId, {
      at: at > 0 && Number.isFinite(at) ? at : span.startedAt,
      service,
      component: 'event',
      level: name === 'exception' ? 'warn' : 'info',
      message: cutText(name),
      spanId: span.id,
      attributes,
    })
  }
  return true
}

/** Some SDKs tell it only in the event `exception`. */
function reasonOf({ statusMessage, events, attributes }: OtlpSpan): string {
  const exception = events.findLast(({ name }) => name === 'exception')
  const message = String(exception?.attributes['exception.message'] ?? '')
  return statusMessage || message || String(attributes['error.type'] ?? 'failed')
}

/** Undefined for one that belongs nowhere: without ids, or without a time. */
function toTraceSpan(service: string, span: OtlpSpan): TraceSpan | undefined {
  const { traceId, id, parentId, startedAt, endedAt, hasFailed } = span
  if (!isId(traceId, 32) || !isId(id, 16) || !(startedAt > 0)) return undefined
  return {
    id,
    parentId: isId(parentId, 16) ? parentId : '',
    service,
    name: cutName(span.name),
    kind: kinds[span.kind] ?? 'internal',
    startedAt: toMicroseconds(startedAt),
    durationMs: toMicroseconds(Math.max(0, endedAt - startedAt) || 0),
    error: hasFailed ? cutText(reasonOf(span)) : '',
    attributes: span.attributes,
  }
}

/** Finer ones are lost anyway in a number that counts ms since 1970. */
function toMicroseconds(timeMs: number): number {
  return Math.round(timeMs * 1000) / 1000
}

const zeros = '0'.repeat(32)

/** Ids of zeros are none, says the specification. */
export function isId(text: string, length: number): boolean {
  return text.length === length && text !== zeros.slice(0, length) && /^[0-9a-f]+$/.test(text)
}

export function cutText(text: string, maxLength = maxTextLength): string {
  return text.length <= maxLength ? text : `${copyText(text.slice(0, maxLength - 1))}…`
}

export function cutName(name: string): string {
  return name.length <= maxNameLength ? name : copyText(name.slice(0, maxNameLength))
}

/** In V8 a slice keeps the whole text alive, which may have megabytes. */
export function copyText(slice: string): string {
  return Buffer.from(slice).toString()
}

/** The levels of OTLP are four times as fine. */
export function levelOf(severity: number): TraceLog['level'] {
  if (severity >= 17) return 'error'
  if (severity >= 13) return 'warn'
  return severity >= 9 || severity === 0 ? 'info' : 'debug'
}
