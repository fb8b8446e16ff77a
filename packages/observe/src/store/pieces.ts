/** Pieces of a trace, put together and looked through, wherever they come from. */
import type { Trace, TraceSpan, TraceSummary } from '../api.ts'
import type { Piece } from './trace-database.ts'
import { failedTerm, nameTerm, serviceTerm, slowTerm, valueTerm } from './terms.ts'

/** What somebody looks for; see the API. */
export interface TraceQuery {
  readonly service: string
  readonly name: string
  readonly key: string
  readonly minDurationMs: number
  readonly onlyFailed: boolean
  readonly before: number
  readonly limit: number
}

/**
 * What one piece must have. An xid or a business key is rare enough alone, and the failure may be in
 * a piece that came minutes later.
 */
export function clueOf(query: TraceQuery): TraceQuery {
  if (query.key === '' || readAttribute(query.key) !== undefined) return query
  return { ...query, service: '', name: '', minDurationMs: 0, onlyFailed: false }
}

/** What a trace must have in its index to be worth a look. */
export function termsOf(query: TraceQuery): readonly number[] {
  const { service, name, key, minDurationMs, onlyFailed } = query
  const slow = slowTerm(minDurationMs)
  return [
    ...(key === '' ? [] : [valueTerm(key)]),
    ...(name === '' ? [] : [nameTerm(name)]),
    ...(onlyFailed ? [failedTerm] : []),
    ...(slow === undefined ? [] : [slow]),
    ...(service === '' ? [] : [serviceTerm(service)]),
  ]
}

/** Looks at the JSON of a piece for what a query names, which costs less than reading it. */
export function createGlance(query: TraceQuery): (json: string) => boolean {
  const { service, name, key, onlyFailed } = query
  const texts = [
    service === '' ? '' : `"service":${JSON.stringify(service)}`,
    name === '' ? '' : `"name":${JSON.stringify(name)}`,
    JSON.stringify(readAttribute(key)?.[1] ?? key).slice(1, -1),
  ]
  return (json) =>
    texts.every((text) => json.includes(text)) && (!onlyFailed || /"error":"[^"]/.test(json))
}

/** Whether a trace is what somebody looks for. */
export function matches(trace: Trace, query: TraceQuery): boolean {
  const { service, name, key, minDurationMs, onlyFailed, before } = query
  const attribute = readAttribute(key)
  const hasKey = ({ attributes }: TraceSpan): boolean =>
    // Who has waited for a transaction is no part of it.
    (Object.values(attributes).includes(key) && attributes['tx.lock.holder'] !== key) ||
    (attribute !== undefined &&
      Object.hasOwn(attributes, attribute[0]) &&
      String(attributes[attribute[0]]) === attribute[1])
  return (
    (before === 0 || trace.startedAt < before) &&
    trace.durationMs >= minDurationMs &&
    (!onlyFailed || trace.errorCount > 0) &&
    (service === '' || trace.services.includes(service)) &&
    (name === '' ||
      trace.spans.some(
        (span) => span.name === name && (service || span.service) === span.service,
      )) &&
    (key === '' || trace.spans.some(hasKey))
  )
}

/** `name=value`; undefined for another key. */
function readAttribute(key: string): readonly [string, string] | undefined {
  const end = key.indexOf('=')
  return end > 0 ? [key.slice(0, end), key.slice(end + 1)] : undefined
}

/** Puts the pieces of a trace together. There must be one. */
export function joinPieces(pieces: readonly Piece[]): Trace {
  const ids = new Set<string>()
  const isNew = ({ id }: TraceSpan): boolean => ids.size < ids.add(id).size
  // A sender that got no answer sends again.
  const spans = pieces.flatMap((piece) => piece.spans.filter(isNew))
  const lines = pieces.flatMap((piece) => piece.logs)
  const logs = [...new Map(lines.map((line) => [JSON.stringify(line), line])).values()]
  spans.sort((one, other) => one.startedAt - other.startedAt)
  logs.sort((one, other) => one.at - other.at)
  // The clocks of two machines may have the first span begin after its children.
  const root = spans.find(({ parentId }) => !ids.has(parentId)) ?? spans[0]
  const startedAt = spans[0]?.startedAt ?? logs[0]?.at ?? 0
  const endedAt = spans.reduce(
    (last, span) => Math.max(last, span.startedAt + span.durationMs),
    startedAt,
  )
  return {
    traceId: pieces[0]!.traceId,
    service: root?.service ?? logs[0]?.service ?? '',
    name: root?.name ?? '',
    startedAt,
    durationMs: endedAt - startedAt,
    spanCount: spans.length,
    errorCount: spans.filter(({ error }) => error !== '').length,
    services: [...new Set(spans.map(({ service }) => service))],
    spans,
    logs,
    omittedCount: pieces.reduce((sum, piece) => sum + piece.omittedCount, 0),
  }
}

export function summaryOf(trace: Trace): TraceSummary {
  const { traceId, service, name, startedAt, durationMs, spanCount, errorCount, services } = trace
  return { traceId, service, name, startedAt, durationMs, spanCount, errorCount, services }
}
