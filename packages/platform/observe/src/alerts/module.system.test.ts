import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { defineModule, http, type Change } from '@settee/boot'
import { createManualClock } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { dialects } from './dialects.ts'
import { createLogs } from '../log/logs.ts'
import type { Metrics } from '../metrics/metrics.ts'
import { observeAll } from '../store.ts'
import { otlpSpan, otlpSpans } from '../../test/support/store/otlp.ts'
import { AlertMachine } from './alert-machine.ts'
import { alertsApi, type Alert } from './api.ts'
import { alerts } from './module.ts'
import { openReceiver } from '../../test/support/alerts/receiver.ts'

const dir = createTemporaryFolder(untilExit)
const hot = { name: 'hot', condition: 'heat > 5', for: '0s' }
const headers = { 'content-type': 'application/json' }

/** Starts a control plane with a gauge `heat`, a fake Slack and a manual clock. */
async function start(t: TestContext, data = '') {
  const clock = createManualClock(1_800_000_000_000)
  const slack = await openReceiver(t)
  const oven = { heat: (): number => 9 }
  const logged: string[] = []
  const log = createLogs({ service: '', levels: 'info', write: (line) => void logged.push(line) })
  const running = await startControlPlane(
    t,
    [
      defineModule({ name: 'log', summary: '', create: () => ({ log }) }),
      observeAll,
      alerts,
      http({ port: 0 }),
    ],
    {
      clock,
      argv: ['--observe.traces=false', `--data=${data}`, `--alerts.slack=${slack.url}`],
    },
  )
  const meter = running.context.meter as Metrics
  meter.gauge('heat', { summary: '' }, () => oven.heat())
  const [otlp, api] = running.listeners.map(({ address }) => address)
  let roundCount = 0
  return {
    slack,
    oven,
    logged,
    otlp,
    meter,
    clock,
    store: running.context.modules.find(({ module }) => module === observeAll)!.instance,
    system: async (what: string) =>
      JSON.parse(await (await fetch(`${api}/api/v1/system/${what}`)).text()),
    async call(this: void, name: string, request: Readonly<Record<string, unknown>> = {}) {
      const [method = '', path = ''] = alertsApi.methods[name as 'set'].http!.split(' ')
      const body = method === 'GET' ? null : JSON.stringify({ ...request, by: 'ada' })
      const answer = await fetch(
        `${api}/api/v1/alerts${path.replace(':name', String(request['name']))}`,
        { method, headers, body },
      )
      return JSON.parse(await answer.text())
    },
    /**
     * Runs evaluation rounds, and returns the messages that were sent, without their first line.
     */
    async rounds(this: void, count: number): Promise<string[]> {
      for (let i = 0; i < count; i++) {
        clock.advance(10_000)
        const done = `\nsettee_alerts_rounds_total ${++roundCount}\n`
        await until(() => meter.text().includes(done), { intervalMs: 0 })
      }
      return slack.requests.splice(0).map(({ body }) => JSON.parse(body).text.replace(/.*\n/, ''))
    },
  }
}

test('after a crash no notification is repeated, and the resolution is still sent', async (t) => {
  const first = await start(t, join(dir, 'first'))
  await first.call('set', hot)
  assert.deepEqual(await first.rounds(1), ['[WARNING] hot: heat &gt; 5 (9)'])
  await first.call('remove', { name: 'calls-slow' })
  // A copy of a running process's files is what a crash would leave.
  cpSync(join(dir, 'first/journal'), join(dir, 'second/journal'), { recursive: true })
  const second = await start(t, join(dir, 'second'))
  assert.deepEqual(await second.rounds(3), [])
  assert.doesNotMatch(JSON.stringify(await second.call('rules')), /calls-slow/)
  second.oven.heat = () => 1
  assert.deepEqual(await second.rounds(9), ['[RESOLVED] hot: heat &gt; 5 (was 9)'])
})

test('after a restart, the alert of an incident that has gone is recovering from the first round on', async (t) => {
  const first = await start(t, join(dir, 'failing'))
  first.slack.answer = (to) => to.writeHead(404).end()
  await first.call('set', hot)
  await first.rounds(20)
  cpSync(join(dir, 'failing/journal'), join(dir, 'restarted/journal'), { recursive: true })
  const { call, rounds, system } = await start(t, join(dir, 'restarted'))
  const findAlert = async () =>
    ((await call('list')) as Alert[]).find(({ rule }) => rule === 'needs-you')
  await rounds(1)
  assert.deepEqual(await system('incidents'), [])
  assert.partialDeepStrictEqual(await findAlert(), { state: 'firing', isRecovering: true })
  await rounds(6)
  assert.equal((await findAlert())!.ending, 'recovered')
})

test('alerts that still fire when a silence ends are sent in one message', async (t) => {
  const { call, rounds, otlp } = await start(t)
  const failed = otlpSpan({ traceId: 'a'.repeat(32), id: '1', name: 'pay', kind: 2, error: 'no' })
  await fetch(`${otlp}/v1/traces`, {
    method: 'POST',
    headers,
    body: JSON.stringify(otlpSpans('shop', [failed])),
  })
  await call('set', hot)
  await call('silence', { match: '*', until: '200s' })
  assert.deepEqual(await rounds(19), [])
  assert.equal((await call('list'))[0].quietedBy, '*')
  assert.match((await rounds(1))[0]!, /calls-fail: .* \(1\) service="shop"\n.* hot: /)
  assert.deepEqual(await call('quiets'), [])
})

test('a failing webhook raises an incident that ends on recovery, and its URL is never shown', async (t) => {
  const { call, rounds, slack, system, logged, meter } = await start(t)
  slack.answer = (to) => to.writeHead(404).end(`Cannot POST ${to.req.url}`)
  await call('set', hot)
  assert.equal((await call('test')).error.message, 'slack: HTTP 404 Cannot POST ***')
  assert.match((await call('test')).error.message, /just now/)
  assert.ok((await rounds(12)).length <= 6)
  const incidents = await system('incidents')
  assert.match(incidents[0].message, /^alerts do not reach "slack": HTTP 404/)
  assert.match(meter.text(), /^settee_alerts_webhook_failures{webhook="slack"} [3-9]$/m)
  assert.doesNotMatch(
    JSON.stringify([incidents, logged, await system('changes'), await call('webhooks')]),
    /s3cret/,
  )
  slack.answer = (to) => to.end('ok')
  assert.match(
    (await rounds(30))[0]!,
    /^\[CRITICAL\] open-incident: alerts do not.*\n\[WARNING\] hot/,
  )
  assert.deepEqual(await system('incidents'), [])
  assert.match(meter.text(), /^settee_alerts_webhook_failures{webhook="slack"} 0$/m)
})

test("a scrape gets the process's own metrics after 5 s if the store's thread is late", async (t) => {
  const { store, clock, otlp } = await start(t)
  await fetch(`${otlp}/v1/traces`, { method: 'POST', headers, body: '{}' })
  const scrape = () => store.texts!['/metrics']!('')
  assert.match((await scrape()).text, /settee_observe_store_refused_points_total/)
  const late = scrape()
  clock.advance(5000)
  const { text } = await late
  assert.match(text, /^heat 9$/m)
  assert.doesNotMatch(text, /settee_observe_store_refused_points_total/)
})

test('unreadable metrics raise an alert', async (t) => {
  const { call, oven, store } = await start(t)
  oven.heat = () => assert.fail('no sensor')
  await call('set', hot)
  assert.equal((await call('list'))[0].message, 'there is no data for heat > 5')
  await store.stop!()
  await call('set', hot)
  assert.match(JSON.stringify(await call('list')), /rules cannot be checked: the trace store/)
})

test('every change can be reverted, and an invalid request changes nothing', async (t) => {
  const { call, system } = await start(t)
  const night = { name: 'night', hours: '22:00-07:00', timeZone: 'Asia/Shanghai' }
  const readState = async () => new Set([...(await call('rules')), ...(await call('quiets'))])
  await call('set', { ...hot, name: 'first' })
  for (const [name, request] of [
    ['set', hot],
    ['set', { ...hot, name: 'calls-slow' }],
    ['remove', { name: 'needs-you' }],
    ['quiet', night],
    ['silence', { match: 'hot', until: '2h' }],
    ['unquiet', { name: 'alertname=hot' }],
    ['unquiet', night],
  ] as const) {
    const before = await readState()
    await call(name, request)
    assert.notDeepEqual(await readState(), before, name)
    const { undo }: Change = (await system('changes'))[0]
    await call(undo!.method, undo!.request)
    assert.deepEqual(await readState(), before, name)
    await call(name, request)
  }
  const before = await readState()
  for (const [name, request, message] of [
    ['set', { ...hot, condition: 'heat' }, /not a valid condition/],
    ['set', { ...hot, for: 'long' }, /a duration/],
    ['quiet', { ...night, timeZone: 'Mars' }, /time zone/],
    ['silence', { match: 'hto', until: '2h' }, /"hto" does not exist/],
    ['silence', { match: 'hot', until: '99d' }, /31 days/],
  ] as const) {
    assert.match((await call(name, request)).error.message, message)
  }
  assert.deepEqual(await readState(), before)
})

test('a snapshot contains all rows, including the removal of a built-in rule', () => {
  const [one, other] = [new AlertMachine(), new AlertMachine()]
  one.apply({ table: 'rules', key: 'calls-slow', row: null })
  one.apply({ table: 'quiets', key: '*', row: { name: '*', match: '*', endsAt: 1 } })
  other.apply({ table: 'rules', key: 'needs-you', row: null })
  other.restore(one.snapshot())
  assert.deepEqual(other.tables, one.tables)
})

test('stored names are converted when read, and the message of an alert keeps its stored name', () => {
  const conditions = {
    'settee_need{kind="settee_need"} > 0': 'settee_incident{kind="settee_need"} > 0',
    'settee_trouble > 0': 'settee_module_problem > 0',
    'settee_needs > 3': 'settee_incidents > 3',
    'rate(settee_gate_refused_total{reason="door",door!="tx"}[5m]) > 1':
      'rate(settee_admission_refused_total{reason="door",listener!="tx"}[5m]) > 1',
    'own_settee_need{name="settee_need"} > 0': 'own_settee_need{name="settee_need"} > 0',
  }
  const alert = { table: 'alerts', key: 'a', row: { rule: 'hot', sentence: 'too hot' } }
  const toRecords = (texts: string[]) => [
    ...texts.map((condition, key) => ({ table: 'rules', key: `${key}`, row: { condition } })),
    alert,
  ]
  const machine = new AlertMachine()
  machine.restore(Buffer.from(JSON.stringify(toRecords(Object.keys(conditions)))))
  assert.equal(machine.tables.alerts.get('a')!.message, 'too hot')
  const stored = JSON.parse(Buffer.from(machine.snapshot()).toString())
  assert.deepEqual(stored, toRecords(Object.values(conditions)))
})

test('a resolution is sent even if the alert fired and resolved again during a silence', async (t) => {
  const { call, rounds, oven } = await start(t)
  await call('set', hot)
  await rounds(1)
  await call('silence', { match: '*', until: '1h' })
  for (const heat of [1, 9, 1]) {
    oven.heat = () => heat
    await rounds(8)
  }
  await call('unquiet', { name: '*' })
  assert.deepEqual(await rounds(2), ['[RESOLVED] hot: heat &gt; 5 (was 9)'])
})

test('a module whose incidents() throws raises an alert, and other alerts still work', async (t) => {
  const { call, store } = await start(t)
  Object.assign(store, { incidents: () => assert.fail('a defect') })
  await call('set', hot)
  assert.match(
    JSON.stringify(await call('list')),
    /heat > 5.*incidents of module \\"observe\\" cannot be read/,
  )
})

test('rules fire for incidents and for the problems of modules', async (t) => {
  const { call, store } = await start(t)
  const incident = {
    id: 'a',
    kind: 'stuck',
    message: 'it is stuck',
    values: {},
    since: 0,
    page: '',
  }
  Object.assign(store, { incidents: () => [incident], notReadyReason: () => 'the disk is full' })
  await call('set', { ...hot, name: 'new-incident', condition: 'settee_incident > 0' })
  await call('set', { ...hot, name: 'new-problem', condition: 'settee_module_problem > 0' })
  const all: readonly Alert[] = await call('list')
  assert.deepEqual(all.map(({ rule, message }) => `${rule}: ${message}`).toSorted(), [
    'control-plane: the disk is full',
    'needs-you: it is stuck',
    'new-incident: it is stuck',
    'new-problem: the disk is full',
  ])
})

test('the built-in rule has its current name in chats, and its released name keeps working', async (t) => {
  const { call, rounds, store, system } = await start(t)
  const incident = {
    id: 'a',
    kind: 'stuck',
    message: 'it is stuck',
    values: {},
    since: 0,
    page: '',
  }
  Object.assign(store, { incidents: () => [incident] })
  assert.deepEqual(await rounds(8), ['[CRITICAL] open-incident: it is stuck'])
  const readAlert = async (): Promise<Alert> => (await call('list'))[0]
  for (const name of ['needs-you', 'open-incident']) {
    for (const match of [name, `alertname=${name}`]) {
      await call('silence', { match, until: '1h' })
      assert.equal((await readAlert()).quietedBy, 'alertname=needs-you')
      assert.deepEqual(await call('unquiet', { name: `alertname=${name}` }), [])
      const [removed, silenced] = await system('changes')
      assert.equal(removed.message, 'removed the mute "alertname=open-incident"')
      assert.match(silenced.message, /open-incident"$/)
    }
    const edited = await call('set', { ...hot, name, condition: 'settee_incident > 0' })
    assert.deepEqual([edited.name, edited.condition], ['needs-you', 'settee_incident > 0'])
  }
  const notification = { firingCount: 1, namespace: 'default', consoleUrl: '' }
  const alerts = [{ ...(await readAlert()), toldAt: {} }]
  const payload = JSON.stringify(dialects.webhook.encode({ ...notification, alerts }))
  assert.match(payload, /"alertname":"needs-you"/)
})
