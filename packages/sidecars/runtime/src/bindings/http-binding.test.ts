import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createCertificate } from '@settee/wire/internal/secure'
import { component, startEnvironment, type Received } from '../../test/support/runtime.ts'
import { daprService } from '../protocol/fields.ts'
import { bindingRequest, bindingResponse } from './messages.ts'

test('the HTTP binding', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const calls: Received[] = []
  const strayCalls: Received[] = []
  const other = await startHttpApp((received) => void strayCalls.push(received))
  const otherHost = `127.0.0.1:${other.address.port}`
  const { address } = await startHttpApp((received) => {
    calls.push(received)
    const name = received.path.slice('/api/'.length)
    if (name === 'away') return { status: 307, headers: { location: `http://${otherHost}/` } }
    if (name === 'moved') return { status: 303, headers: { location: '/api/new' } }
    if (name === 'loop') return { status: 307, headers: { location: '/api/loop' } }
    if (name === 'silent') return new Promise<undefined>(() => {})
    const body = name === 'long' ? 'x'.repeat(1025) : received.body
    return { status: name === 'missing' ? 404 : 201, headers: { 'x-order-id': '7' }, body }
  })
  const url = `http://127.0.0.1:${address.port}/api`
  const token = { securityToken: 'secret', securityTokenHeader: 'X-Token' }
  const { request, grpc } = await startRuntime('shop', {
    components: [
      component('bank', 'bindings.http', { url, maxResponseBodySize: '1Ki', ...token }),
      component('hasty', 'bindings.http', { url, responseTimeout: '20ms' }),
      {
        ...component('bus', 'unusable.bindings.kafka'),
        problem: 'bindings.kafka is not supported',
      },
      component('broken', 'bindings.http', { url: 'ftp://127.0.0.1' }),
      component('inbound', 'bindings.http', { url, direction: 'input' }),
    ],
  })
  const invoke = (operation: string, metadata = {}, name = 'bank', headers = {}) =>
    request('POST', `/v1.0/bindings/${name}`, { operation, metadata }, headers)

  await t.test(
    'data, headers and the trace reach the server, and its response returns',
    async () => {
      const data = '{"cents": 9007199254740993, "rate": 1.10}'
      const metadata = { path: '/orders?a=1', 'X-Shop': 's', lower: 'no', Host: otherHost }
      const traceId = '0af7651916cd43dd8448eb211c80319c'
      const response = await request(
        'POST',
        '/v1.0/bindings/bank',
        `{"Operation":"create","data":${data},"metadata":${JSON.stringify(metadata)}}`,
        { traceparent: `00-${traceId}-b7ad6b7169203331-01` },
      )
      assert.equal(await response.text(), data)
      assert.equal(response.headers.get('metadata.statusCode'), '201')
      const { method, path, headers } = calls.at(-1)!
      assert.deepEqual(
        [method, path, headers['x-shop'], headers['lower'], headers['x-token'], headers.host],
        ['POST', '/api/orders?a=1', 's', undefined, 'secret', `127.0.0.1:${address.port}`],
      )
      assert.match(String(headers['traceparent']), new RegExp(traceId))
    },
  )

  await t.test('over gRPC, bytes stay bytes and headers keep their usual case', async () => {
    const data = Buffer.of(0, 255, 10)
    const bytes = bindingRequest.encode({ name: 'bank', operation: 'put', data })
    const response = bindingResponse.decode(await grpc.unary(`${daprService}/InvokeBinding`, bytes))
    const { status, 'X-Order-Id': id } = response.metadata
    assert.deepEqual([Buffer.from(response.data), status, id], [data, '201 Created', '7'])
  })

  await t.test('a status other than 2xx is an error, unless errorIfNot2XX is false', async () => {
    for (const [errorIfNot2XX, status] of [
      ['', 500],
      ['false', 200],
    ] as const) {
      const response = await invoke('get', { path: 'missing', errorIfNot2XX })
      assert.deepEqual(
        [response.status, response.headers.get('metadata.statusCode')],
        [status, '404'],
      )
    }
  })

  await t.test('neither a path nor a redirect leaves the configured address', async () => {
    for (const path of [
      `//${otherHost}/`,
      `@${otherHost}`,
      `\\\\${otherHost}`,
      `http://${otherHost}`,
    ]) {
      assert.equal((await invoke('get', { path })).status, 200)
      assert.match(calls.at(-1)!.path, /^\/api\//)
    }
    for (const path of ['../admin', '%2e%2e/admin'])
      assert.equal((await invoke('get', { path })).status, 400)
    assert.match(await (await invoke('post', { path: 'away' })).text(), /another origin/)
    assert.deepEqual(strayCalls, [])
    await invoke('post', { path: 'moved' })
    assert.deepEqual([calls.at(-1)!.method, calls.at(-1)!.path], ['GET', '/api/new'])
  })

  await t.test('each refusal names its cause', async () => {
    for (const [response, expected] of [
      [invoke('get', { path: 'long' }), /raise maxResponseBodySize/],
      [invoke('get', { path: 'loop' }), /more than 10 redirects/],
      [invoke('get', { path: 'silent' }, 'hasty'), /responseTimeout/],
      [invoke('get', { 'X-A': 'a\r\nX-B: b' }), /Invalid character/],
      [invoke('list'), /no operation .*list/],
      [invoke('get', {}, 'broken'), /url of component .*broken/],
      [invoke('get', {}, 'inbound'), /only an input binding/],
      [invoke('create', {}, 'bus'), /bindings.kafka is not supported/],
      [invoke('get', {}, 'unknown'), /not found/],
      [invoke('post', {}, 'bank', { 'tx-xid': '127.0.0.1:8091:1' }), /a rollback cannot undo/],
    ] as const)
      assert.match(await (await response).text(), expected)
  })

  await t.test('the server is verified, and gets the certificate of the client', async () => {
    const issuer = createCertificate('authority', { isAuthority: true })
    const { cert, key } = createCertificate('127.0.0.1', { issuer })
    const client = createCertificate('shop', { issuer })
    const options = { cert, key, ca: issuer.cert, requestCert: true }
    const server = createServer(options, (_request, response) => response.end('ok'))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close().closeAllConnections())
    const secureUrl = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
    const trust = { MTLSRootCA: issuer.cert }
    const identity = { MTLSClientCert: client.cert, MTLSClientKey: client.key }
    const components = [{ ...trust, ...identity }, trust, identity].map((metadata, at) =>
      component(`tls${at}`, 'bindings.http', { url: secureUrl, ...metadata }),
    )
    const secure = await startRuntime('secure', { components })
    const responses = await Promise.all(
      components.map(({ name }) =>
        secure.request('POST', `/v1.0/bindings/${name}`, { operation: 'get' }),
      ),
    )
    assert.deepEqual(
      responses.map(({ status }) => status),
      [200, 500, 500],
    )
  })
})
