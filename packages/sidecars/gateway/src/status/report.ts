/** Builds the status that a gateway reports to its control plane. */
import type { X509Certificate } from 'node:crypto'
import { describeCertificate } from '@settee/wire/internal'
import { parseCertificates } from '@settee/wire/internal/secure'
import { reportLimits, type GatewayReport, type ImportStatus, type LinkStatus } from '../api.ts'
import type { AuditLog } from '../audit/audit.ts'
import type { GatewayConfig } from '../config/model.ts'
import type { GatewayLinks } from '../link/links.ts'
import type { Site } from '../link/site.ts'
import type { SiteIdSource } from '../types.ts'

/** What the status and the incidents are computed from. */
export interface GatewayState {
  readonly config: GatewayConfig
  readonly links: GatewayLinks
  readonly audit: AuditLog
  readonly components: readonly SiteIdSource[]
  readonly appliedAt: number
  readonly refusal: { readonly reason: string; readonly at: number } | undefined
}

const { maxRows, maxShortRows, maxTextLength } = reportLimits

export function buildReport(state: GatewayState): GatewayReport {
  const { config, links, audit, appliedAt, refusal } = state
  const sites = [...links.sites.values()]
  const traffic = audit.traffic().filter(({ kind }) => kind !== 'link')
  const total = (outcome: 'ok' | 'failed' | 'refused'): number =>
    traffic.reduce((sum, row) => sum + row[outcome], 0)
  let omittedCount = 0
  const limit = <Row>(rows: readonly Row[]): Row[] => {
    omittedCount += Math.max(rows.length - maxRows, 0)
    return rows.slice(0, maxRows)
  }
  const listExports = (kind: 'service' | 'topic') =>
    config.exports[`${kind}s`].map(({ name, to }) => ({ kind, name, to: limit(to) }))
  return shortenTexts({
    site: config.site,
    listen: links.address ?? '',
    certificate: summarize(parseCertificates(config.tls.cert)[0]!),
    configuration: { appliedAt, refusal: refusal ?? null },
    auditProblem: audit.problem ?? '',
    sites: sites.map(({ name, links: open, since, lastError, trust }) => ({
      name,
      id: state.components.flatMap((one) => one.findSiteId?.(name) ?? [])[0],
      linkCount: open.length,
      since,
      lastError: open.length === 0 ? lastError : '',
      quota: trust.site.quota,
    })),
    totals: { ok: total('ok'), failed: total('failed'), refused: total('refused') },
    links: limit(sites.flatMap(listLinks)),
    exports: limit([...listExports('service'), ...listExports('topic')]),
    imports: limit(listImports(state)),
    topics: limit(
      state.components
        .flatMap((one) => one.topicStatus?.() ?? [])
        .toSorted((a, b) => b.backlog - a.backlog),
    ),
    traffic: limit(
      traffic.toSorted((a, b) => b.ok + b.failed + b.refused - (a.ok + a.failed + a.refused)),
    ),
    refusals: audit
      .refusals()
      .slice(0, maxShortRows)
      .map((entry) => ({ ...entry, at: Date.parse(entry.time) })),
    omittedCount,
  })
}

export function listImports({ config: { imports }, links }: GatewayState): ImportStatus[] {
  const offered = new Set(
    [...links.sites.values()].flatMap((site) =>
      site.links.flatMap(({ offer }) => [
        ...offer.services.map(({ name }) => `${site.name} service ${name}`),
        ...offer.topics.map((name) => `${site.name} topic ${name}`),
      ]),
    ),
  )
  return [
    ...imports.services.map(({ name, from }) => ({
      kind: 'service' as const,
      name,
      from,
      as: name,
    })),
    ...imports.topics.map((one) => ({ kind: 'topic' as const, ...one })),
  ].map((one) => {
    if (links.of(one.from).length === 0) return { ...one, state: 'linkDown' }
    const isOffered = offered.has(`${one.from} ${one.kind} ${one.name}`)
    return { ...one, state: isOffered ? 'offered' : 'notOffered' }
  })
}

function listLinks({ name: site, links, redialers }: Site): LinkStatus[] {
  const open = links.map(({ options, since, dataConnectionCount }): LinkStatus => ({
    site,
    address: options.address,
    direction: options.dial === undefined ? 'in' : 'out',
    state: 'up',
    since,
    certificate: summarize(options.peer.chain[0]!),
    dataConnectionCount,
    lastError: '',
  }))
  const down = { direction: 'out', state: 'down', certificate: null } as const
  const failing = [...redialers]
    .filter(([, { link }]) => link === undefined)
    .map(([address, { lastError, downSince: since }]) => ({
      site,
      address,
      ...down,
      since,
      dataConnectionCount: 0,
      lastError,
    }))
  return [...failing, ...open]
}

function summarize(certificate: X509Certificate): GatewayReport['certificate'] {
  const expiresAt = Number(certificate.validToDate)
  const { name, fingerprint } = describeCertificate(certificate.toLegacyObject())
  return { name, fingerprint, expiresAt }
}

function shortenTexts(report: GatewayReport): GatewayReport {
  const text = JSON.stringify(report, (_key, value: unknown) =>
    typeof value === 'string' ? value.slice(0, maxTextLength).toWellFormed() : value,
  )
  return JSON.parse(text) as GatewayReport
}
