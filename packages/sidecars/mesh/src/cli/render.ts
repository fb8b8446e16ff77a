/** The output of `settee mesh list` and `settee mesh show`. */
import {
  formatInstant,
  formatLabel,
  formatMs,
  paragraphs,
  renderFields,
} from '@settee/boot/internal/cli'
import { renderTable, section } from '@settee/boot/internal/cli'
import { problemsOf } from '../api.ts'
import type { Configuration, SidecarReport, SidecarRow, SidecarView } from '../api.ts'
import { meshLabels } from '../labels.ts'

interface Listed<Row> {
  readonly sidecars: readonly Row[]
  readonly omittedCount: number
}

export function renderList(
  { sidecars, omittedCount }: Listed<SidecarRow>,
  { text }: { readonly text?: string | undefined } = {},
): string {
  const table = renderTable(sidecars, {
    columns: {
      name: nameOf,
      id: (one) => one.id,
      ip: (one) => one.ip,
      state: (one) => one.state,
      configuration: ({ report }) => report && formatSource(report.configuration),
      requests: ({ report }) => report?.requestCount,
      failed: ({ report }) => report?.failureCount,
    },
    uncut: ['name', 'id'],
    optional: ['failed', 'requests', 'ip'],
    empty: text
      ? 'No sidecar matches.'
      : 'No sidecar is connected. Start one with settee mesh run --url URL.',
    footnote(one) {
      const problems = problemsOf(one).map((name) => formatLabel(meshLabels, 'problem', name))
      return problems.length > 0 && `${one.id}: ${problems.join(', ')}`
    },
  })
  return paragraphs(table, omitted(omittedCount, 'sidecars'))
}

export function renderSidecars({ sidecars, omittedCount }: Listed<SidecarView>): string {
  const note = omittedCount > 0 ? `${omittedCount} more have this name; show one by its id.` : ''
  return paragraphs(...sidecars.map(renderSidecar), note)
}

function renderSidecar(sidecar: SidecarView): string {
  const { id, ip, version, state, report } = sidecar
  const identity = { name: nameOf(sidecar), id, ip, version, state }
  if (report === null) return renderFields(identity)
  const { configuration, application, listeners, listenerCount, upgradeProblem } = report
  const { refusal } = configuration
  const addresses = listeners.map(({ name, address }) => `${name} ${address}`)
  if (listenerCount > listeners.length) addresses.push(`${listenerCount - listeners.length} more`)
  return paragraphs(
    renderFields({
      ...identity,
      generation: report.generation,
      configuration: `${formatSource(configuration)}, since ${formatInstant(configuration.appliedAt)}`,
      ...(refusal && {
        refused: `${formatSource(refusal)} at ${formatInstant(refusal.at)}: ${refusal.reason}`,
      }),
      ...(application && {
        application: [application.health, application.problem].filter(Boolean).join(': '),
        services: `${application.registeredCount} of ${application.serviceCount} registered`,
      }),
      listeners: addresses.join(', '),
      connections: report.connectionCount,
      ...(upgradeProblem !== '' && { 'upgrades only drain': upgradeProblem }),
    }),
    section('Routes', renderRoutes(report)),
    omitted(report.routeCount - report.routes.length, 'routes'),
    section('Upstreams', renderEndpoints(report)),
    omitted(report.endpointCount - report.endpoints.length, 'endpoints'),
    section('Upgrades', renderUpgrades(report)),
  )
}

function renderRoutes({ routes }: SidecarReport): string {
  return renderTable(routes, {
    columns: {
      route: (one) => one.name,
      match: (one) => one.match,
      to: (one) => one.to,
      requests: (one) => one.requestCount,
      failed: (one) => one.failureCount,
    },
    empty: '  none',
    note: (one) => one.lastFailure,
  })
}

function renderEndpoints({ endpoints }: SidecarReport): string {
  return renderTable(endpoints, {
    columns: {
      upstream: (one) => one.upstream,
      service: (one) => one.service,
      address: (one) => one.address,
      state: (one) => one.state,
      pending: (one) => one.pendingCount,
    },
    uncut: ['address'],
    empty: '  none',
    note: (one) => one.problem,
  })
}

function renderUpgrades({ upgrades }: SidecarReport): string {
  return renderTable(upgrades, {
    columns: {
      time: (one) => formatInstant(one.at),
      from: (one) => one.fromVersion,
      to: (one) => one.toVersion,
      outcome: (one) => one.outcome,
      moved: (one) => one.movedCount,
      drained: (one) => one.drainedCount,
      pause: (one) => formatMs(one.pauseMs),
    },
    empty: '  none',
    note: (one) => one.reason,
  })
}

function nameOf({ name, namespace }: SidecarRow): string {
  return namespace === 'default' ? name : `${name} (${namespace})`
}

function formatSource({ source, version }: Pick<Configuration, 'source' | 'version'>): string {
  return source === 'document' ? `version ${version}` : source
}

function omitted(count: number, what: string): string {
  return count > 0 ? `Not listed: ${count} ${what}.` : ''
}
