import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Rule } from '../alerts/api.ts'
import { stepAlerts, type AlertState } from './alerts.ts'
import { findNews, markTold } from './news.ts'
import type { Point } from './readings.ts'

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
const sightOf = (points: readonly Point[], isPartial = false, name = 'heat') => ({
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
 * A character a minute. `seen`: a value, `-` for no series, `?` for unreadable, `x` for no rule.
 * `states` is the first alert, `told` what a webhook hears, which at `_` does not listen.
 */
const scenarios: Readonly<
  Record<string, { seen: string; states: string; told: string; rule?: Partial<Rule> }>
> = {
  'fires after its time, and is told once each way': {
    seen: '5999111',
    states: '.pFFFrr',
    told: '..F..r.',
  },
  'a spike is forgotten': { seen: '919-9', states: 'p.p.p', told: '.....' },
  'what flaps keeps firing': { seen: '9919191', states: 'pFFFFFF', told: '.F.....' },
  'what lasts is told again': {
    seen: '9999999999999',
    states: 'pFFFFFFFFFFFF',
    told: '.F.........F.',
  },
  'a series that vanishes has not recovered': {
    seen: '99------',
    states: 'pFFFFFFn',
    told: '.F.....n',
  },
  'time without data is no time of recovery': { seen: '99--11', states: 'pFFFFr', told: '.F...r' },
  'nothing ends while nothing can be read': {
    seen: '9?9???????1',
    states: 'ppFFFFFFFFF',
    told: '..F........',
  },
  'a rule without any series says so': {
    seen: '---11',
    states: 'ppFFr',
    told: '..F.r',
    rule: { missing: 'alert' },
  },
  'a need that is gone is settled': {
    seen: '11---',
    states: 'pFFrr',
    told: '.F.r.',
    rule: { condition: 'settee_need > 0', missing: 'alert' },
  },
  'an alert ends with its rule': { seen: '99x', states: 'pFx', told: '.Fx' },
  'what was missed is told later': { seen: '99991111', states: 'pFFFFrrr', told: '___F___r' },
  'what came and went unheard is no news': { seen: '99111', states: 'pFFrr', told: '____.' },
  'an end is not told when it fires again': { seen: '9911999', states: 'pFFrpFF', told: '.F____F' },
}
for (const [name, { seen, states, told, rule: own }] of Object.entries(scenarios)) {
  test(name, () => {
    let state = empty
    const actual = { states: '', told: '' }
    for (const [minute, sign] of seen.split('').entries()) {
      const now = minute * minuteMs
      const points = /\d/.test(sign) ? [{ labels: {}, value: Number(sign) }] : []
      const sight = sightOf(points, sign === '?', own?.condition?.split(' ')[0])
      state = stepAlerts(state, sign === 'x' ? [] : [{ ...rule, ...own }], sight, now)
      const news = told[minute] === '_' ? [] : findNews(state.alerts, 'chat', 10 * minuteMs, now)
      state = { ...state, alerts: markTold(state.alerts, 'chat', news, now) }
      actual.states += spell(state.alerts.slice(0, 1))
      actual.told += told[minute] === '_' ? '_' : spell(news)
    }
    assert.deepEqual(actual, { states, told })
  })
}

function spell(alerts: AlertState['alerts']): string {
  return alerts.map(({ state, ending }) => letters[ending ?? state]).join('') || '.'
}

test('a flood is bounded and counted, and who has an alert keeps it', () => {
  const points = Array.from({ length: 1000 }, (_, i) => ({ labels: { id: `${i}` }, value: 9 }))
  const first = stepAlerts(empty, [rule], sightOf(points), 0)
  const second = stepAlerts(first, [rule], sightOf(points.toReversed()), minuteMs)
  assert.equal(spell(second.alerts), 'F'.repeat(51))
  assert.equal(second.alerts.at(-1)!.sentence, 'it holds for 950 more')
  assert.equal(stepAlerts(second, [], sightOf([]), minuteMs).alerts.length, 50)
  const told = { ...second, alerts: markTold(second.alerts, 'chat', second.alerts, 0) }
  assert.equal(stepAlerts(told, [], sightOf([]), minuteMs).alerts.length, 51)
})

test('what fires comes first, and of that what is critical', () => {
  const rules: Rule[] = [
    { ...rule, severity: 'critical' },
    { ...rule, name: 'warm', for: '0s' },
    { ...rule, name: 'fire', for: '0s', severity: 'critical' },
  ]
  const { alerts } = stepAlerts(empty, rules, sightOf([{ labels: {}, value: 20 / 3 }]), 0)
  assert.deepEqual(
    alerts.map((alert) => `${alert.rule} ${alert.value}`),
    ['fire 6.667', 'warm 6.667', 'hot 6.667'],
  )
})

test('what waits in a part is not over because a new leader has not started that yet', () => {
  const rules = [{ ...rule, condition: 'settee_need > 0', for: '0s' }]
  const needs = ['mq', 'tx'].map((module) => ({ labels: { module }, value: 1 }))
  let state = stepAlerts(empty, rules, sightOf(needs, false, 'settee_need'), 0)
  const sight = { ...sightOf([], true, 'settee_need'), unstarted: ['mq'] }
  for (const minute of [1, 2, 3]) state = stepAlerts(state, rules, sight, minute * minuteMs)
  const firing = state.alerts.filter((alert) => alert.state === 'firing')
  assert.equal(firing.map(({ labels }) => labels['module']).join(), 'mq')
})
