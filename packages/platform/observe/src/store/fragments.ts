/** Joins the fragments of a trace, and matches traces against queries. */
import type { Trace, TraceSpan, TraceSummary } from '../api.ts'
import { buildSpanTree, findCauses } from '../span-tree.ts'
import type { Fragment } from './trace-database.ts'
import { failedTerm, nameTerm, serviceTerm, slowTerm, valueTerm } from './terms.ts'

/** The maximum length of the error and of the business key in a summary. */
const maxSummaryLength = 300

/** A search for traces. The admin API describes the fields. */
export interface TraceQuery {
  readonly service: string
  readonly name: string
  /** Whether `name` is any part of a span's name, in any case. No index helps with that. */
  readonly isNamePart?: boolean
  readonly key: string
  readonly minDurationMs: number
  readonly onlyFailed: boolean
  readonly before: number
  /** The earliest start, in ms since the Unix epoch. */
  readonly notBefore?: number
  readonly limit: number
}

/** Searches one store, or the stores of all nodes. */
export interface TraceFinder {
  trace(traceId: string): Promise<Trace | null>
  traces(query: TraceQuery): Promise<readonly TraceSummary[]>
}

/**
 * Returns the filters of a query that a single fragment must match. If the query has an xid or a
 * business key, only that key is used. It is selective enough, and the span that matches the other
 * filters, such as a failed span, may be in a fragment that arrived minutes later.
 */
export function fragmentQueryOf(query: TraceQuery): TraceQuery {
  if (query.key === '' || readAttribute(query.key) !== undefined) return query
  return { ...query, service: '', name: '', minDurationMs: 0, onlyFailed: false }
}

/** Returns the index terms that a block must contain to be worth reading. */
export function termsOf(query: TraceQuery): readonly number[] {
  const { service, name, key, minDurationMs, onlyFailed } = query
  const durationTerm = slowTerm(minDurationMs)
  return [
    ...(key === '' ? [] : [valueTerm(key)]),
    ...(name === '' || query.isNamePart ? [] : [nameTerm(name)]),
    ...(onlyFailed ? [failedTerm] : []),
    ...(durationTerm === undefined ? [] : [durationTerm]),
    ...(service === '' ? [] : [serviceTerm(service)]),
  ]
}

/** Creates a substring filter on the JSON of a fragment, which is cheaper than parsing it. */
export function createPrefilter(query: TraceQuery): (json: string) => boolean {
  const { service, name, key, onlyFailed } = query
  const texts = [
    service === '' ? '' : `"service":${JSON.stringify(service)}`,
    name === '' || query.isNamePart ? '' : `"name":${JSON.stringify(name)}`,
    JSON.stringify(readAttribute(key)?.[1] ?? key).slice(1, -1),
  ]
  const part = new RegExp(
    query.isNamePart ? RegExp.escape(JSON.stringify(name).slice(1, -1)) : '',
    'i',
  )
  return (json) =>
    texts.every((text) => json.includes(text)) &&
    part.test(json) &&
    (!onlyFailed || /"error":"[^"]/.test(json))
}

/** Returns whether a whole trace matches a query. */
export function matches(trace: Trace, query: TraceQuery): boolean {
  const { service, name, key, minDurationMs, onlyFailed, before } = query
  const attribute = readAttribute(key)
  const hasKey = ({ attributes }: TraceSpan): boolean =>
    // A span that only waited for a transaction's lock does not belong to that transaction.
    (Object.values(attributes).includes(key) && attributes['tx.lock.holder'] !== key) ||
    (attribute !== undefined &&
      Object.hasOwn(attributes, attribute[0]) &&
      String(attributes[attribute[0]]) === attribute[1])
  return (
    (before === 0 || trace.startedAt < before) &&
    trace.startedAt >= (query.notBefore ?? -Infinity) &&
    trace.durationMs >= minDurationMs &&
    (!onlyFailed || trace.errorCount > 0) &&
    (service === '' || trace.services.includes(service)) &&
    (name === '' ||
      trace.spans.some(
        (span) =>
          (query.isNamePart
            ? span.name.toLowerCase().includes(name.toLowerCase())
            : span.name === name) && (service || span.service) === span.service,
      )) &&
    (key === '' || trace.spans.some(hasKey))
  )
}

/** Parses a key of the form `name=value`. Returns undefined for any other key. */
function readAttribute(key: string): readonly [string, string] | undefined {
  const end = key.indexOf('=')
  return end > 0 ? [key.slice(0, end), key.slice(end + 1)] : undefined
}

/** Joins the fragments of a trace. There must be at least one. */
export function joinFragments(fragments: readonly Fragment[]): Trace {
  const ids = new Set<string>()
  const isNew = ({ id }: TraceSpan): boolean => ids.size < ids.add(id).size
  // Remove duplicates, which come from senders that retried.
  const spans = fragments.flatMap((fragment) => fragment.spans.filter(isNew))
  const lines = fragments.flatMap((fragment) => fragment.logs)
  const logs = [...new Map(lines.map((line) => [JSON.stringify(line), line])).values()]
  spans.sort((one, other) => one.startedAt - other.startedAt)
  logs.sort((one, other) => one.at - other.at)
  // With clock skew between machines, the root may appear to start after its children.
  const root = spans.find(({ parentId }) => !ids.has(parentId)) ?? spans[0]
  const startedAt = spans[0]?.startedAt ?? logs[0]?.at ?? 0
  const endedAt = spans.reduce(
    (last, span) => Math.max(last, span.startedAt + span.durationMs),
    startedAt,
  )
  return {
    traceId: fragments[0]!.traceId,
    service: root?.service ?? logs[0]?.service ?? '',
    name: root?.name ?? '',
    startedAt,
    durationMs: endedAt - startedAt,
    spanCount: spans.length,
    errorCount: spans.filter(({ error }) => error !== '').length,
    services: [...new Set(spans.map(({ service }) => service))],
    spans,
    logs,
    omittedCount: fragments.reduce((sum, fragment) => sum + fragment.omittedCount, 0),
  }
}

export function summaryOf(trace: Trace): TraceSummary {
  const { traceId, service, name, startedAt, durationMs, spanCount, errorCount, services } = trace
  const error = errorCount === 0 ? undefined : findCauses(buildSpanTree(trace.spans))[0]?.error
  const key = trace.spans.find(({ attributes }) => 'business.key' in attributes)?.attributes[
    'business.key'
  ]
  return {
    traceId,
    service,
    name,
    startedAt,
    durationMs,
    spanCount,
    errorCount,
    services,
    ...(error !== undefined && { error: shorten(error) }),
    ...(key !== undefined && { businessKey: shorten(String(key)) }),
  }
}

function shorten(text: string): string {
  return text.length > maxSummaryLength
    ? `${text.slice(0, maxSummaryLength).toWellFormed()}…`
    : text
}
