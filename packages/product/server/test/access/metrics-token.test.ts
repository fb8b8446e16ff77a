import assert from 'node:assert/strict'
import { test } from 'node:test'
import { http } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { authenticate } from '@settee/wire/internal'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { Socket } from 'node:net'
import { createApp } from '../../src/application.ts'
import { AccessSite, sharedToken } from '../support/access-site.ts'

const metricsToken = 'the-metrics-token-of-the-test'

async function statusOf(url: string, path: string, token: string, method = 'GET'): Promise<number> {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const body = method === 'GET' || method === 'DELETE' ? {} : { body: '{"by":"test"}' }
  return (await ask(url, path, { method, headers, ...body })).status
}

test('the metrics token opens /metrics of the control plane, and no other route or listener', async (t) => {
  const site = await AccessSite.start({ argv: [`--metrics-token=${metricsToken},the-old-one`] })
  t.after(() => site.stop())
  assert.equal(await statusOf(site.url, '/metrics', metricsToken), 200)
  assert.equal(await statusOf(site.url, '/metrics', 'the-old-one'), 200)
  assert.equal(await statusOf(site.url, '/metrics', sharedToken), 200)
  assert.equal(await statusOf(site.url, '/metrics', 'another'), 401)
  const { paths } = await site.get<{ paths: Record<string, object> }>('/openapi.json')
  assert.ok(Object.keys(paths).length > 100)
  for (const [path, methods] of Object.entries(paths)) {
    const target = `/api/v1${path.replace('/api/v1', '').replaceAll(/\{\w+\}/g, 'x')}`
    for (const method of Object.keys(methods))
      assert.equal(await statusOf(site.url, target, metricsToken, method.toUpperCase()), 401, path)
  }
  const others = ['/api/v1/events?follow=/system/overview', '/actuator/startup']
  for (const path of [...others, `/?token=${metricsToken}`])
    assert.equal(await statusOf(site.url, path, metricsToken), 401, path)
  const collector = `http://${site.controlPlane.addressOf('observe').replace('http://', '')}`
  assert.equal(await statusOf(collector, '/v1/metrics', metricsToken, 'POST'), 401)
  // The listeners of settings, the queue, jobs, state, xDS, RocketMQ and XXL-Job ask this function.
  assert.equal(authenticate(site.controlPlane.context, new Socket(), metricsToken), undefined)
  assert.doesNotMatch(JSON.stringify(await site.get('/access/policy')), new RegExp(metricsToken))
})

test("a service accepts its own metrics token and the control plane's, for /metrics only", async (t) => {
  const site = await AccessSite.start({
    only: 'registry',
    argv: [`--metrics-token=${metricsToken}`],
  })
  t.after(() => site.stop())
  const { token } = await site.createToken('order')
  const app = createApp({ name: 'order' }).use(http({ port: 0 }))
  const url = listenerAddressOf(await site.startApp(app, token, { argv: ['--metrics-token=own'] }))
  for (const one of [metricsToken, 'own']) {
    assert.equal(await statusOf(url, '/metrics', one), 200)
    assert.equal(await statusOf(url, '/api/v1/system/overview', one), 401)
  }
  assert.equal(await statusOf(url, '/metrics', 'another'), 401)
})

test('a metrics token is required even without a token, and must differ from the token', async (t) => {
  const site = await AccessSite.start({ only: 'registry', token: '', argv: ['--metrics-token=m'] })
  t.after(() => site.stop())
  assert.equal((await ask(site.url, '/metrics')).status, 401)
  assert.equal(await statusOf(site.url, '/metrics', 'm'), 200)
  const argv = ['--token=the-new-token,the-old-token', '--metrics-token=the-old-token']
  await assert.rejects(createApp({ name: 'order' }).start({ argv }), {
    code: 'SETTEE_BOOT_BAD_OPTION',
  })
})
