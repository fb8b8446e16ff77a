import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:http2'
import { test } from 'node:test'
import { defineModule, http, type AppContext } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { TestCluster } from '@settee/test-support/test-cluster'
import { connectedInstancesOf } from '@settee/config/internal/module'
import { sharePostgres } from '@settee/databases/shared'
import { until } from '@settee/test-support/until'
import { transactions } from '@settee/tx'
import { addressOf, startTlsSite } from '../support/certificates.ts'
import { loginSettings, urlOf, Visitor } from '../support/login.ts'
import { createApp } from '../../src/application.ts'
import { createControlPlane } from '../../src/index.ts'
import { AccessSite, sharedToken } from '../support/access-site.ts'

const forApplications = ['/api/v1/system/overview', '/api/v1/discovery/services']
const forOperators = [
  '/api/v1/system/incidents',
  '/api/v1/access/tokens',
  '/api/v1/config/applications',
  '/api/v1/openapi.json',
  '/api/v1/events?follow=/system/overview',
  '/api/v1/registry/services',
  '/metrics',
  '/actuator/startup',
]

function headersOf(token: string): Record<string, string> {
  return { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) }
}

async function statusOf(url: string, path: string, token: string, body?: object): Promise<number> {
  const change = body && { method: 'POST', body: JSON.stringify(body) }
  return (await ask(url, path, { headers: headersOf(token), ...change })).status
}

async function assertIsApplication(url: string, token: string): Promise<void> {
  for (const path of forApplications) assert.equal(await statusOf(url, path, token), 200, path)
  for (const path of forOperators) {
    const { status, text } = await ask(url, path, { headers: headersOf(token) })
    assert.equal(status, 403, path)
    assert.match(text, /of the service .*order.* is not valid for the admin API/)
  }
  const request = { by: 'order', service: 'payment' }
  assert.equal(await statusOf(url, '/api/v1/access/tokens', token, request), 403)
}

for (const shared of [sharedToken, '']) {
  test(`a service's token opens only what applications need, ${shared ? 'with' : 'without'} a shared token`, async (t) => {
    const site = await AccessSite.start({ token: shared })
    t.after(() => site.stop())
    const { token, id } = await site.createToken('order')
    const sendSpans = () =>
      statusOf(`http://${addressOf(site, 'observe')}`, '/v1/traces', token, {})
    await assertIsApplication(site.url, token)
    assert.equal(await statusOf(site.url, '/api/v1/sharding/rules/none', token), 404)
    assert.equal(await sendSpans(), 200)

    const watchUrl = `${site.url}/api/v1/discovery/services/stock/watch`
    const watch = await fetch(watchUrl, { headers: headersOf(token) })
    assert.equal(watch.status, 200)
    await site.post(`/access/tokens/${id}/revoke`)
    await assert.rejects(watch.text())
    for (const path of [...forApplications, ...forOperators])
      assert.equal(await statusOf(site.url, path, token), 401, path)
    assert.equal(await sendSpans(), 401)
  })
}

test('a certificate opens what applications need while a rule names it', async (t) => {
  const { site, issue } = await startTlsSite(t)
  const order = issue('order')
  const [url, otlp] = [await order.tunnelTo('http'), await order.tunnelTo('observe')]
  const readStatuses = async () => [
    await statusOf(`http://${otlp}`, '/v1/traces', '', {}),
    await statusOf(`http://${url}`, forApplications[0]!, ''),
  ]
  await site.applyRules({ topics: { orders: { send: ['order'] } } })
  assert.deepEqual(await readStatuses(), [200, 200])
  await assertIsApplication(`http://${url}`, '')
  await site.applyRules({ topics: { orders: { send: ['other'] } } })
  assert.deepEqual(await readStatuses(), [401, 401])
})

test("a process's own token protects its HTTP port, and its revocation ends the connections", async (t) => {
  const site = await AccessSite.start()
  t.after(() => site.stop())
  const [own, other] = [await site.createToken('order'), await site.createToken('other')]
  const app = createApp({ name: 'order' }).use(http({ port: 0 }))
  const create = (ctx: AppContext) => {
    transactions(ctx, { beginTimeoutMs: 1000 })
    return {}
  }
  app.use(defineModule({ name: 'buyer', summary: 'Uses transactions.', create }))
  const order = await site.startApp(app, own.token, { argv: ['--log.level=off'] })
  const url = urlOf(order)
  const tokens = [own.token, other.token, sharedToken, '']
  const statuses = tokens.map((token) => statusOf(url, '/api/v1/system/incidents', token))
  assert.deepEqual(await Promise.all(statuses), [200, 401, 401, 401])

  const runTransaction = () => transactions(order.context).run({ name: 'buy' }, async () => 'done')
  assert.equal(await runTransaction(), 'done')
  const listApplications = () =>
    connectedInstancesOf(site.controlPlane.context).map(({ instance }) => instance.caller?.name)
  assert.ok(listApplications().includes('order'))
  await site.post(`/access/tokens/${own.id}/revoke`)
  await until(() => !listApplications().includes('order'))
  await assert.rejects(runTransaction())
})

test('a transaction begins although wrong proofs have suspended the checks', async (t) => {
  const site = await AccessSite.start()
  t.after(() => site.stop())
  const { token, id } = await site.createToken('order')
  const create = (ctx: AppContext) => {
    for (let i = 0; i < 60; i++)
      site.controlPlane.context.access.callerOfProof(`1.${id}.${'A'.repeat(86)}`, 'other')
    transactions(ctx, { beginTimeoutMs: 30_000 })
    return {}
  }
  const buyer = defineModule({ name: 'buyer', summary: 'Uses transactions.', create })
  const { context } = await site.startApp(createApp({ name: 'order' }).use(buyer), token, {
    argv: ['--log.level=off'],
  })
  assert.equal(await transactions(context).run({ name: 'buy' }, async () => 'done'), 'done')
})

test("an xDS client may use a service's token, until it is revoked", async (t) => {
  const site = await AccessSite.start({ argv: ['--xds.enabled=true', '--xds.port=0'] })
  t.after(() => site.stop())
  const { token, id } = await site.createToken('edge')
  function subscribe() {
    const session = connect(`http://${addressOf(site, 'xds')}`).on('error', () => {})
    t.after(() => session.destroy())
    const stream = session.request({
      ':method': 'POST',
      ':path': '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources',
      'content-type': 'application/grpc',
      authorization: `Bearer ${token}`,
    })
    const typeUrl = Buffer.from('type.googleapis.com/envoy.config.cluster.v3.Cluster')
    // A gRPC message with only field 4, the type.
    stream.write(Buffer.of(0, 0, 0, 0, typeUrl.length + 2, 0x22, typeUrl.length, ...typeUrl))
    return stream.on('error', () => {})
  }
  const stream = subscribe()
  await once(stream, 'data')
  await site.post(`/access/tokens/${id}/revoke`)
  await until(() => stream.destroyed)
  const [headers] = await once(subscribe(), 'response')
  assert.equal(headers['grpc-status'], '16')
})

test("a follower refuses a service's token too, also when the login is enabled", async () => {
  await using stack = new AsyncDisposableStack()
  const settings = { ...loginSettings(stack), 'registry.warm-up': '0' }
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  const nodes = stack.use(new TestCluster(database.url, createControlPlane()))
  await nodes.start(0, settings)
  const admin = await new Visitor(urlOf(await nodes.leader())).logIn()
  const second = await nodes.start(1, { ...settings, 'metrics-token': 'for-metrics' })
  const follower = urlOf(second)
  assert.equal(await statusOf(follower, '/metrics', 'for-metrics'), 200)
  for (const one of forApplications) assert.equal(await statusOf(follower, one, 'for-metrics'), 401)
  const created = await admin.ask('v1/access/tokens', { service: 'order' })
  const { token, id } = created.json<{ token: string; id: string }>()
  await until(async () => (await statusOf(follower, forApplications[1]!, token)) === 200)
  await assertIsApplication(follower, token)
  const otlp = second.listeners.find(({ name }) => name === 'observe')!.address
  assert.equal(await statusOf(otlp, '/v1/traces', token, {}), 200)

  const path = '/api/v1/discovery/services/order/instances'
  const lease = await ask(follower, `${path}/127.0.0.1:1`, {
    method: 'PUT',
    headers: headersOf(token),
    body: '{"ttlMs":300000}',
  })
  assert.equal(lease.status, 200, lease.text)
  const isListed = async () =>
    (await admin.ask('v1/discovery/services/order')).text.includes('127.0.0.1:1')
  await until(isListed)
  await until(async () => /"instanceCount":1/.test((await admin.ask('v1/access/tokens')).text))
  await admin.ask(`v1/access/tokens/${id}/revoke`, {})
  await until(async () => !(await isListed()))
})
