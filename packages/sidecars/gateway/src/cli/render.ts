/** The output of `settee gateway list` and `show`. The tables make another site's texts printable. */
import {
  formatBytes,
  formatInstant,
  paragraphs,
  renderFields,
  renderTable,
  section,
} from '@settee/boot/internal/cli'
import type { GatewayReport, GatewayRow, GatewayView } from '../api.ts'
import { labelSite, listLinks, nameOf, subjectOf } from '../status/rows.ts'

interface Listed<Row> {
  readonly gateways: readonly Row[]
  readonly omittedCount: number
}

const empty = '  none'
const importStates = { offered: 'offered', notOffered: 'not offered', linkDown: 'no link' }

export function renderList({ gateways, omittedCount }: Listed<GatewayRow>): string {
  const table = renderTable(gateways, {
    columns: {
      name: nameOf,
      id: (one) => one.id,
      site: ({ report }) => report?.site,
      state: (one) => one.state,
      'linked to': ({ report }) =>
        report?.sites.flatMap(({ name, linkCount }) => (linkCount > 0 ? name : [])).join(', '),
      ok: ({ report }) => report?.totals.ok,
      failed: ({ report }) => report?.totals.failed,
      refused: ({ report }) => report?.totals.refused,
    },
    uncut: ['name', 'id'],
    optional: ['refused', 'failed', 'ok'],
    empty: 'No gateway is connected. Start one with settee gateway run FILE --url URL.',
    footnote({ id, report, stopped }) {
      if (report === null) return false
      const problems = [
        report.configuration.refusal && 'its changed file was refused',
        report.auditProblem,
        ...report.sites.map(({ name, linkCount }) => linkCount === 0 && `no link to ${name}`),
        stopped.importCount > 0 && `imports not offered: ${stopped.importCount}`,
        stopped.topicCount > 0 && `topics stopped: ${stopped.topicCount}`,
      ].filter(Boolean)
      return problems.length > 0 && `${id}: ${problems.join('; ')}`
    },
  })
  return paragraphs(table, omittedCount > 0 && `${omittedCount} more gateways are not shown.`)
}

export function renderGateways({ gateways, omittedCount }: Listed<GatewayView>): string {
  const note = omittedCount > 0 && `${omittedCount} more have this name; show one by its id.`
  return paragraphs(...gateways.map(renderGateway), note)
}

function renderGateway(gateway: GatewayView): string {
  const { id, ip, version, state, report } = gateway
  const identity = { name: nameOf(gateway), id, ip, version, state }
  if (report === null) return renderFields(identity)
  const { certificate, configuration, omittedCount } = report
  const { refusal } = configuration
  return paragraphs(
    renderFields({
      ...identity,
      'last report': state !== 'serving' && formatInstant(gateway.reportedAt),
      site: report.site,
      listen: report.listen || 'no open port',
      certificate: `${certificate.name}, expires ${formatInstant(certificate.expiresAt)}`,
      file: `in force since ${formatInstant(configuration.appliedAt)}`,
      'change refused': refusal && `${formatInstant(refusal.at)}: ${refusal.reason}`,
      'audit log': report.auditProblem,
    }),
    ...Object.entries({ ...renderSites(report), ...renderTraffic(report) }).map(([title, table]) =>
      section(title, table),
    ),
    omittedCount > 0 && `${omittedCount} more rows are not shown.`,
  )
}

function renderSites(report: GatewayReport): Record<string, string> {
  const { links, sites, exports, imports } = report
  return {
    Links: renderTable(listLinks({ links, sites }), {
      columns: {
        site: (one) => labelSite(sites, one.site),
        state: (one) => one.state,
        direction: (one) => one.direction,
        address: (one) => one.address,
        since: (one) => formatInstant(one.since),
        expires: ({ certificate }) => certificate && formatInstant(certificate.expiresAt),
      },
      empty,
      note: (one) => one.lastError,
    }),
    Exports: renderTable(exports, {
      columns: { name: (one) => one.name, kind: (one) => one.kind, to: (one) => one.to.join(', ') },
      empty,
    }),
    Imports: renderTable(imports, {
      columns: {
        name: ({ name, as }) => (name === as ? name : `${name} as ${as}`),
        kind: (one) => one.kind,
        from: (one) => one.from,
        state: (one) => importStates[one.state],
      },
      empty,
    }),
    Quotas: renderTable(sites, {
      columns: {
        site: (one) => one.name,
        'calls/s': ({ quota }) => quota.callsPerSecond,
        'concurrent calls': ({ quota }) => quota.concurrentCalls,
        'messages/s': ({ quota }) => quota.messagesPerSecond,
        'request size': ({ quota }) => formatBytes(quota.maxRequestBytes),
      },
    }),
  }
}

function renderTraffic({ topics, traffic, refusals }: GatewayReport): Record<string, string> {
  return {
    'Traffic since the start': renderTable(traffic, {
      columns: {
        site: (one) => one.site,
        direction: (one) => one.direction,
        kind: (one) => one.kind,
        resource: (one) => one.resource,
        ok: (one) => one.ok,
        failed: (one) => one.failed,
        refused: (one) => one.refused,
      },
      cutAtStart: ['resource'],
      empty,
    }),
    'Topic backlog': renderTable(topics, {
      columns: { topic: (one) => one.topic, to: (one) => one.site, backlog: (one) => one.backlog },
      note: (one) => one.problem,
    }),
    'Recent refusals': renderTable(refusals, {
      columns: {
        time: (one) => formatInstant(one.at),
        site: (one) => one.site,
        direction: (one) => one.direction,
        caller: (one) => one.caller,
        resource: (one) => subjectOf(one) || one.kind,
      },
      cutAtStart: ['resource'],
      empty,
      note: ({ code, detail }) => [code, detail].filter(Boolean).join(': '),
    }),
  }
}
