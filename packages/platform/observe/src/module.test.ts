import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createApp, defineModule, http } from '@settee/boot'
import { defineContract, method, type Counter } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { observe } from './module.ts'
import { decodeProtobufSpans } from './store/otlp-protobuf.ts'

test('GET /metrics shows the metrics of modules and of Node', async (t) => {
  let sold: Counter | undefined
  const shop = defineModule({
    name: 'shop',
    summary: 'Sells.',
    create({ meter }) {
      sold = meter.counter('shop_sold_total', { summary: 'Articles sold.' })
      return {}
    },
  })
  const app = createApp({ name: 'shop' })
    .use(observe)
    .use(shop)
    .use(http({ port: 0 }))
  const running = await app.start()
  t.after(() => running.stop())
  sold!.add(3)
  const answer = await fetch(new URL('/metrics', running.listeners[0]!.address))
  const text = await answer.text()
  assert.equal(answer.headers.get('content-type'), 'text/plain; version=0.0.4; charset=utf-8')
  assert.match(text, /^shop_sold_total 3$/m)
  assert.match(text, /^nodejs_eventloop_lag_p99_seconds \d/m)
  assert.match(text, /^process_cpu_seconds_total \d/m)
  const open = await fetch(answer.url, { headers: { accept: 'application/openmetrics-text' } })
  assert.match(await open.text(), /\n# EOF\n$/)
})

test('if a token is set, GET /metrics requires it', async (t) => {
  const app = createApp({ name: 'shop' })
    .use(observe)
    .use(http({ port: 0 }))
  const running = await app.start({ argv: ['--token', 'secret'] })
  t.after(() => running.stop())
  const url = new URL('/metrics', running.listeners[0]!.address)
  assert.equal((await fetch(url)).status, 401)
  const authorization = 'Bearer secret'
  assert.equal((await fetch(url, { headers: { authorization } })).status, 200)
})

const storeApi = defineContract('test.Store', {
  size: method({ http: 'GET /size', summary: 'How much there is.' }),
})

test("spans go to the control plane's store, and continue the caller's trace", async (t) => {
  const requests: { readonly token: string | undefined; readonly body: Buffer }[] = []
  const collector = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray())
    requests.push({ token: request.headers.authorization, body })
    response.end()
  }).listen(0, '127.0.0.1')
  t.after(() => collector.close())
  await once(collector, 'listening')
  const { port } = collector.address() as AddressInfo
  const store = defineModule({
    name: 'observe',
    summary: 'A fake trace store.',
    api: storeApi,
    create: () => ({
      handlers: { size: () => 0 },
      listeners: [{ address: `http://127.0.0.1:${port}`, protocol: 'OTLP', connectionCount: 0 }],
    }),
  })
  const { url } = await startControlPlane(t, [store, http({ port: 0 })], {
    argv: ['--token', 'secret'],
  })
  const app = createApp({ name: 'shop', version: '1.0' })
    .use(observe)
    .use(http({ port: 0 }))
  const running = await app.start({ argv: ['--url', url, '--token', 'secret'] })
  const authorization = 'Bearer secret'
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`
  const overview = new URL('/api/v1/system/overview', running.listeners[0]!.address)
  assert.equal((await fetch(overview, { headers: { authorization, traceparent } })).status, 200)
  await running.stop()
  assert.equal(requests[0]?.token, authorization)
  const received: string[] = []
  decodeProtobufSpans(requests[0].body, {
    addSpan: (traceId, { parentId, kind, name }) => received.push(traceId, parentId, kind, name),
    addLog() {},
  })
  assert.deepEqual(received, [
    'a'.repeat(32),
    'b'.repeat(16),
    'server',
    'GET /api/v1/system/overview',
  ])
})
