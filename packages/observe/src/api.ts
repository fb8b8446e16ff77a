/** What was observed, as people see it on the console and the command line. A pure file. */
import { countUpTo, type ShownBy } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

const AttributeValue = v.union([v.string(), v.number(), v.boolean()])
const Attributes = v.record(v.string(), AttributeValue)

/** One piece of work in a trace. */
export const TraceSpan = v.object({
  /** 16 hex digits. */
  id: v.string(),
  /** Empty for the first. It may be missing in the trace: its process died, or still works. */
  parentId: v.string(),
  service: v.string(),
  name: v.string(),
  kind: v.picklist(['client', 'server', 'internal', 'producer', 'consumer']),
  /** In ms since the Unix epoch, with fractions. */
  startedAt: v.number(),
  durationMs: v.number(),
  /** Why it has failed; empty when it has not. */
  error: v.string(),
  attributes: Attributes,
})
export type TraceSpan = ShownBy<typeof TraceSpan>

/** A line that was logged on the way. */
export const TraceLog = v.object({
  at: v.number(),
  service: v.string(),
  /** The part of the process that says it, such as `tx`. */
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
  /** Service and name of its first span. */
  service: v.string(),
  name: v.string(),
  startedAt: v.number(),
  durationMs: v.number(),
  spanCount: v.number(),
  errorCount: v.number(),
  /** Everybody who took part. */
  services: v.array(v.string()),
})
export type TraceSummary = ShownBy<typeof TraceSummary>

export const Trace = v.object({
  ...TraceSummary.entries,
  /** In the order of their start. */
  spans: v.array(TraceSpan),
  logs: v.array(TraceLog),
  /** Spans that came beyond the limit of a trace and were not kept. */
  omittedCount: v.number(),
})
export type Trace = ShownBy<typeof Trace>

/** How often, how well and how fast. Of all calls, also of those whose traces were not kept. */
const flow = {
  callCount: v.number(),
  errorCount: v.number(),
  p50Ms: v.number(),
  p99Ms: v.number(),
}

export const ServiceMap = v.object({
  /** The time that it covers, in ms. */
  windowMs: v.number(),
  services: v.array(v.object({ name: v.string(), ...flow })),
  /** Who calls whom. What is no service of ours, such as a database, is named by its system. */
  calls: v.array(v.object({ from: v.string(), to: v.string(), ...flow })),
})
export type ServiceMap = ShownBy<typeof ServiceMap>

/** One method of a service, one statement, or one wait for locks. */
export const Operation = v.object({
  service: v.string(),
  name: v.string(),
  kind: v.picklist(['call', 'statement', 'lockWait']),
  ...flow,
  maxMs: v.number(),
  /** One of the slowest; empty when none was kept. */
  exampleTraceId: v.string(),
})
export type Operation = ShownBy<typeof Operation>

/** The intervals of a series that goes back so far, in ms. Those without calls may be missing. */
export function seriesStepOf(minutes: number): number {
  return minutes <= 60 ? 10_000 : 300_000
}

export const SeriesPoint = v.object({
  /** Begin of its interval, in ms since the Unix epoch. */
  at: v.number(),
  ...flow,
  exampleTraceId: v.string(),
})
export type SeriesPoint = ShownBy<typeof SeriesPoint>

export const StoreState = v.object({
  spanCount: v.number(),
  sizeBytes: v.number(),
  /** Since the start: could not be read or written. */
  droppedSpanCount: v.number(),
  /** Traces that were not kept, as the rate says. */
  unsampledTraceCount: v.number(),
  /** 0 when it is empty. */
  oldestAt: v.number(),
  /** Where SDKs send OTLP to. */
  otlpAddress: v.string(),
})
export type StoreState = ShownBy<typeof StoreState>

const text = (summary: string, maxLength = 200) =>
  v.optional(v.pipe(v.string(), v.maxLength(maxLength), v.description(summary)), '')
const minutes = v.optional(
  v.pipe(v.number(), v.minValue(1), v.maxValue(1440), v.description('How far back, in minutes.')),
  15,
)

export const observeApi = defineContract('settee.Observe', {
  traces: method({
    http: 'GET /traces',
    summary: 'Traces, the newest first.',
    request: v.object({
      service: text('A service that took part.'),
      name: text('The name of a span, such as account.debit.'),
      key: text('An xid, a business key, or an attribute as name=value.'),
      minDurationMs: v.optional(
        v.pipe(v.number(), v.minValue(0), v.description('At least so slow.')),
        0,
      ),
      onlyFailed: v.optional(
        v.pipe(v.boolean(), v.description('Only those with an error.')),
        false,
      ),
      before: v.optional(
        v.pipe(v.number(), v.description('Begun before this, in ms since 1970.')),
        0,
      ),
      limit: countUpTo(200, 50),
    }),
    response: v.array(TraceSummary),
  }),
  trace: method({
    http: 'GET /traces/:traceId',
    role: 'operator',
    summary: 'One trace with its logs.',
    request: v.object({ traceId: v.pipe(v.string(), v.description('As logs show it.')) }),
    response: Trace,
  }),
  map: method({
    http: 'GET /map',
    summary: 'Which service calls which, how often and how well.',
    request: v.object({ minutes }),
    response: ServiceMap,
  }),
  operations: method({
    http: 'GET /operations',
    summary: 'What services do, the most expensive first; also slow statements and lock waits.',
    request: v.object({ service: text('Only of this one.'), minutes, limit: countUpTo(500, 100) }),
    response: v.array(Operation),
  }),
  series: method({
    http: 'GET /series',
    summary: 'Calls of a service over time.',
    request: v.object({
      service: text('Its name.'),
      name: text('Only this operation.'),
      minutes,
    }),
    response: v.array(SeriesPoint),
  }),
  store: method({
    http: 'GET /store',
    summary: 'How full the store is, and what it has dropped.',
    request: v.object({}),
    response: StoreState,
  }),
})
