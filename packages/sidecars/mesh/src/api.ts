/** The admin API of the sidecars. Their configuration is changed with `settee config`. */
import { forOperators, requestFields, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

/** The key of the dynamic setting that holds a sidecar's configuration. */
export const documentKey = 'mesh.document'

/** A sidecar shortens its report to these limits, and the control plane refuses a longer one. */
export const reportLimits = { maxTextLength: 500, maxRows: 200, maxShortRows: 20 } as const

const text = v.pipe(v.string(), v.maxLength(reportLimits.maxTextLength))
const count = v.pipe(v.number(), v.finite(), v.minValue(0))
/** In ms since the Unix epoch, by the sidecar's clock. The upper limit keeps it a valid date. */
const time = v.pipe(count, v.maxValue(1e14))
const listOf = <Item extends v.GenericSchema>(
  item: Item,
  max: number = reportLimits.maxShortRows,
) => v.pipe(v.array(item), v.maxLength(max))

const Configuration = v.object({
  /** `none`: the sidecar has no file, and waits for a document. */
  source: v.picklist(['file', 'document', 'none']),
  /** The version of the application's settings in which the document arrived; otherwise 0. */
  version: count,
  appliedAt: time,
  /** The last configuration that was refused, until another one is put into force. */
  refusal: v.nullable(
    v.object({
      source: v.picklist(['file', 'document']),
      version: count,
      reason: forOperators(text),
      at: time,
      /** Whether it has been reverted or corrected since. */
      isResolved: v.boolean(),
    }),
  ),
})
export type Configuration = ShownBy<typeof Configuration>

const RouteRow = v.object({
  name: text,
  listener: text,
  match: text,
  /** The upstreams, with their weights if there are several; or else the answer as text. */
  to: text,
  /** Set if the route responds itself. */
  answer: v.optional(v.object({ kind: v.picklist(['respond', 'redirect']), status: count })),
  requestCount: count,
  failureCount: count,
  /** The last failure that the sidecar has caused; empty if there was none. */
  lastFailure: forOperators(text),
})
export type RouteRow = ShownBy<typeof RouteRow>

const EndpointRow = v.object({
  upstream: text,
  service: text,
  /** Empty for a service that has no endpoint. */
  address: text,
  state: v.picklist(['healthy', 'unhealthy', 'ejected']),
  problem: text,
  pendingCount: count,
  connectionCount: count,
})
export type EndpointRow = ShownBy<typeof EndpointRow>

const UpgradeRow = v.object({
  at: time,
  /** `drained`: the connections could not move, so they stayed with the old process. */
  outcome: v.picklist(['moved', 'drained', 'failed']),
  reason: text,
  fromVersion: text,
  toVersion: text,
  movedCount: count,
  drainedCount: count,
  pauseMs: count,
})
export type UpgradeRow = ShownBy<typeof UpgradeRow>

const summaryFields = {
  /** 1 after a fresh start, and one more after each upgrade. */
  generation: count,
  /** Whether a successor has taken over. */
  isDraining: v.boolean(),
  configuration: Configuration,
  /** Null if the configuration has no application. */
  application: v.nullable(
    v.object({
      health: v.picklist(['starting', 'healthy', 'unhealthy', 'draining', 'unchecked']),
      /** Why its health check fails, or else why a service is not registered. */
      problem: text,
      serviceCount: count,
      registeredCount: count,
    }),
  ),
  connectionCount: count,
  /** Since the start of this process. */
  requestCount: count,
  failureCount: count,
  /** These three also count the rows that the lists omit. */
  routeCount: count,
  endpointCount: count,
  unhealthyEndpointCount: count,
  /** Whether the most recent upgrade has failed. */
  hasUpgradeFailed: v.boolean(),
}

/** What a sidecar sends to the control plane each second. */
export const SidecarReport = v.object({
  ...summaryFields,
  listeners: listOf(v.object({ name: text, address: text })),
  listenerCount: count,
  /** If some are omitted, those with failures are listed. */
  routes: listOf(RouteRow, reportLimits.maxRows),
  /** Those that are not healthy come first. */
  endpoints: listOf(EndpointRow, reportLimits.maxRows),
  /** The most recent comes first. */
  upgrades: listOf(UpgradeRow),
  /** Why this process cannot pass connections to a successor; empty if it can. */
  upgradeProblem: text,
})
export type SidecarReport = ShownBy<typeof SidecarReport>

const processFields = {
  name: v.string(),
  namespace: v.string(),
  /** It stays the same through upgrades, so a draining process shares it with its successor. */
  id: v.string(),
  /** The id of the process, as `settee config show` lists it. */
  instance: v.string(),
  ip: v.string(),
  zone: v.string(),
  version: v.string(),
  /**
   * `silent`: connected, but without a recent report. `unreadable`: the last report was invalid.
   * `report` is then the last valid one, or null.
   */
  state: v.picklist(['serving', 'draining', 'silent', 'unreadable']),
  reportedAt: v.number(),
}

export const SidecarRow = v.object({
  ...processFields,
  report: v.nullable(v.object(summaryFields)),
})
export type SidecarRow = ShownBy<typeof SidecarRow>

export const SidecarView = v.object({ ...processFields, report: v.nullable(SidecarReport) })
export type SidecarView = ShownBy<typeof SidecarView>

export const meshApi = defineContract('settee.Mesh', {
  list: method({
    http: 'GET /sidecars',
    summary: 'List the sidecars that are connected to the control plane.',
    request: v.object({
      text: v.optional(
        requestFields.text(
          'Only sidecars whose name, namespace, id or IP address contains this text.',
          1024,
        ),
      ),
      skip: requestFields.skip,
    }),
    /** At most 1,000. If some are omitted, those with a problem are listed. */
    response: v.object({ sidecars: v.array(SidecarRow), omittedCount: count }),
  }),
  show: method({
    http: 'GET /sidecars/:name',
    summary: 'Show the configuration, routes, upstreams and upgrades of sidecars.',
    request: v.object({
      name: v.pipe(v.string(), v.description('Name of the sidecars, or the id of one.')),
    }),
    /** At most 10 processes. */
    response: v.object({ sidecars: v.array(SidecarView), omittedCount: count }),
  }),
})

export type Problem = 'refused' | 'unconfigured' | 'upgradeFailed' | 'application' | 'endpoints'

/** Returns what is wrong with a sidecar, the most serious first. */
export function problemsOf({ report }: SidecarRow): readonly Problem[] {
  if (report === null || report.isDraining) return []
  const { source, refusal } = report.configuration
  const found: Record<Problem, boolean> = {
    refused: refusal?.isResolved === false,
    unconfigured: source === 'none',
    upgradeFailed: report.hasUpgradeFailed,
    application: report.application?.health === 'unhealthy',
    endpoints: report.unhealthyEndpointCount > 0,
  }
  return (Object.keys(found) as Problem[]).filter((problem) => found[problem])
}
