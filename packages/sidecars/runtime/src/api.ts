/** The admin API of the runtimes. The API that applications call is in `api/`. */
import { requestFields, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

/** A runtime shortens its report to these limits, and the control plane refuses a longer one. */
export const reportLimits = { maxTextLength: 500, maxRows: 50 } as const

const text = v.pipe(v.string(), v.maxLength(reportLimits.maxTextLength))
const count = v.pipe(v.number(), v.finite(), v.minValue(0))
/** In ms since the Unix epoch, by the runtime's clock. The upper limit keeps it a valid date. */
const time = v.pipe(count, v.maxValue(1e14))
const failure = v.nullable(v.object({ message: text, at: time }))
const listOf = <Item extends v.GenericSchema>(item: Item) =>
  v.pipe(v.array(item), v.maxLength(reportLimits.maxRows))

const FunctionRow = v.object({
  id: text,
  file: text,
  /** The SHA-256 of the running version; empty if none runs. */
  hash: text,
  instanceCount: count,
  callCount: count,
  failureCount: count,
  lastError: failure,
  /** Why the file, as it is now, is not the running version. */
  loadError: failure,
})
export type FunctionRow = ShownBy<typeof FunctionRow>

/** What a runtime sends to the control plane each second. Counts start with the process. */
export const RuntimeReport = v.object({
  phase: v.picklist(['starting', 'ready', 'stopping']),
  startedAt: time,
  uptimeMs: count,
  /** Such as `http://127.0.0.1:8000` or `grpc://…`; empty if the application has no port. */
  appAddress: text,
  requestCount: count,
  failureCount: count,
  /** The metadata of a component is never reported, because it holds passwords. */
  components: listOf(v.object({ name: text, type: text })),
  subscriptions: listOf(
    v.object({ pubsubName: text, topic: text, routes: text, deadLetterTopic: text }),
  ),
  /** Those whose file was refused come first. */
  functions: listOf(FunctionRow),
  /** The rows that the three lists omit. */
  omittedCount: count,
})
export type RuntimeReport = ShownBy<typeof RuntimeReport>

const RuntimeView = v.object({
  /** The app id. */
  name: v.string(),
  namespace: v.string(),
  /** The id of the process, as `settee config show` lists it. */
  id: v.string(),
  ip: v.string(),
  version: v.string(),
  /**
   * The phase, or `notReady`: still starting after two minutes. `silent`: connected, but without a
   * recent report. `unreadable`: the last report was invalid. `report` is the last valid one.
   */
  state: v.picklist(['starting', 'notReady', 'ready', 'stopping', 'silent', 'unreadable']),
  reportedAt: v.number(),
  report: v.nullable(RuntimeReport),
})
export type RuntimeView = ShownBy<typeof RuntimeView>

/** At most 100 runtimes. If some are omitted, those with a problem are listed. */
const RuntimeList = v.object({ runtimes: v.array(RuntimeView), omittedCount: count })
export type RuntimeList = ShownBy<typeof RuntimeList>

export const runtimeApi = defineContract('settee.Runtime', {
  list: method({
    http: 'GET /runtimes',
    summary: 'List the connected runtimes, with their components and functions.',
    request: v.object({
      name: v.optional(v.pipe(v.string(), v.description('Only app ids that contain this text.'))),
      skip: requestFields.skip,
    }),
    response: RuntimeList,
  }),
  show: method({
    http: 'GET /runtimes/:name',
    summary: 'Show the runtimes of one application.',
    request: v.object({
      name: v.pipe(v.string(), v.description('The app id, or the id of one runtime.')),
    }),
    response: RuntimeList,
  }),
})

export interface ApplicationView {
  /** The app id, with the namespace unless that is the default. */
  readonly title: string
  readonly runtimes: readonly RuntimeView[]
  /** What any of the runtimes has, without duplicates. */
  readonly components: RuntimeReport['components']
  readonly subscriptions: RuntimeReport['subscriptions']
  /** One row for each runtime, because each loads the file itself. */
  readonly functions: readonly (FunctionRow & { readonly runtime: string })[]
  readonly omittedCount: number
}

export function groupByApplication(all: readonly RuntimeView[]): ApplicationView[] {
  const groups = Map.groupBy(all, ({ name, namespace }) =>
    namespace === 'default' ? name : `${name} (${namespace})`,
  )
  return Array.from(groups, ([title, runtimes]) => ({
    title,
    runtimes,
    components: distinct(runtimes.flatMap(({ report }) => report?.components ?? [])),
    subscriptions: distinct(runtimes.flatMap(({ report }) => report?.subscriptions ?? [])),
    functions: runtimes.flatMap(
      ({ id, report }) => report?.functions.map((row) => ({ ...row, runtime: id })) ?? [],
    ),
    omittedCount: Math.max(...runtimes.map(({ report }) => report?.omittedCount ?? 0)),
  }))
}

function distinct<Row>(rows: readonly Row[]): Row[] {
  return [...new Map(rows.map((row) => [JSON.stringify(row), row])).values()]
}
