/**
 * The life of alerts.
 *
 *     condition holds ─► pending ── for ──► firing ─┬─ has not held for a minute ─► resolved: recovered
 *                           │                       ├─ no data for five minutes ──► resolved: noData
 *          forgotten ◄── holds no more              └─ its rule is gone ──────────► resolved: ruleRemoved
 *
 * What is not known is never taken for fine: a rule that matches nothing has an alert for that, and
 * while metrics cannot be read, their alerts stay as they are.
 */
import { parseDuration } from '@settee/kit'
import type { Alert, Rule } from '../alerts/api.ts'
import { parseCondition } from './condition.ts'
import { measure, type Measures } from './measure.ts'
import { formatLabels, type Point, type Reading } from './readings.ts'

export interface AlertState {
  readonly alerts: readonly KeptAlert[]
  /** By condition. */
  readonly measures: ReadonlyMap<string, Measures>
}

export interface KeptAlert extends Omit<Alert, 'quietedBy'> {
  /** When each webhook was last told that it fires, until it is told of the end. */
  readonly toldAt: Readonly<Record<string, number>>
  /** Since when it looks as if it ended, and how. */
  readonly fading?: { readonly ending: keyof typeof fadeMs; readonly since: number } | undefined
}

/** What was seen at one instant. */
export interface Sight {
  readonly readings: readonly Reading[]
  /** Whether some could not be read. */
  readonly isPartial: boolean
  /** Modules that a new leader has not started yet: the lists say nothing of them. */
  readonly unstarted?: readonly string[]
}

/** Lists as metrics, with a 1 for each entry. What is not on a list is known to be over. */
export const listMetrics = { needs: 'settee_need', troubles: 'settee_trouble' } as const

/** An entry of such a list, which speaks for itself. */
export interface Entry extends Point, Pick<Alert, 'sentence' | 'page'> {}

/** So that neither what flaps nor a restart of the control plane is told as an end, in ms. */
const fadeMs = { recovered: 60_000, noData: 300_000 }
/** Least time without a series before that fires; SDKs report once a minute. In ms. */
const missingMs = 120_000
/** Further ones are one alert together. */
const maxAlertsPerRule = 50
/** Besides those whose end is still to be told. */
const maxResolved = 50
const maxSentenceLength = 500

/** Labels of the alerts that are about a rule itself. */
const noSeries = { series: 'none' }
const moreSeries = { series: 'more' }

type Finding = Pick<Alert, 'labels' | 'value' | 'sentence' | 'page'>

/** @param now in ms since the Unix epoch. */
export function stepAlerts(
  state: AlertState,
  rules: readonly Rule[],
  sight: Sight,
  now: number,
): AlertState {
  const open = Map.groupBy(
    state.alerts.filter((alert) => !isResolved(alert)),
    ({ rule }) => rule,
  )
  const measures = new Map<string, Measures>()
  const stepped = rules.flatMap((rule) => {
    const { condition, name } = rule
    const measured = measure(
      parseCondition(condition),
      state.measures.get(condition),
      sight.readings,
      now,
    )
    measures.set(condition, measured)
    return stepRule(rule, open.get(name) ?? [], measured, sight, now)
  })
  const orphans = state.alerts
    .filter((alert) => isFiring(alert) && !rules.some(({ name }) => name === alert.rule))
    .map((alert) => resolve(alert, 'ruleRemoved', now))
  const firing = new Map(stepped.filter(isFiring).map((alert) => [seriesOf(alert), alert]))
  const resolved = [...stepped, ...orphans, ...state.alerts]
    .filter(isResolved)
    .map((alert) => handOver(alert, firing.get(seriesOf(alert))))
    .toSorted(byUrgency)
    .filter(({ toldAt }, index) => index < maxResolved || Object.keys(toldAt).length > 0)
  return {
    measures,
    alerts: [...stepped.filter((alert) => !isResolved(alert)).toSorted(byUrgency), ...resolved],
  }
}

/** A webhook is owed an end until it has heard that the series fires again; then that one owes it. */
function handOver(ended: KeptAlert, again: KeptAlert | undefined): KeptAlert {
  if (again === undefined) return ended
  const owed = Object.entries(ended.toldAt).filter(([webhook]) => !(webhook in again.toldAt))
  return { ...ended, toldAt: Object.fromEntries(owed) }
}

function stepRule(
  rule: Rule,
  open: readonly KeptAlert[],
  measured: Measures,
  { isPartial, unstarted = [] }: Sight,
  now: number,
): readonly KeptAlert[] {
  const { metric } = parseCondition(rule.condition)
  const isList = Object.values<string>(listMetrics).includes(metric)
  const known = new Map(open.map((alert) => [formatLabels(alert.labels), alert]))
  const findings = findSeries(rule, measured, known)
  if (measured.size === 0 && rule.missing === 'alert' && !isList) {
    findings.push({
      labels: noSeries,
      value: null,
      sentence: `there is no data for ${rule.condition}`,
      page: '',
    })
  }
  const forMs = parseDuration('for', rule.for)
  const holding = findings.map((finding): KeptAlert => {
    const key = formatLabels(finding.labels)
    const { since = now, toldAt = {}, state: before } = known.get(key) ?? {}
    known.delete(key)
    const waitMs = finding.labels === noSeries ? Math.max(forMs, missingMs) : forMs
    const state = before === 'firing' || now - since >= waitMs ? 'firing' : 'pending'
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
  const others = [...known].flatMap(([key, alert]) => {
    const isAboutRule = [noSeries, moreSeries].some((labels) => formatLabels(labels) === key)
    const isKnown =
      isList ||
      (isAboutRule ? measured.size > 0 : !Number.isNaN(measured.get(key)?.value ?? Number.NaN))
    const isUnread = isList && unstarted.includes(alert.labels['module']!)
    if (isUnread || (!isKnown && isPartial)) return [{ ...alert, fading: undefined }]
    return isFiring(alert) ? [fade(alert, isKnown ? 'recovered' : 'noData', now)] : []
  })
  return [...holding, ...others]
}

/** The series for which the condition holds. Those that have an alert keep it, however many come. */
function findSeries(
  rule: Rule,
  measured: Measures,
  known: ReadonlyMap<string, unknown>,
): Finding[] {
  const { holds } = parseCondition(rule.condition)
  const all = [...measured].filter(([, { value }]) => !Number.isNaN(value) && holds(value))
  let room = maxAlertsPerRule - known.size
  const findings = all
    .filter(([key]) => known.has(key) || room-- > 0)
    .map(([, { point, value }]): Finding => {
      const { labels, sentence, page = '' }: Point & Partial<Entry> = point
      return sentence === undefined
        ? {
            value: Number.isInteger(value) ? value : Number(value.toPrecision(4)),
            sentence: rule.summary || rule.condition,
            labels,
            page,
          }
        : { value: null, sentence: sentence.slice(0, maxSentenceLength), labels, page }
    })
  const count = all.length - findings.length
  if (count > 0)
    findings.push({
      value: null,
      sentence: `it holds for ${count} more`,
      labels: moreSeries,
      page: '',
    })
  return findings
}

function fade(alert: KeptAlert, ending: keyof typeof fadeMs, now: number): KeptAlert {
  const fading = alert.fading?.ending === ending ? alert.fading : { ending, since: now }
  return now - fading.since >= fadeMs[ending] ? resolve(alert, ending, now) : { ...alert, fading }
}

function resolve(alert: KeptAlert, ending: Alert['ending'], now: number): KeptAlert {
  return { ...alert, state: 'resolved', resolvedAt: now, ending }
}

const states = ['firing', 'pending', 'resolved']

function byUrgency(one: KeptAlert, other: KeptAlert): number {
  return (
    states.indexOf(one.state) - states.indexOf(other.state) ||
    (other.resolvedAt ?? 0) - (one.resolvedAt ?? 0) ||
    Number(other.severity === 'critical') - Number(one.severity === 'critical') ||
    one.since - other.since
  )
}

export function isFiring({ state }: Pick<Alert, 'state'>): boolean {
  return state === 'firing'
}

function isResolved({ state }: KeptAlert): boolean {
  return state === 'resolved'
}

/** The same each time that a rule fires for a series. */
export function seriesOf({ rule, labels }: KeptAlert): string {
  return `${rule}{${formatLabels(labels)}}`
}

/** The same from its beginning to its end, and never again. */
export function idOf(alert: KeptAlert): string {
  return `${seriesOf(alert)}@${alert.since}`
}
