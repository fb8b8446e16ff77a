/**
 * The admin API of traces, for the console and the command line. The browser imports this file too.
 */
import { forOperators, countUpTo, requestFields, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const AttributeValue = v.union([v.string(), v.number(), v.boolean()])
const Attributes = v.record(v.string(), AttributeValue)

/** One operation in a trace. */
export const TraceSpan = v.object({
  /** 16 hex digits. */
  id: v.string(),
  /**
   * Empty for the root span. The parent span may be missing from the trace if its process crashed
   * or if the parent has not ended yet.
   */
  parentId: v.string(),
  service: v.string(),
  name: v.string(),
  kind: v.picklist(['client', 'server', 'internal', 'producer', 'consumer']),
  /** In ms since the Unix epoch, with fractions. */
  startedAt: v.number(),
  durationMs: v.number(),
  /** Why the span failed. Empty if it succeeded. */
  error: forOperators(v.string()),
  attributes: Attributes,
})
export type TraceSpan = ShownBy<typeof TraceSpan>

/** A log line that belongs to a trace. */
export const TraceLog = v.object({
  at: v.number(),
  service: v.string(),
  /** The component that logged the line, such as `tx`. */
  component: v.string(),
  level: v.picklist(['debug', 'info', 'warn', 'error']),
  message: v.string(),
  spanId: v.string(),
  attributes: Attributes,
})
export type TraceLog = ShownBy<typeof TraceLog>

export const TraceSummary = v.object({
  /** 32 hex digits. */
  traceId: v.string(),
  /** The service and the name of the root span. */
  service: v.string(),
  name: v.string(),
  startedAt: v.number(),
  durationMs: v.number(),
  spanCount: v.number(),
  errorCount: v.number(),
  /** All services that have a span in the trace. */
  services: v.array(v.string()),
  /** The start of the error message of the span in which a failure originated. Only in lists. */
  error: forOperators(v.optional(v.string())),
  /** The first business key among the spans. Only in lists. */
  businessKey: v.optional(v.string()),
})
export type TraceSummary = ShownBy<typeof TraceSummary>

export const Trace = v.object({
  ...TraceSummary.entries,
  /** Sorted by start time. */
  spans: v.array(TraceSpan),
  logs: v.array(TraceLog),
  /** The number of spans that were dropped because the trace exceeded its size limit. */
  omittedCount: v.number(),
})
export type Trace = ShownBy<typeof Trace>

/**
 * Call count, error count and latency. They cover all calls, including those of unsampled traces.
 */
const callStatsFields = {
  callCount: v.number(),
  errorCount: v.number(),
  p50Ms: v.number(),
  p99Ms: v.number(),
}

export const ServiceMap = v.object({
  /** The period that the map covers, in ms. Shorter than requested if counting began later. */
  windowMs: v.number(),
  services: v.array(v.object({ name: v.string(), ...callStatsFields })),
  /** The edges of the map. An external system such as a database is named by its type. */
  calls: v.array(v.object({ from: v.string(), to: v.string(), ...callStatsFields })),
})
export type ServiceMap = ShownBy<typeof ServiceMap>

/** The statistics of one service method, SQL statement or lock wait. */
export const Operation = v.object({
  service: v.string(),
  name: v.string(),
  kind: v.picklist(['call', 'statement', 'lockWait']),
  ...callStatsFields,
  maxMs: v.number(),
  /** The trace of one of the slowest calls. Empty if no trace was kept. */
  exampleTraceId: v.string(),
})
export type Operation = ShownBy<typeof Operation>

/**
 * Returns the interval length, in ms, of a series over `minutes`. Intervals without calls may be
 * missing.
 */
export function seriesStepOf(minutes: number): number {
  return minutes <= 60 ? 10_000 : 300_000
}

export const SeriesPoint = v.object({
  /** The start of the interval, in ms since the Unix epoch. */
  at: v.number(),
  ...callStatsFields,
  exampleTraceId: v.string(),
})
export type SeriesPoint = ShownBy<typeof SeriesPoint>

export const StoreState = v.object({
  spanCount: v.number(),
  sizeBytes: v.number(),
  /** Spans that could not be decoded or written since the process started. */
  droppedSpanCount: v.number(),
  /** Traces that sampling discarded. */
  unsampledTraceCount: v.number(),
  /** The start of the oldest trace, or 0 if the store is empty. */
  oldestAt: v.number(),
  /** The address to which SDKs send OTLP. */
  otlpAddress: v.string(),
})
export type StoreState = ShownBy<typeof StoreState>

const text = (summary: string, maxLength = 200) =>
  v.optional(v.pipe(v.string(), v.maxLength(maxLength), v.description(summary)), '')
const minutes = v.optional(
  v.pipe(
    v.number(),
    v.minValue(1),
    v.maxValue(1440),
    v.description('Length of the period up to now, in minutes.'),
  ),
  15,
)

export const observeApi = defineContract('settee.Observe', {
  traces: method({
    http: 'GET /traces',
    summary: 'List traces, newest first.',
    request: v.object({
      service: text('Only traces that involve this service.'),
      name: text('Only traces with a span of this name or, failing that, with this part in it.'),
      key: text('A trace id, an xid, a business key, or an attribute as name=value.'),
      minDurationMs: v.optional(
        v.pipe(v.number(), v.minValue(0), v.description('Minimum duration, in ms.')),
        0,
      ),
      onlyFailed: v.optional(
        v.pipe(v.boolean(), v.description('Only traces with a failed span.')),
        false,
      ),
      since: text(
        'Only traces that started at or after this time: 2h for two hours ago, or 2027-01-04T08:00Z.',
        40,
      ),
      until: text('Only traces that started before this time, which is written like "since".', 40),
      before: v.optional(
        v.pipe(
          v.number(),
          v.description('Only traces that started before this time, in ms since the Unix epoch.'),
        ),
        0,
      ),
      limit: countUpTo(200, 50),
    }),
    response: v.array(TraceSummary),
  }),
  trace: method({
    http: 'GET /traces/:traceId',
    role: 'operator',
    summary: 'Show a trace with its spans and logs.',
    request: v.object({
      traceId: v.pipe(v.string(), v.description('The trace id, as in the logs.')),
    }),
    response: Trace,
  }),
  map: method({
    http: 'GET /map',
    summary: 'Show the service map, with call counts, errors and latencies.',
    request: v.object({ minutes }),
    response: ServiceMap,
  }),
  operations: method({
    http: 'GET /operations',
    summary: 'List methods, SQL statements and lock waits, sorted by total time.',
    request: v.object({
      service: text('Only operations of this service.'),
      minutes,
      limit: countUpTo(500, 100),
      skip: requestFields.skip,
    }),
    response: v.array(Operation),
  }),
  series: method({
    http: 'GET /series',
    summary: 'Show the calls of a service over time.',
    request: v.object({
      service: text('Its name.'),
      name: text('Only this operation.'),
      minutes,
    }),
    response: v.array(SeriesPoint),
  }),
  store: method({
    http: 'GET /store',
    summary: 'Show the size of the trace store and what it has dropped.',
    request: v.object({}),
    response: StoreState,
  }),
})
