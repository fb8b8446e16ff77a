import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import { createApp, defineModule, http, type Incident, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { dynamicSettings } from '@settee/config'
import { config } from '@settee/config/internal/module'
import type { ResourceRow } from '@settee/guard/internal/api'
import { guard as guarded } from '@settee/guard/internal/module'
import { createManualClock, processLogger, type Logger } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilWith } from '@settee/test-support/until'
import { guard } from './guard-rules.ts'

const resource = '100% a+b/扣减'
const log: Logger = { ...processLogger, warn() {}, component: () => log }
const quiet = defineModule({ name: 'log', summary: '', create: () => ({ log }) })
const addressOf = (app: RunningApp, name: string) =>
  app.listeners.find((one) => one.name === name)?.address

async function start(t: TestContext, planeArgv: readonly string[], stockArgv: readonly string[]) {
  const clock = createManualClock(1_000_000)
  const dashboard = createServer((_request, response) => response.end()).listen(0, '127.0.0.1')
  await once(dashboard, 'listening')
  const sentinel = `--guard.sentinel-url=http://127.0.0.1:${(dashboard.address() as AddressInfo).port}`
  const plane = await startControlPlane(t, [quiet, config, guard, http({ port: 0 })], {
    argv: [sentinel, '--guard.sentinel-port=0', ...planeArgv],
    clock,
  })
  const { url } = plane
  const stock = await createApp({ name: 'stock' })
    .use(quiet)
    .use(guarded)
    .use(dynamicSettings)
    .start({ argv: ['--url', url, ...stockArgv], clock })
  const stop = async () => {
    await stock.stop()
    await plane.stop()
    dashboard.close().closeAllConnections()
  }
  t.after(stop)
  const get = async <Body>(path: string) => (await ask(url, `/api/v1${path}`)).json<Body>()
  const onPoll = () => {
    clock.advance(250)
    return ask(url, '/health')
  }
  const until = untilWith({ intervalMs: 0, onPoll })
  const command = async (name: string, fields = {}, headers = {}) => {
    await until(() => addressOf(plane, 'guard'))
    const body = String(new URLSearchParams(fields))
    return (
      await ask(`http://${addressOf(plane, 'guard')}`, `/${name}`, {
        method: 'POST',
        body,
        headers,
      })
    ).text
  }
  const call = (work: () => unknown = () => {}) => stock.context.guard(resource, work)
  return { plane, stock, stop, get, until, command, call }
}

test("a dashboard's rule with % and + applies, keeps rules that the dashboard cannot show, and survives restarts", async (t) => {
  const dir = createTemporaryFolder(t)
  const monitored = `--guard.flow=${JSON.stringify([{ resource, count: 9, monitor: true }])}`
  const { call, command, plane, stop } = await start(
    t,
    ['--data', dir, '--guard.sentinel-writes'],
    [monitored],
  )
  await call()
  assert.equal(await command('getRules?type=flow'), '[]')
  assert.equal(await command('metric?startTime=0'), `1000000|${resource}|1|0|1|0|0|0|0|0\n`)
  const data = JSON.stringify([{ resource, count: 0, limitApp: 'default' }])
  for (const one of [data, encodeURIComponent(data)]) {
    assert.equal(await command('setRules', { type: 'flow', data: one }), 'success')
    await assert.rejects(call(), /guard\.flow\[1\]/)
  }
  assert.match(plane.context.changes.list(1)[0]!.by, /^Sentinel dashboard/)
  assert.match(await command('setRules', { type: 'flow', data: '[{"count":1}]' }), /resource/)
  assert.match(await command('version', {}, { 'user-agent': 'Mozilla/5.0' }), /not for browsers/)
  assert.match(await command('getClusterMode'), /^Unknown command/)
  await stop()
  const again = await start(t, ['--data', dir], [])
  await assert.rejects(again.call(), /guard\.flow\[1\]/)
  assert.match(await again.command('setRules', { type: 'flow', data: '[]' }), /read-only/)
})

test('a breaker that stays open is shown with its rule, and is an incident until it closes', async (t) => {
  const rule = { resource, grade: 2, count: 0, minRequestAmount: 1, timeWindow: 5 }
  const { call, get, until } = await start(t, [], [`--guard.degrade=${JSON.stringify([rule])}`])
  const hasIncident = async (work?: () => unknown) => {
    await call(work).catch(() => {})
    return (await get<Incident[]>('/system/incidents')).some(({ kind }) => kind === 'openBreaker')
  }
  await until(() => hasIncident(() => assert.fail('down')))
  const row = await get<ResourceRow>(
    `/guard/applications/stock/resources/${encodeURIComponent(resource)}`,
  )
  assert.deepEqual([row.openCount, row.rule], [1, { kind: 'degrade', index: 0 }])
  await until(async () => !(await hasIncident()))
})

test('a rule that matches no resource gives a warning when it is published, and is an incident', async (t) => {
  const { plane, stock, get, until } = await start(t, [], [])
  stock.context.guard.around('shop.Stock:1.0.deduct', 'inbound', () => {})
  await until(async () => (await get<ResourceRow[]>('/guard/resources')).length > 0)
  const publish = async (...names: string[]) => {
    const values = { 'guard.flow': names.map((name) => ({ resource: name, count: 1 })) }
    const answer = await ask(addressOf(plane, 'http')!, '/api/v1/config/applications/stock/set', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ values, by: 'ada' }),
    })
    return answer.json<{ warnings?: string[] }>().warnings
  }
  const kinds = async () =>
    (await get<Incident[]>('/system/incidents')).map(({ kind }) => kind).join()
  const [typo, unknown, route] = (await publish('shop.stock.dedcut', 'x', 'GET /orders/:id'))!
  assert.match(route!, /matches no resource.* never behind httpMiddleware/)
  assert.match(typo!, /shop\.stock\.dedcut" matches no resource .* "shop\.Stock:1\.0\.deduct"\?$/)
  assert.match(unknown!, /for "x" matches no resource/)
  await until(async () => (await kinds()) === 'misnamedRule')
  assert.equal(await publish('shop.Stock.deduct'), undefined)
  await until(async () => (await kinds()) === '')
})

test('a lone surrogate in a resource name does not break the list of incidents', async (t) => {
  const rule = { resource: '\ud83d', grade: 2, count: 0, minRequestAmount: 1, timeWindow: 5 }
  const { stock, get, until } = await start(t, [], [`--guard.degrade=${JSON.stringify([rule])}`])
  await until(async () => {
    await stock.context.guard(rule.resource, () => assert.fail('down')).catch(() => {})
    return (await get<Incident[]>('/system/incidents')).some(({ kind }) => kind === 'openBreaker')
  })
})

test("Sentinel's ports answer only the configured peers", async (t) => {
  const { call, command } = await start(t, ['--guard.sentinel-peers=10.0.0.0/8, 127.0.0.2'], [])
  await call()
  assert.equal(await command('getRules?type=flow'), '127.0.0.1 is not in --guard.sentinel-peers')
  const argv = ['--guard.sentinel-url=http://127.0.0.1:2', '--guard.sentinel-peers=10.0.0.0/']
  await assert.rejects(startControlPlane(t, [config, guard], { argv }), {
    code: 'SETTEE_GUARD_BAD_OPTION',
  })
})
