import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createApp, defineModule, http, type TimelineEntry } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { startControlPlane } from '@settee/test-support/control-plane'
import type { Operation, ServiceMap, StoreState, Trace, TraceSummary } from './api.ts'
import { createLogs } from './log/logs.ts'
import { observeAll } from './store.ts'
import { otlpSpan, otlpSpans } from '../test/support/store/otlp.ts'

const traceId = '0a1b'.repeat(8)

test('spans from SDKs can be queried through the HTTP API', async (t) => {
  const app = createApp({ name: 'settee' })
    .use(observeAll)
    .use(http({ port: 0 }))
  const running = await startControlPlane(t, app, { argv: ['--observe.traces=false'] })
  const { addressOf } = running
  const send = async (service: string, ...spans: readonly object[]): Promise<void> => {
    const answer = await ask(addressOf('observe'), '/v1/traces', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(otlpSpans(service, spans)),
    })
    assert.equal(answer.status, 200, answer.text)
    assert.equal(answer.text, '{}')
  }
  const get = async <Body>(path: string): Promise<Body> => {
    const answer = await ask(addressOf('http'), `/api/v1/${path}`)
    assert.equal(answer.status, 200, answer.text)
    return answer.json<Body>()
  }
  await send(
    'order',
    otlpSpan({ traceId, id: '01', name: 'place', kind: 2, attributes: { order: 'order-42' } }),
    otlpSpan({ traceId, id: '02', parent: '01', name: 'debit', kind: 3, error: 'no money' }),
  )
  await send('account', otlpSpan({ traceId, id: '03', parent: '02', name: 'debit', kind: 2 }))

  const [summary] = await get<TraceSummary[]>('observe/traces?key=order-42')
  assert.deepEqual([summary!.traceId, summary!.services], [traceId, ['order', 'account']])
  const trace = await get<Trace>(`observe/traces/${traceId}`)
  assert.deepEqual(
    trace.spans.map(({ service, name, error }) => `${service} ${name} ${error}`.trim()),
    ['order place', 'order debit no money', 'account debit'],
  )
  const map = await get<ServiceMap>('observe/map')
  assert.deepEqual(
    map.calls.map(({ from, to, callCount, errorCount }) => [from, to, callCount, errorCount]),
    [['order', 'account', 1, 1]],
  )
  const operations = await get<Operation[]>('observe/operations?service=account')
  assert.deepEqual(
    operations.map(({ name, callCount, exampleTraceId }) => [name, callCount, exampleTraceId]),
    [['debit', 1, traceId]],
  )
  const store = await get<StoreState>('observe/store')
  assert.deepEqual([store.spanCount, store.otlpAddress], [3, addressOf('observe')])
  const timeline = await get<TimelineEntry[]>('system/find?key=order-42')
  assert.deepEqual(
    timeline.map(({ module, subject, page }) => [module, subject, page]),
    [['observe', 'order place', `/traces/${traceId}`]],
  )
  assert.equal((await ask(addressOf('http'), '/api/v1/observe/traces/1')).status, 404)
})

test('the store starts on another port if its port is in use', async (t) => {
  const collector = createServer().listen(0, '127.0.0.1')
  await once(collector, 'listening')
  t.after(() => collector.close())
  const { port } = collector.address() as AddressInfo
  const lines: string[] = []
  const log = createLogs({ service: 'settee', levels: 'warn', write: (line) => lines.push(line) })
  const app = createApp({ name: 'settee' })
    .use(defineModule({ name: 'log', summary: 'Listens.', create: () => ({ log }) }))
    .use(observeAll)
  const running = await startControlPlane(t, app, { argv: [`--observe.port=${port}`] })
  assert.match(lines.join(), /"component":"observe".*Until then, traces are received at/)
  const [{ address } = assert.fail()] = running.listeners
  assert.notEqual(address, `http://127.0.0.1:${port}`)
  assert.equal((await ask(address, '/v1/traces')).status, 405)
})

test('listening beyond loopback requires permission and a token, which senders must present', async (t) => {
  const app = createApp({ name: 'settee' }).use(observeAll)
  const argv = ['--observe.host=0.0.0.0']
  await assert.rejects(startControlPlane(t, app, { argv }), { code: 'SETTEE_WIRE_LISTEN_FAILED' })
  const remote = [...argv, '--allow-plaintext=all=10.0.0.0/8']
  await assert.rejects(startControlPlane(t, app, { argv: remote }), {
    code: 'SETTEE_HTTP_TOKEN_NEEDED',
  })
  const running = await startControlPlane(t, app, { argv: [...remote, '--token=secret'] })
  const address = running.listeners[0]!.address.replace('0.0.0.0', '127.0.0.1')
  const request = { method: 'POST', body: '{}' }
  const headers = { 'content-type': 'application/json' }
  assert.equal((await ask(address, '/v1/traces', { ...request, headers })).status, 401)
  const authorized = { ...headers, authorization: 'Bearer secret' }
  assert.equal((await ask(address, '/v1/traces', { ...request, headers: authorized })).status, 200)
})
