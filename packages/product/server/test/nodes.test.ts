import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import {
  createApp,
  defineSettings,
  settingsOf,
  type App,
  type Overview,
  type RunningApp,
} from '@settee/boot'
import { ask, follow } from '@settee/test-support/http-client'
import { until } from '@settee/test-support/until'
import { TestCluster } from '@settee/test-support/test-cluster'
import { dynamicSettings } from '@settee/config'
import { sharePostgres } from '@settee/databases/shared'
import { systemClock } from '@settee/kit'
import { defineSaga, orchestrate, sagas } from '@settee/saga'
import { schedule } from '@settee/scheduler'
import { scheduler } from '@settee/scheduler/internal/module'
import { createControlPlane } from '../src/index.ts'
import { call, listenerAddressOf, quiet, startPair } from './support/nodes.ts'

const database = await sharePostgres()
after(() => database.stop())

test('a follower forwards API requests, and applications move to the leader', async (t) => {
  await using nodes = new TestCluster(database.url, createControlPlane())
  const [first, second] = await startPair(nodes)
  const roleAt = async (query: string) =>
    (await call<Overview>(second, `GET /system/overview${query}`)).node?.role
  assert.equal(await roleAt(''), 'leader')
  await until(async () => (await roleAt('?own=true')) === 'follower')
  const stream = await follow(listenerAddressOf(second), '/system/overview')
  await stream.until<Overview>('/system/overview', ({ node }) => node?.role === 'leader')

  const argv = [`--url=${listenerAddressOf(second)},${listenerAddressOf(first)}`]
  const app = await createApp({ name: 'shop' }).start({ argv })
  t.after(() => app.stop())
  const find = app.context.controlPlane.addressOf('job')
  await until(() => find().catch(() => {}))
  await first.stop()
  await stream.ended
  await nodes.leader()
  await until(async () => (await find().catch(() => {})) === listenerAddressOf(second, 'job'))
  assert.equal(await roleAt('?own=true'), 'leader')
  assert.deepEqual(nodes.failures, [])
})

const key = { ...quiet, 'config.key': 'k'.repeat(32) }
const shop = defineSettings('shop', {
  limit: { type: 'integer', default: 5, summary: 'Most pieces.' },
  payKey: { type: 'secret', default: '', summary: 'Signs payments.' },
})
const startShop = (node: RunningApp) =>
  createApp({ name: 'shop' })
    .use(dynamicSettings)
    .use(shop)
    .start({ argv: [`--url=${listenerAddressOf(node)}`, '--config.required', '--config.wait=1m'] })
const setPayKey = (node: RunningApp) =>
  call(node, 'POST /config/applications/shop/set', { values: { 'shop.payKey': 'hush' } })

test('settings, secrets and a rollout survive the loss of the leader; a follower has its own settings', async (t) => {
  await using nodes = new TestCluster(database.url, createControlPlane())
  const [first, second] = await startPair(nodes, key)
  const app = await startShop(second)
  t.after(() => app.stop())
  await setPayKey(second)
  await call(second, 'POST /config/applications/settee/set', { values: { 'job.max-jobs': 7 } })
  await until(() => second.context.settings.of(scheduler)['max-jobs'] === 7)

  const stranger = await nodes.start(2, { ...quiet, 'config.key': 'x'.repeat(32) })
  await until(async () =>
    JSON.stringify(await call(first, 'GET /cluster/nodes')).includes('another key'),
  )
  await stranger.stop()

  await call(second, 'POST /config/applications/shop/rollout', {
    values: { 'shop.limit': 9 },
    manual: true,
  })
  await first.stop()
  await nodes.leader()
  await call(second, 'POST /config/applications/shop/advance', { all: true })
  const late = await startShop(second)
  t.after(() => late.stop())
  const { limit, payKey } = settingsOf(late.context, shop)
  assert.deepEqual([limit, payKey.reveal()], [9, 'hush'])
  await call(second, 'POST /config/applications/shop/set', { values: { 'shop.limit': 2 } })
  await until(() => settingsOf(app.context, shop).limit === 2)
})

test('a node neither creates nor uses a key for secrets that the other nodes lack', async (t) => {
  await using nodes = new TestCluster(database.url, createControlPlane())
  const node = await nodes.start(0, quiet)
  const app = await startShop(node)
  t.after(() => app.stop())
  await assert.rejects(setPayKey(node), /the same --config.key on all nodes/)
  await writeFile(join(node.dataDir!, 'config.key'), 'k'.repeat(32))
  await assert.rejects(nodes.start(0, quiet), /set it to the content of/)
})

test('no firing is lost or repeated, and a saga continues, when a node whose clock is behind takes the lead', async () => {
  const plane = createControlPlane()
  const clocks = [{ ...systemClock, now: () => Date.now() + 3000 }, systemClock]
  const start: App['start'] = (options) => plane.start({ ...options, clock: clocks.shift()! })
  await using nodes = new TestCluster(database.url, { ...plane, start })
  const [first, second] = await startPair(nodes)
  const times: number[] = []
  const bank = { ...Promise.withResolvers<void>(), callCount: 0 }
  const payout = defineSaga<null>('payout').step('wire', {
    kind: 'retriable',
    async run() {
      bank.callCount++
      await bank.promise
    },
  })
  const each = { cron: '* * * * * ?', timeZone: 'UTC', catchUp: 'all', overlap: 'queue' } as const
  const app = await createApp({ name: 'billing' })
    .use(schedule('tick', each, async ({ scheduledAt }) => void times.push(+scheduledAt)))
    .use(orchestrate(payout))
    .start({ argv: [`--url=${listenerAddressOf(first)},${listenerAddressOf(second)}`] })
  await using stack = new AsyncDisposableStack()
  stack.defer(() => app.stop())
  stack.defer(bank.resolve)
  await sagas(app.context).start(payout, null, { id: 'one' })
  await until(() => times.length > 0 && bank.callCount > 0)

  // The first node is not stopped: it learns that it was deposed, and restarts its modules.
  const { id } = first.context.cluster!.self
  ;(second.context.cluster as unknown as { onClosed(node: object): void }).onClosed({ id })
  await until(() => first.context.cluster!.self.id !== id)
  const count = times.length
  await until(() => times.length >= count + 2)
  bank.resolve()
  await sagas(app.context).result(payout, 'one')
  assert.deepEqual(
    times,
    times.map((_at, index) => times[0]! + 1000 * index),
  )
  assert.deepEqual([bank.callCount, nodes.failures], [1, []])
})

test('a follower serves clients of Nacos, XXL-Job and OTLP, and only one node exports the state metrics', async () => {
  await using nodes = new TestCluster(database.url, createControlPlane())
  const all = {
    ...quiet,
    'nacos.enabled': 'true',
    'nacos.password': 'sesame',
    'xxl.enabled': 'true',
  }
  const [first, second] = await startPair(nodes, all)
  const send = (listener: string, path: string, body: string, type = 'json') =>
    ask(listenerAddressOf(second, listener).replace(/^(http:..)?/, 'http://'), path, {
      method: 'POST',
      headers: { 'content-type': `application/${type}` },
      body,
    })
  const form = 'x-www-form-urlencoded'
  const login = await send('nacos', '/nacos/v1/auth/login', 'username=nacos&password=sesame', form)
  const { accessToken } = login.json<{ accessToken: string }>()
  async function useAll(traceId: string): Promise<void> {
    const path = `/nacos/v1/cs/configs?accessToken=${encodeURIComponent(accessToken)}`
    assert.equal(
      (await send('nacos', path, `dataId=a&group=b&content=${traceId}`, form)).text,
      'true',
    )
    assert.match((await send('xxl', '/api/callback', '[]')).text, /"code":200/)
    const at = `${Date.now()}000000`
    const spans = [
      { traceId, spanId: 'b'.repeat(16), name: 'pay', startTimeUnixNano: at, endTimeUnixNano: at },
    ]
    const body = JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] })
    await until(async () => (await send('observe', '/v1/traces', body)).status === 200)
    await call(second, `GET /observe/traces/${traceId}`)
    await call(second, 'GET /guard/resources')
  }
  const ofState =
    /^settee_(job_jobs|config_documents|saga_blocked|tx_active|incidents|journal_bytes)\b/gm
  const countGauges = async () =>
    (await ask(listenerAddressOf(second), '/metrics')).text.match(ofState)?.length
  await useAll('1'.repeat(32))
  assert.equal(await countGauges(), undefined)
  await first.stop()
  await nodes.leader()
  await useAll('2'.repeat(32))
  assert.equal(await countGauges(), 6)
})

test('a trace that spans a takeover is complete', async () => {
  await using nodes = new TestCluster(database.url, createControlPlane())
  const [first, second] = await startPair(nodes)
  const traceId = '3'.repeat(32)
  async function send(digit: string): Promise<void> {
    const at = `${Date.now()}000000`
    const span = { traceId, spanId: digit.repeat(16), name: 'pay' }
    const spans = [{ ...span, startTimeUnixNano: at, endTimeUnixNano: at }]
    const body = JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] })
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    await until(
      async () =>
        (await ask(listenerAddressOf(second, 'observe'), '/v1/traces', request)).status === 200,
    )
  }
  await send('a')
  await first.stop()
  await nodes.leader()
  await send('b')
  await nodes.start(0, quiet)
  await until(async () => {
    const found = await call<{ spanCount: number }[]>(second, 'GET /observe/traces?name=pay')
    return found.length === 1 && found[0]!.spanCount === 2
  })
})

test('the second node of a new cluster is not ready before it has the queue', async () => {
  await using nodes = new TestCluster(database.url, createControlPlane())
  const [first] = await startPair(nodes, { ...quiet, 'mq.replica-timeout': '1m' })
  const copies = await call<{ state: string }[]>(first, 'GET /mq/replicas')
  assert.deepEqual(
    copies.map(({ state }) => state),
    ['complete', 'complete'],
  )
})
