/** Shortens the status of a sidecar to the report for the control plane. */
import type { Traffic } from '@settee/boot/internal'
import { formatAddress } from '@settee/wire/internal'
import { reportLimits, type Configuration, type SidecarReport } from '../api.ts'
import type { ApplicationStatus } from '../application/status.ts'
import { describeAnswer } from '../core/answer.ts'
import type { SidecarStatus } from '../sidecar.ts'

const { maxTextLength, maxRows, maxShortRows } = reportLimits

export interface ProcessStatus {
  readonly configuration: Configuration
  readonly isDraining: boolean
  readonly traffic: Traffic
}

export function buildReport(status: SidecarStatus, own: ProcessStatus): SidecarReport {
  const { listeners, routes, endpoints, upgrade } = status
  const { configuration, isDraining, traffic } = own
  const unhealthy = endpoints.filter(({ state }) => state !== 'healthy')
  const healthy = endpoints.filter(({ state }) => state === 'healthy')
  const listedRoutes =
    routes.length <= maxRows
      ? routes
      : routes.toSorted((a, b) => b.failureCount - a.failureCount).slice(0, maxRows)
  return {
    generation: upgrade.generation,
    isDraining,
    configuration: {
      ...configuration,
      refusal: configuration.refusal && cut(configuration.refusal),
    },
    application: status.application ? describeApplication(status.application) : null,
    connectionCount: Object.values(status.connectionCounts).reduce((sum, one) => sum + one, 0),
    requestCount: traffic.callCount,
    failureCount: traffic.errorCount,
    listenerCount: listeners.length,
    routeCount: routes.length,
    endpointCount: endpoints.length,
    unhealthyEndpointCount: unhealthy.length,
    hasUpgradeFailed: upgrade.history.at(-1)?.outcome === 'failed',
    listeners: listeners
      .slice(0, maxShortRows)
      .map(({ name, host, port }) => cut({ name, address: formatAddress(host, port) })),
    routes: listedRoutes.map(({ to, ...route }) => {
      const names = to.map(({ upstream, weight }) => upstream + (to.length > 1 ? ` ${weight}` : ''))
      return cut({ ...route, to: route.answer ? describeAnswer(route.answer) : names.join(', ') })
    }),
    endpoints: [...unhealthy, ...healthy].slice(0, maxRows).map(cut),
    upgrades: upgrade.history
      .slice(-maxShortRows)
      .toReversed()
      .map(({ atMs: at, pauseMs, ...record }) =>
        cut({ ...record, at, pauseMs: Math.max(pauseMs, 0) }),
      ),
    upgradeProblem: cutText(upgrade.problem),
  }
}

function describeApplication(application: ApplicationStatus): SidecarReport['application'] {
  const { address, state, problem, services } = application
  return {
    health: address === '' && state === 'healthy' ? 'unchecked' : state,
    problem: cutText(problem || (services.find((one) => one.problem !== '')?.problem ?? '')),
    serviceCount: services.length,
    registeredCount: services.filter(({ isRegistered }) => isRegistered).length,
  }
}

/** Shortens each text of a row. */
function cut<Row extends object>(row: Row): Row {
  const entries = Object.entries(row).map(([key, value]: [string, unknown]) => [
    key,
    typeof value === 'string' ? cutText(value) : value,
  ])
  return Object.fromEntries(entries) as Row
}

function cutText(text: string): string {
  return (
    text.length <= maxTextLength ? text : `${text.slice(0, maxTextLength - 1)}…`
  ).toWellFormed()
}
