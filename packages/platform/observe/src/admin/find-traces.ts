/** Finds traces by what an operator has typed: exact values first, then a part of a span's name. */
import type { TraceSummary } from '../api.ts'
import { matches, summaryOf, type TraceFinder, type TraceQuery } from '../store/fragments.ts'

/** SOFATracer's ids have fewer than 32 digits. */
const traceIdPattern = /^(?:00-)?(?<traceId>[\da-f]{16,32})(?:-[\da-f]{16}-[\da-f]{2})?$/i

export async function findTraces(
  finder: TraceFinder,
  typed: TraceQuery,
): Promise<readonly TraceSummary[]> {
  const query = { ...typed, name: typed.name.trim(), key: typed.key.trim().replace(/\s*=\s*/, '=') }
  const traceId = traceIdPattern.exec(query.key)?.groups!['traceId']
  const trace = traceId === undefined ? null : await finder.trace(traceId)
  if (trace !== null) return matches(trace, { ...query, key: '' }) ? [summaryOf(trace)] : []
  const exact = await finder.traces(query)
  if (exact.length > 0 || query.name === '') return exact
  // A page after the last exact match must be empty, and not begin another list.
  const hasEarlierPage =
    query.before !== 0 && (await finder.traces({ ...query, before: 0, limit: 1 })).length > 0
  return hasEarlierPage ? [] : finder.traces({ ...query, isNamePart: true })
}
