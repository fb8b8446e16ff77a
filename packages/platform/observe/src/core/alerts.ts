/**
 * The state machine of alerts.
 *
 *     condition holds ─► pending ── for ──► firing ─┬─ false for one minute ──────► resolved: recovered
 *                           │                       ├─ no data for five minutes ──► resolved: noData
 *            dropped ◄── condition false            └─ its rule was removed ──────► resolved: ruleRemoved
 *
 * Missing data never counts as healthy. A rule that matches no series can raise an alert for that,
 * and alerts keep their state while their metrics cannot be read.
 */
import { parseDuration } from '@settee/kit/internal'
import type { Alert, Rule } from '../alerts/api.ts'
import { parseCondition } from './condition.ts'
import { measure, type Measures } from './measure.ts'
import { formatLabels, type Point, type Reading } from './readings.ts'
import { observeCatalog } from '../message-catalog.ts'

export interface AlertState {
  readonly alerts: readonly StoredAlert[]
  /** The samples of each rule, by the text of its condition. */
  readonly measures: ReadonlyMap<string, Measures>
}

/** An alert as the journal stores it. */
export interface StoredAlert extends Omit<Alert, 'quietedBy' | 'isRecovering'> {
  /**
   * When each webhook was last notified that the alert fires. The entry is removed once the webhook
   * has received the resolution.
   *
   * @format
   */
  readonly toldAt: Readonly<Record<string, number>>
  /**
   * Set while the condition of a firing alert no longer holds or has no data. It records since
   * when, and the reason with which the alert will be resolved if nothing changes.
   */
  readonly fading?:
    | { readonly ending: keyof typeof resolveDelayMs; readonly since: number }
    | undefined
}

/** The input of one evaluation. */
export interface MetricsSnapshot {
  readonly readings: readonly Reading[]
  /** Whether some metrics could not be read. */
  readonly isPartial: boolean
  /** Modules that a new leader has not started yet. The list metrics have no entries for them. */
  readonly unstarted?: readonly string[]
}

/**
 * Pseudo-metrics that only alert rules can read. They have one series with the value 1 for each
 * open incident or module problem, so a missing series means that the incident or problem is
 * resolved.
 */
export const listMetrics = {
  incidents: 'settee_incident',
  problems: 'settee_module_problem',
} as const

/** An entry of a list metric. It has its own message, which replaces the summary of the rule. */
export interface ListEntry extends Point, Pick<Alert, 'message' | 'page'> {}

/**
 * The delay before an alert resolves, in ms. It prevents a flapping metric or a restarting process
 * from resolving the alert.
 */
const resolveDelayMs = { recovered: 60_000, noData: 300_000 }
/**
 * How long a rule must match no series before it fires an alert for missing data, in ms. SDKs
 * report once a minute.
 */
const noDataDelayMs = 120_000
/**
 * The maximum number of alerts per rule. Series beyond the limit are summarized in one additional
 * alert.
 */
const maxAlertsPerRule = 50
/**
 * The number of resolved alerts that are kept. Older resolved alerts are kept only until their
 * resolution has been sent.
 */
const maxResolved = 50
const maxMessageLength = 500

/** The labels of alerts that concern a rule as a whole. */
const noSeries = { series: 'none' }
const moreSeries = { series: 'more' }

type Finding = Pick<StoredAlert, 'labels' | 'value' | 'message' | 'page'>

/** Evaluates all rules once and returns the next state. `now` is in ms since the Unix epoch. */
export function stepAlerts(
  state: AlertState,
  rules: readonly Rule[],
  snapshot: MetricsSnapshot,
  now: number,
): AlertState {
  const openAlerts = Map.groupBy(
    state.alerts.filter((alert) => !isResolved(alert)),
    ({ rule }) => rule,
  )
  const measures = new Map<string, Measures>()
  const updatedAlerts = rules.flatMap((rule) => {
    const { condition, name } = rule
    const ruleMeasures = measure(
      parseCondition(condition),
      state.measures.get(condition),
      snapshot.readings,
      now,
    )
    measures.set(condition, ruleMeasures)
    return stepRule(rule, openAlerts.get(name) ?? [], ruleMeasures, snapshot, now)
  })
  const alertsOfRemovedRules = state.alerts
    .filter((alert) => isFiring(alert) && !rules.some(({ name }) => name === alert.rule))
    .map((alert) => resolve(alert, 'ruleRemoved', now))
  const firingBySeries = new Map(
    updatedAlerts.filter(isFiring).map((alert) => [seriesOf(alert), alert]),
  )
  const resolvedAlerts = [...updatedAlerts, ...alertsOfRemovedRules, ...state.alerts]
    .filter(isResolved)
    .map((alert) => dropSupersededResolution(alert, firingBySeries.get(seriesOf(alert))))
    .toSorted(byUrgency)
    .filter(({ toldAt }, index) => index < maxResolved || Object.keys(toldAt).length > 0)
  return {
    measures,
    alerts: [
      ...updatedAlerts.filter((alert) => !isResolved(alert)).toSorted(byUrgency),
      ...resolvedAlerts,
    ],
  }
}

/**
 * Drops the unsent resolution of `resolvedAlert` for each webhook that was already notified that
 * the same series is firing again. Such a webhook will receive the resolution of the new alert
 * instead.
 */
function dropSupersededResolution(
  resolvedAlert: StoredAlert,
  firingAlert: StoredAlert | undefined,
): StoredAlert {
  if (firingAlert === undefined) return resolvedAlert
  const pendingDeliveries = Object.entries(resolvedAlert.toldAt).filter(
    ([webhook]) => !(webhook in firingAlert.toldAt),
  )
  return { ...resolvedAlert, toldAt: Object.fromEntries(pendingDeliveries) }
}

function stepRule(
  rule: Rule,
  openAlerts: readonly StoredAlert[],
  ruleMeasures: Measures,
  { isPartial, unstarted = [] }: MetricsSnapshot,
  now: number,
): readonly StoredAlert[] {
  const { metric } = parseCondition(rule.condition)
  const isList = Object.values<string>(listMetrics).includes(metric)
  const alertsByLabels = new Map(openAlerts.map((alert) => [formatLabels(alert.labels), alert]))
  const findings = findSeries(rule, ruleMeasures, alertsByLabels)
  if (ruleMeasures.size === 0 && rule.missing === 'alert' && !isList) {
    findings.push({
      labels: noSeries,
      value: null,
      message: observeCatalog.format('alerts.noData', { condition: rule.condition }),
      page: '',
    })
  }
  const forMs = parseDuration('for', rule.for)
  const matchingAlerts = findings.map((finding): StoredAlert => {
    const key = formatLabels(finding.labels)
    const { since = now, toldAt = {}, state: previousState } = alertsByLabels.get(key) ?? {}
    alertsByLabels.delete(key)
    const waitMs = finding.labels === noSeries ? Math.max(forMs, noDataDelayMs) : forMs
    const state = previousState === 'firing' || now - since >= waitMs ? 'firing' : 'pending'
    return {
      rule: rule.name,
      state,
      severity: rule.severity,
      since,
      ...finding,
      resolvedAt: null,
      ending: null,
      toldAt,
    }
  })
  const unmatchedAlerts = [...alertsByLabels].flatMap(([key, alert]) => {
    const isAboutRule = [noSeries, moreSeries].some((labels) => formatLabels(labels) === key)
    const hasData =
      isList ||
      (isAboutRule
        ? ruleMeasures.size > 0
        : !Number.isNaN(ruleMeasures.get(key)?.value ?? Number.NaN))
    const isUnread = isList && unstarted.includes(alert.labels['module']!)
    if (isUnread || (!hasData && isPartial)) return [{ ...alert, fading: undefined }]
    return isFiring(alert) ? [resolveAfterDelay(alert, hasData ? 'recovered' : 'noData', now)] : []
  })
  return [...matchingAlerts, ...unmatchedAlerts]
}

/**
 * Finds the series for which the condition holds. When the limit on alerts is reached, series that
 * already have an alert take precedence.
 */
function findSeries(
  rule: Rule,
  ruleMeasures: Measures,
  alertsByLabels: ReadonlyMap<string, unknown>,
): Finding[] {
  const { holds } = parseCondition(rule.condition)
  const matchingSeries = [...ruleMeasures].filter(
    ([, { value }]) => !Number.isNaN(value) && holds(value),
  )
  let remainingSlots = maxAlertsPerRule - alertsByLabels.size
  const findings = matchingSeries
    .filter(([key]) => alertsByLabels.has(key) || remainingSlots-- > 0)
    .map(([, { point, value }]): Finding => {
      const { labels, message, page = '' }: Point & Partial<ListEntry> = point
      return message === undefined
        ? {
            value: Number.isInteger(value) ? value : Number(value.toPrecision(4)),
            message: rule.summary || rule.condition,
            labels,
            page,
          }
        : { value: null, message: message.slice(0, maxMessageLength), labels, page }
    })
  const count = matchingSeries.length - findings.length
  if (count > 0)
    findings.push({
      value: null,
      message: observeCatalog.format('alerts.moreSeries', { count }),
      labels: moreSeries,
      page: '',
    })
  return findings
}

function resolveAfterDelay(
  alert: StoredAlert,
  ending: keyof typeof resolveDelayMs,
  now: number,
): StoredAlert {
  const fading = alert.fading?.ending === ending ? alert.fading : { ending, since: now }
  return now - fading.since >= resolveDelayMs[ending]
    ? resolve(alert, ending, now)
    : { ...alert, fading }
}

function resolve(alert: StoredAlert, ending: Alert['ending'], now: number): StoredAlert {
  return { ...alert, state: 'resolved', resolvedAt: now, ending }
}

const stateOrder = ['firing', 'pending', 'resolved']

function byUrgency(one: StoredAlert, other: StoredAlert): number {
  return (
    stateOrder.indexOf(one.state) - stateOrder.indexOf(other.state) ||
    (other.resolvedAt ?? 0) - (one.resolvedAt ?? 0) ||
    Number(other.severity === 'critical') - Number(one.severity === 'critical') ||
    one.since - other.since
  )
}

export function isFiring({ state }: Pick<Alert, 'state'>): boolean {
  return state === 'firing'
}

function isResolved({ state }: StoredAlert): boolean {
  return state === 'resolved'
}

/** Identifies a rule and a series. It is the same each time the rule fires for that series. */
export function seriesOf({ rule, labels }: StoredAlert): string {
  return `${rule}{${formatLabels(labels)}}`
}

/** Identifies one alert from its start to its resolution. It is never reused. */
export function idOf(alert: StoredAlert): string {
  return `${seriesOf(alert)}@${alert.since}`
}
