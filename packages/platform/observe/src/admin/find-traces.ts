/** Finds traces by what an operator has typed: exact values first, then a part of a span's name. */
import type { TraceSummary } from '../api.ts'
import { matches, summaryOf, type TraceFinder, type TraceQuery } from '../store/fragments.ts'

/** SOFATracer's ids have fewer than 32 digits. */
const traceIdPattern = /^(?:00-)?(?<traceId>[\da-f]{16,32})(?:-[\da-f]{16}-[\da-f]{2})?$/i

export async function findTraces(
  finder: TraceFinder,
  typed: TraceQuery,
): Promise<readonly TraceSummary[]> {
  const query = { ...typed, name: typed.name.trim(), key: typed.key.trim() }
  const traceId = traceIdPattern.exec(query.key)?.groups!['traceId']
  const trace = traceId === undefined ? null : await finder.trace(traceId)
  if (trace !== null) return matches(trace, { ...query, key: '' }) ? [summaryOf(trace)] : []
  // `name = "value"` means `name=value`, unless a value is written just like that.
  const plainKey = query.key.replace(/\s*=\s*/, '=').replace(/^([^=]+=)?"(.+)"$/, '$1$2')
  const exact = Array.from(
    new Set([query.key, query.key.replace(/^"(.+)"$/, '$1'), plainKey]),
    (key): TraceQuery => ({ ...query, key }),
  )
  const readings = [
    ...exact,
    ...(query.name === '' ? [] : exact).map((one) => ({ ...one, isNamePart: true })),
  ]
  for (const reading of readings.slice(0, -1)) {
    const found = await finder.traces(reading)
    if (found.length > 0) return found
    // A page after the last match must be empty, and not begin another list.
    const first = query.before === 0 ? [] : await finder.traces({ ...reading, before: 0, limit: 1 })
    if (first.length > 0) return []
  }
  return finder.traces(readings.at(-1)!)
}
