/**
 * The timeline events that traces contribute for a key: each trace, its log lines and its lock
 * waits.
 */
import { describeMoreMatches, type TimelineEvent } from '@settee/boot/internal'
import type { Trace, TraceSummary } from '../api.ts'
import type { TraceFinder } from '../store/fragments.ts'
import { findTraces } from './find-traces.ts'

const maxTraces = 20
/**
 * Only this many of the newest traces contribute their log lines and lock waits. Each older trace
 * contributes only a summary event.
 */
const maxLoadedTraces = 3
/** The maximum number of log lines per trace. The same limit applies separately to lock waits. */
const maxLines = 20

/** @param isLoose searches the names of spans instead of ids and attributes. */
export async function findTraceEvents(
  finder: TraceFinder,
  key: string,
  isLoose = false,
): Promise<readonly TimelineEvent[]> {
  const query = { service: '', name: '', key: '', minDurationMs: 0, onlyFailed: false, before: 0 }
  const filter = { [isLoose ? 'name' : 'key']: key }
  const found = await findTraces(finder, { ...query, ...filter, limit: maxTraces + 1 })
  const summaries = found.slice(0, maxTraces)
  const listPage = `/traces?${new URLSearchParams(filter)}`
  const loadedTraces = await Promise.all(
    summaries.slice(0, maxLoadedTraces).map(({ traceId }) => finder.trace(traceId)),
  )
  return [
    ...found
      .slice(maxTraces)
      .map(({ startedAt }) => describeMoreMatches('traces', listPage, startedAt)),
    ...summaries.map(describeTrace),
    ...loadedTraces.flatMap((trace) => (trace === null ? [] : describeContents(trace))),
  ]
}

function describeTrace(trace: TraceSummary): TimelineEvent {
  const { traceId, service, name, startedAt, spanCount, errorCount } = trace
  const durationMs = Math.round(trace.durationMs)
  const failureSuffix = errorCount > 0 ? `, ${errorCount} failed` : ''
  return {
    at: startedAt,
    kind: errorCount > 0 ? 'traceFailed' : 'trace',
    message: `trace started: ${durationMs} ms, ${spanCount} ${spanCount === 1 ? 'span' : 'spans'}${failureSuffix}`,
    subject: `${service} ${name}`,
    why: '',
    values: { durationMs, spanCount, errorCount },
    page: `/traces/${traceId}`,
  }
}

function describeContents({ traceId, spans, logs }: Trace): readonly TimelineEvent[] {
  const pageOf = (spanId: string): string => `/traces/${traceId}?span=${spanId}`
  const lockWaits = spans.filter(({ attributes }) => attributes['tx.lock'] !== undefined)
  return [
    ...logs.slice(0, maxLines).map(({ at, service, message, spanId }) => ({
      at,
      kind: 'logged',
      message: `log: ${message}`,
      subject: service,
      why: '',
      values: { message },
      page: pageOf(spanId),
    })),
    ...lockWaits
      .slice(0, maxLines)
      .map(({ id, startedAt, durationMs, service, attributes, error }) => {
        const values = { row: String(attributes['tx.lock']), waitedMs: Math.round(durationMs) }
        return {
          at: startedAt,
          kind: 'lockWait',
          message: `waited ${values.waitedMs} ms for the lock on row ${values.row}`,
          subject: service,
          why: error,
          values,
          page: pageOf(id),
        }
      }),
  ]
}
