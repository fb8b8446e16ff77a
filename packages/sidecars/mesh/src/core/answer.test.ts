import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startDocument, upstreamAt } from '../../test/support/document.ts'
import { causeOf, openClient, wires } from '../../test/support/frames.ts'
import { answer, ask, dial, startManualServer } from '../../test/support/http1.ts'
import { assertFailure, dialHttp2, startManualHttp2 } from '../../test/support/http2.ts'
import { checkMeshDocument } from '../config/document.ts'
import { buildReport } from '../live/report.ts'

const documentOf = (...routes: object[]) => ({ listeners: { main: { address: 0, routes } } })
const plain = { ':method': 'POST', 'content-type': 'text/plain' }

test('a route answers in HTTP/1.1 and HTTP/2, within its rate limit', async (t) => {
  const responseHeaders = { set: { 'Content-Type': 'application/json' } }
  const { port, sidecar } = await startDocument(t, {
    ...documentOf(
      { path: '/a', respond: { status: 410, body: '"李"' }, responseHeaders },
      { name: 'none', path: '/none', respond: 200 },
      { path: { prefix: '/' }, respond: 204 },
    ),
    rules: { flow: [{ resource: 'none', count: 0 }] },
  })
  const client = dial(t, port, ask('HEAD /a') + ask('GET /a') + ask('GET /b') + ask('GET /none'))
  const head = 'HTTP/1.1 410 Gone\r\ncontent-type: application/json\r\ncontent-length: 5\r\n\r\n'
  const body = Buffer.from('"李"').toString('latin1')
  assert.equal(
    await client.read('429'),
    `${head}${head}${body}HTTP/1.1 204 No Content\r\n\r\nHTTP/1.1 429`,
  )
  const http2 = dialHttp2(t, port)
  assert.partialDeepStrictEqual(await http2.ask({ ...plain, ':path': '/a' }), {
    ':status': 410,
    'content-type': 'application/json',
    body: '"李"',
  })
  assert.partialDeepStrictEqual(await http2.ask({ ...plain, ':path': '/b' }), { ':status': 204 })
  assertFailure(await http2.ask(), '12', /ROUTE_REFUSED.*answers with 204/)
  const configuration = { source: 'file', version: 0, appliedAt: 0, refusal: null } as const
  const { traffic } = sidecar.proxy.runtime
  const report = buildReport(await sidecar.status(), { configuration, isDraining: false, traffic })
  assert.partialDeepStrictEqual(report.routes[0], {
    to: 'respond 410',
    answer: { kind: 'respond', status: 410 },
    requestCount: 3,
    failureCount: 0,
  })
})

test("an added content type replaces that of the route's answer (Envoy 33113)", async (t) => {
  const responseHeaders = { add: { 'Content-Type': 'text/html' } }
  const route = { path: '/', respond: { status: 404, body: '<p>' }, responseHeaders }
  const { port } = await startDocument(t, documentOf(route))
  const head = await dial(t, port, ask('GET /')).read()
  assert.deepEqual(head.match(/^content-type.*/gim), ['content-type: text/html'])
  const outcome = await dialHttp2(t, port).ask({ ...plain, ':path': '/' })
  assert.equal(outcome['content-type'], 'text/html')
})

test('a status from 400 is an error with the body as its message for every kind of call', async (t) => {
  const { port } = await startDocument(t, documentOf({ respond: { status: 403, body: 'use v2' } }))
  assertFailure(await dialHttp2(t, port).ask(), '7', /answers with 403: use v2$/)
  for (const wire of Object.values(wires)) {
    const response = await openClient(t, wire, port).send(wire.request(7))
    assert.deepEqual([wire.idOf(response), causeOf(response)], [7, 'ROUTE_REFUSED'])
    assert.ok(response.includes('use v2'))
  }
})

test('no request makes a redirect leave the configured host, or adds a header', async (t) => {
  const { port } = await startDocument(
    t,
    documentOf(
      { path: '/fixed', redirect: 'https://new.shop/a?b#c' },
      { path: { prefix: '/old' }, redirect: { prefix: '/', status: 308 } },
      { path: '/zh', redirect: '/李?q=é' },
      { path: { prefix: '/zh/' }, redirect: { prefix: '/李/' } },
      { path: '/p', redirect: { path: '/q', keepQuery: false } },
      { path: { prefix: '/host' }, redirect: { host: 'new.shop:8080' } },
      { host: { regex: '[a-z]*' }, redirect: { scheme: 'https' } },
    ),
  )
  const cases = [
    ['/fixed?x', '301 https://new.shop/a?b#c'],
    ['/old/a%2Fb;c?d=%20', '308 /a%2Fb;c?d=%20'],
    ['/old//other.test', '308 /other.test'],
    [String.raw`/old\other.test`, '308 /%5Cother.test'],
    ['//old/other.test', '400 undefined'],
    ['/old/%0d%0aSet-Cookie:a?"<', '308 /%0d%0aSet-Cookie:a?%22%3C'],
    ['/old../a', '400 undefined'],
    ['/p?x', '301 /q'],
    ['/zh', '301 /%E6%9D%8E?q=%C3%A9'],
    ['/zh/a', '301 /%E6%9D%8E/a'],
    ['/host@other.test', '301 //new.shop:8080/host@other.test'],
    ['//other.test/a', '301 https://shop/other.test/a'],
  ]
  const http2 = dialHttp2(t, port)
  for (const [target, expected] of cases) {
    const head = await dial(t, port, ask(`GET ${target}`)).read()
    assert.equal(`${head.slice(9, 12)} ${/^location: (.*)/m.exec(head)?.[1]}`, expected)
    const outcome = await http2.ask({ ...plain, ':path': target, ':authority': 'shop:80' })
    assert.equal(`${outcome[':status']} ${outcome['location']}`, expected)
  }
  assert.match(await dial(t, port, 'GET /other.test HTTP/1.0\r\n\r\n').read(), /^HTTP\/1.1 400/)
})

test('a route changes the headers of forwarded responses and of failures', async (t) => {
  const [server, server2] = [await startManualServer(t), await startManualHttp2(t)]
  const responseHeaders = {
    set: { 'Cache-Control': 'max-age=60', 'X-Powered-By': null },
    add: { 'set-cookie': ['b=2', 'c=3'] },
    remove: 'Server',
  }
  const { port } = await startDocument(t, {
    ...documentOf({ protocols: 'http', to: 'a', responseHeaders }, { to: 'b', responseHeaders }),
    upstreams: { a: upstreamAt(server.port), b: upstreamAt(server2.port) },
  })
  const client = dial(t, port, ask('GET /'))
  const upstream = await server.accept()
  await upstream.read()
  const hidden = ['SERVER: x', 'x-powered-by: y']
  upstream.send(
    answer(200, '', ...hidden, 'Set-Cookie: a=1', 'cache-control: a', 'Cache-Control: b'),
  )
  const added = ['cache-control: max-age=60', 'set-cookie: b=2', 'set-cookie: c=3']
  assert.equal(await client.read(), answer(200, '', 'Set-Cookie: a=1', ...added))
  client.send(ask('POST /'))
  await upstream.read()
  upstream.socket.destroy()
  const failure = await client.read()
  assert.match(failure, /^HTTP\/1.1 502.*no-store.*set-cookie: c=3/s)
  assert.doesNotMatch(failure, /max-age/)

  const http2 = dialHttp2(t, port)
  const pending = http2.ask(plain)
  const { stream } = await server2.accept()
  stream.resume().respond({ server: 'x', 'set-cookie': 'a=1', 'cache-control': 'a' })
  stream.end()
  const outcome = await pending
  assert.deepEqual(
    [outcome['server'], outcome['set-cookie'], outcome['cache-control']],
    [undefined, ['a=1', 'b=2', 'c=3'], 'max-age=60'],
  )
  const lost = http2.ask(plain)
  ;(await server2.accept()).stream.destroy(new Error('lost'))
  assert.partialDeepStrictEqual(await lost, { ':status': 502, 'set-cookie': ['b=2', 'c=3'] })
})

test('an answer that a protocol cannot carry, or that is unsafe, is refused in the file', () => {
  const path = '/a'
  const cases: [object, RegExp][] = [
    [{ respond: 200 }, /respond cannot apply to bolt, dubbo/],
    [{ redirect: '/b' }, /redirect cannot apply to bolt, dubbo/],
    [{ path, respond: 200, to: 'a' }, /to would have no effect/],
    [{ path, respond: 200, redirect: '/b' }, /redirect would have no effect/],
    [{ path, respond: 'pong' }, /must be a status, or \{status: 200, body: TEXT\}/],
    [{ path, respond: 200, responseHeaders: { add: { a: null } } }, /add\.a needs a value/],
    [{ path, respond: 101 }, /from 200 to 599/],
    [{ path, respond: { status: 204, body: 'a' } }, /has no body/],
    [{ path, redirect: { scheme: 'https' } }, /any host that a request names/],
    [{ path, redirect: '/a\r\nb: c' }, /must be an http or https URL/],
    [{ path, redirect: { prefix: '/b' } }, /has no path: \{prefix/],
    [{ path, redirect: { host: 'a/b' } }, /must be a host/],
    [{ path, redirect: { url: '/b', status: 200 } }, /must be 301/],
    [{ path, respond: 200, responseHeaders: { set: { a: 'b\nc: d' } } }, /control character/],
    [{ path, respond: 200, responseHeaders: { remove: 'Content-Length' } }, /cannot be changed/],
    [
      { protocols: 'bolt', respond: 404, responseHeaders: { remove: 'a' } },
      /applies to http, grpc/,
    ],
  ]
  for (const [route, message] of cases)
    assert.throws(() => checkMeshDocument(documentOf(route)), message)
  const listeners = { main: { address: 0, protocols: 'tcp', respond: 403 } }
  assert.throws(() => checkMeshDocument({ listeners }), /cannot apply to tcp/)
})
