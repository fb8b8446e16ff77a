import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Rule } from '../alerts/api.ts'
import { stepAlerts, type AlertState } from './alerts.ts'
import { findUnsent, markNotified } from './notifications.ts'
import type { Point } from './readings.ts'
import { observeCatalog } from '../message-catalog.ts'

const minuteMs = 60_000
const rule: Rule = {
  name: 'hot',
  condition: 'heat > 5',
  for: '1m',
  severity: 'warning',
  missing: 'ignore',
  summary: '',
}
const empty: AlertState = { alerts: [], measures: new Map() }
const snapshotOf = (points: readonly Point[], isPartial = false, name = 'heat') => ({
  readings: [{ name, type: 'gauge', summary: '', unit: '', points } as const],
  isPartial,
})
const letters = {
  pending: 'p',
  firing: 'F',
  resolved: '',
  recovered: 'r',
  noData: 'n',
  ruleRemoved: 'x',
}

/**
 * One character per minute. `seen` is the input: a value, `-` for no series, `?` for unreadable
 * metrics, `x` for no rule. `states` is the state of the first alert. `sent` is what a webhook
 * receives, with `_` while it is unreachable.
 */
const scenarios: Readonly<
  Record<string, { seen: string; states: string; sent: string; rule?: Partial<Rule> }>
> = {
  'an alert fires after its duration, and firing and resolution are each sent once': {
    seen: '5999111',
    states: '.pFFFrr',
    sent: '..F..r.',
  },
  'a short spike does not fire': { seen: '919-9', states: 'p.p.p', sent: '.....' },
  'a flapping alert keeps firing': { seen: '9919191', states: 'pFFFFFF', sent: '.F.....' },
  'an alert that keeps firing is sent again': {
    seen: '9999999999999',
    states: 'pFFFFFFFFFFFF',
    sent: '.F.........F.',
  },
  'a series that disappears resolves as noData': {
    seen: '99------',
    states: 'pFFFFFFn',
    sent: '.F.....n',
  },
  'time without data does not count towards recovery': {
    seen: '99--11',
    states: 'pFFFFr',
    sent: '.F...r',
  },
  'no alert resolves while metrics cannot be read': {
    seen: '9?9???????1',
    states: 'ppFFFFFFFFF',
    sent: '..F........',
  },
  'a rule that matches no series raises an alert': {
    seen: '---11',
    states: 'ppFFr',
    sent: '..F.r',
    rule: { missing: 'alert' },
  },
  'the alert of an incident recovers when the incident is gone': {
    seen: '11---',
    states: 'pFFrr',
    sent: '.F.r.',
    rule: { condition: 'settee_incident > 0', missing: 'alert' },
  },
  'an alert resolves when its rule is removed': { seen: '99x', states: 'pFx', sent: '.Fx' },
  'a missed notification is sent later': { seen: '99991111', states: 'pFFFFrrr', sent: '___F___r' },
  'an alert that fired and resolved while the webhook was down is not sent': {
    seen: '99111',
    states: 'pFFrr',
    sent: '____.',
  },
  'a missed resolution is not sent if the alert fires again': {
    seen: '9911999',
    states: 'pFFrpFF',
    sent: '.F____F',
  },
}
for (const [name, { seen, states, sent, rule: own }] of Object.entries(scenarios)) {
  test(name, () => {
    let state = empty
    const actual = { states: '', sent: '' }
    for (const [minute, sign] of seen.split('').entries()) {
      const now = minute * minuteMs
      const points = /\d/.test(sign) ? [{ labels: {}, value: Number(sign) }] : []
      const snapshot = snapshotOf(points, sign === '?', own?.condition?.split(' ')[0])
      state = stepAlerts(state, sign === 'x' ? [] : [{ ...rule, ...own }], snapshot, now)
      const unsent =
        sent[minute] === '_' ? [] : findUnsent(state.alerts, 'chat', 10 * minuteMs, now)
      state = { ...state, alerts: markNotified(state.alerts, 'chat', unsent, now) }
      actual.states += spell(state.alerts.slice(0, 1))
      actual.sent += sent[minute] === '_' ? '_' : spell(unsent)
    }
    assert.deepEqual(actual, { states, sent })
  })
}

function spell(alerts: AlertState['alerts']): string {
  return alerts.map(({ state, ending }) => letters[ending ?? state]).join('') || '.'
}

test('alerts per rule are limited, the rest are counted, and existing alerts are kept', () => {
  const points = Array.from({ length: 1000 }, (_, i) => ({ labels: { id: `${i}` }, value: 9 }))
  const first = stepAlerts(empty, [rule], snapshotOf(points), 0)
  const second = stepAlerts(first, [rule], snapshotOf(points.toReversed()), minuteMs)
  assert.equal(spell(second.alerts), 'F'.repeat(51))
  assert.deepEqual(observeCatalog.identify(second.alerts.at(-1)!.message), {
    code: 'alerts.moreSeries',
    values: { count: '950' },
  })
  assert.equal(stepAlerts(second, [], snapshotOf([]), minuteMs).alerts.length, 50)
  const sent = { ...second, alerts: markNotified(second.alerts, 'chat', second.alerts, 0) }
  assert.equal(stepAlerts(sent, [], snapshotOf([]), minuteMs).alerts.length, 51)
})

test('alerts are sorted by state, then by severity', () => {
  const rules: Rule[] = [
    { ...rule, severity: 'critical' },
    { ...rule, name: 'warm', for: '0s' },
    { ...rule, name: 'fire', for: '0s', severity: 'critical' },
  ]
  const { alerts } = stepAlerts(empty, rules, snapshotOf([{ labels: {}, value: 20 / 3 }]), 0)
  assert.deepEqual(
    alerts.map((alert) => `${alert.rule} ${alert.value}`),
    ['fire 6.667', 'warm 6.667', 'hot 6.667'],
  )
})

test('an incident alert keeps firing while a new leader has not started its module', () => {
  const rules = [{ ...rule, condition: 'settee_incident > 0', for: '0s' }]
  const incidents = ['mq', 'tx'].map((module) => ({ labels: { module }, value: 1 }))
  let state = stepAlerts(empty, rules, snapshotOf(incidents, false, 'settee_incident'), 0)
  const snapshot = { ...snapshotOf([], true, 'settee_incident'), unstarted: ['mq'] }
  for (const minute of [1, 2, 3]) state = stepAlerts(state, rules, snapshot, minute * minuteMs)
  const firing = state.alerts.filter((alert) => alert.state === 'firing')
  assert.equal(firing.map(({ labels }) => labels['module']).join(), 'mq')
})
