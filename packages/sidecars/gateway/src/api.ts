/** The admin API of the gateways, and what each gateway reports to its control plane. */
import { forOperators, requestFields, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { Attempts, SitesRequest, SitesResponse } from './sites/protocol.ts'

/** A gateway shortens its report to these limits, and the control plane refuses a longer one. */
export const reportLimits = { maxTextLength: 500, maxRows: 200, maxShortRows: 20 } as const

const text = v.pipe(v.string(), v.maxLength(reportLimits.maxTextLength))
const count = v.pipe(v.number(), v.finite(), v.minValue(0))
/** In ms since the Unix epoch, by the gateway's clock. The upper limit keeps it a valid date. */
const time = v.pipe(count, v.maxValue(1e15))
const listOf = <Item extends v.GenericSchema>(item: Item) =>
  v.pipe(v.array(item), v.maxLength(reportLimits.maxRows))
/** `in` if the other site has dialed or sent it. */
const direction = v.picklist(['in', 'out'])
const resourceKind = v.picklist(['service', 'topic'])

const Certificate = v.object({ name: text, fingerprint: text, expiresAt: time })

/** An open link, or an address that the gateway dials without success. */
export const LinkStatus = v.object({
  site: text,
  address: text,
  direction,
  state: v.picklist(['up', 'down']),
  /** When the link opened or was lost. */
  since: time,
  certificate: v.nullable(Certificate),
  dataConnectionCount: count,
  /** Empty while the link is up. */
  lastError: text,
})
export type LinkStatus = ShownBy<typeof LinkStatus>

export const SiteStatus = v.object({
  name: text,
  /** The id, which a rename does not change. It is absent until the site is identified. */
  id: v.optional(text),
  /** The number of open links. */
  linkCount: count,
  /** When the site got its first link or lost its last one. */
  since: time,
  /** Empty while there is a link. */
  lastError: text,
  quota: v.object({
    callsPerSecond: count,
    concurrentCalls: count,
    messagesPerSecond: count,
    maxRequestBytes: count,
  }),
})
export type SiteStatus = ShownBy<typeof SiteStatus>

export const ImportStatus = v.object({
  kind: resourceKind,
  name: text,
  from: text,
  /** The name at this site. */
  as: text,
  state: v.picklist(['offered', 'notOffered', 'linkDown']),
})
export type ImportStatus = ShownBy<typeof ImportStatus>

const summaryFields = {
  site: text,
  /** The `host:port` for links; empty if the gateway only dials. */
  listen: text,
  certificate: Certificate,
  configuration: v.object({
    appliedAt: time,
    /** Why the changed file is not in force. */
    refusal: v.nullable(v.object({ reason: text, at: time })),
  }),
  /** Why the audit log cannot be written; empty if it can. */
  auditProblem: text,
  sites: listOf(SiteStatus),
  /** The calls and messages since the start, by outcome. */
  totals: v.object({ ok: count, failed: count, refused: count }),
}

/** @format */
export const GatewayReport = v.object({
  ...summaryFields,
  links: listOf(LinkStatus),
  exports: listOf(v.object({ kind: resourceKind, name: text, to: listOf(text) })),
  imports: listOf(ImportStatus),
  /** Each exported topic for each site, the largest backlog first. `problem` is why it has stopped. */
  topics: v.optional(
    listOf(v.object({ site: text, topic: text, backlog: count, problem: text })),
    [],
  ),
  /** Counts since the start, the busiest first. `kind` is that of the audit log. */
  traffic: listOf(
    v.object({
      site: text,
      direction,
      kind: text,
      resource: text,
      ok: count,
      failed: count,
      refused: count,
    }),
  ),
  /** The latest refusals, newest first. */
  refusals: listOf(
    v.object({
      at: time,
      site: text,
      direction,
      kind: text,
      caller: text,
      resource: text,
      method: text,
      code: text,
      detail: forOperators(text),
    }),
  ),
  /** The rows of links, exports, imports and traffic that exceed the limit. */
  omittedCount: count,
})
export type GatewayReport = ShownBy<typeof GatewayReport>

const processFields = {
  name: v.string(),
  namespace: v.string(),
  /** The id of the process. */
  id: v.string(),
  ip: v.string(),
  zone: v.string(),
  version: v.string(),
  /**
   * `silent`: connected, but without a recent report. `unreadable`: the last report was invalid.
   * `report` is then the last valid one, or null.
   */
  state: v.picklist(['serving', 'silent', 'unreadable']),
  reportedAt: v.number(),
}

export const GatewayRow = v.object({
  ...processFields,
  report: v.nullable(v.object(summaryFields)),
  /** What does not cross although its site is linked: imports that are not offered, and topics. */
  stopped: v.object({ importCount: count, topicCount: count }),
})
export type GatewayRow = ShownBy<typeof GatewayRow>

export const GatewayView = v.object({ ...processFields, report: v.nullable(GatewayReport) })
export type GatewayView = ShownBy<typeof GatewayView>

export const gatewayApi = defineContract('settee.Gateway', {
  list: method({
    http: 'GET /gateways',
    summary: 'List the gateways of this site, and the sites that they are linked to.',
    request: v.object({ skip: requestFields.skip }),
    /** At most 100. */
    response: v.object({ gateways: v.array(GatewayRow), omittedCount: count }),
  }),
  show: method({
    http: 'GET /gateways/:name',
    summary: 'Show the links, exports, imports, traffic and refusals of gateways.',
    request: v.object({
      name: v.pipe(v.string(), v.description('Name of the gateways, or the id of one.')),
    }),
    /** At most 10. */
    response: v.object({ gateways: v.array(GatewayView), omittedCount: count }),
  }),
  identifySites: method({
    http: 'POST /sites',
    role: 'service',
    summary: "Assign an id to each site of a gateway's file. Gateways call this themselves.",
    request: SitesRequest,
    response: SitesResponse,
    maxBodyBytes: 2 ** 20,
  }),
  listAttempts: method({
    http: 'GET /attempts',
    role: 'service',
    summary: 'List the branches of a try that has been retried. Gateways call this themselves.',
    request: v.object({ xid: text, callId: text }),
    response: Attempts,
  }),
})
