import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { answer, ask, dial, startHttpServer, startManualServer } from '../../test/support/http1.ts'
import { startSidecar } from '../../test/support/sidecar.ts'

const forwarded = 'x-forwarded-for: 127.0.0.1\r\nx-forwarded-proto: http\r\n'
const chunkedHead = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
const sentChunkedHead = 'HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n'

/** Sends a request, and returns both connections once the upstream has its head. */
async function begin(t: TestContext, request: string) {
  const server = await startManualServer(t)
  const { port, sidecar } = await startSidecar(t, { upstreams: { shop: [server.port] } })
  const client = dial(t, port, request)
  const upstream = await server.accept()
  return { server, sidecar, client, upstream, head: await upstream.read() }
}

test('headers keep their bytes, and hop-by-hop headers are removed in both directions', async (t) => {
  const hopByHop = ['Keep-Alive: 1', 'TE: gzip', 'X-Secret: 1']
  const { client, upstream, head } = await begin(
    t,
    ask(
      'POST /a?b=/../%zz',
      'Connection: x-secret, Content-Length, host, TX_XID, upgrade',
      'Upgrade: h2c',
      'TX_XID: 10.0.0.1:8091:9007199254740993',
      ...hopByHop,
      'X-Forwarded-For: 10.1.1.1',
      'X-Name:  caf\xe9',
      'Content-Length: 2',
    ) + 'hi',
  )
  assert.equal(
    head + (await upstream.read('hi')),
    'POST /a?b=/../%zz HTTP/1.1\r\nHost: shop\r\nTX_XID: 10.0.0.1:8091:9007199254740993\r\n' +
      'X-Name:  caf\xe9\r\nContent-Length: 2\r\n' +
      'x-forwarded-for: 10.1.1.1, 127.0.0.1\r\nx-forwarded-proto: http\r\n\r\nhi',
  )
  const cookies = ['Set-Cookie: a', 'Set-Cookie: b']
  upstream.send(answer(200, 'ok', 'Connection: x-secret, content-length', ...hopByHop, ...cookies))
  assert.equal(await client.read('\nok'), answer(200, 'ok', ...cookies))
})

test('pipelined requests are answered in order, also around failures and after a half-close', async (t) => {
  const upstreams = { shop: [await startHttpServer(t, 'shop')] }
  const routes = [{ match: { path: { prefix: '/ok' } } }]
  const { port, sidecar } = await startSidecar(t, { upstreams, routes })
  const paths = Array.from({ length: 30 }, (_, i) => (i % 3 === 1 ? `/no${i}` : `/ok${i}`))
  const client = dial(t, port)
  client.socket.end(paths.map((path) => `${ask(`PUT ${path}`, 'Content-Length: 1')}x\r\n`).join(''))
  assert.deepEqual((await client.readAll()).match(/\/(?:no|ok)\d+/g), paths)
  const { endpoints, pendingCount, heldBytes } = sidecar.proxy.runtime
  assert.deepEqual([[...endpoints][0]!.connectionCount, pendingCount, heldBytes], [1, 0, 0])
})

test('chunks are written anew and trailers pass, when each byte arrives alone', async (t) => {
  const { client, upstream, head } = await begin(t, ask('POST /', 'Transfer-Encoding: Chunked'))
  assert.equal(
    head,
    `POST / HTTP/1.1\r\nHost: shop\r\n${forwarded}transfer-encoding: chunked\r\n\r\n`,
  )
  for (const [from, to, start, sentStart] of [
    [client, upstream, '', ''],
    [upstream, client, chunkedHead, sentChunkedHead],
  ] as const) {
    for (const byte of `${start}001;a="b"\r\nx\r\n0\r\nSum: 1\r\n\r\n`) {
      from.send(byte)
      await new Promise(setImmediate)
    }
    assert.equal(await to.read('Sum: 1\r\n\r\n'), `${sentStart}1\r\nx\r\n0\r\nSum: 1\r\n\r\n`)
  }
})

test('responses without a body leave both connections usable', async (t) => {
  const { client, upstream } = await begin(t, ask('HEAD /') + ask('GET /').repeat(4))
  for (const [sent, expected = sent] of [
    ['HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n'],
    ['HTTP/1.1 304 X\r\nContent-Length: 9\r\n\r\n'],
    ['HTTP/1.1 304\r\nTransfer-Encoding: chunked\r\n\r\n', 'HTTP/1.1 304\r\n\r\n'],
    ['HTTP/1.1 204 X\r\nContent-Length: 0\r\n\r\n'],
  ]) {
    upstream.send(sent!)
    assert.equal(await client.read(), expected)
    await upstream.read()
  }
})

test('a response that lasts until the close is chunked, and the client stays connected', async (t) => {
  const { client, upstream, server } = await begin(t, ask('GET /1') + ask('GET /2'))
  upstream.socket.end('HTTP/1.0 200 OK\r\n\r\nabc')
  assert.equal(await client.read('0\r\n\r\n'), `${sentChunkedHead}3\r\nabc\r\n0\r\n\r\n`)
  assert.match(await (await server.accept()).read(), /^GET \/2 /)
})

test('an HTTP/1.0 client gets neither chunks nor interim responses', async (t) => {
  const request = 'GET / HTTP/1.0\r\nConnection: Keep-Alive\r\nExpect: 100-continue\r\n\r\n'
  const { client, upstream, server, head } = await begin(t, request + request)
  assert.equal(head, `GET / HTTP/1.1\r\n${forwarded}host: 127.0.0.1:${server.port}\r\n\r\n`)
  upstream.send(`HTTP/1.1 103 X\r\n\r\n${answer(200)}`)
  assert.equal(await client.read(), answer(200, '', 'connection: keep-alive'))
  await upstream.read()
  upstream.send(`${chunkedHead}2\r\nab\r\n0\r\nSum: 1\r\n\r\n`)
  assert.equal(await client.readAll(), 'HTTP/1.1 200 OK\r\nconnection: close\r\n\r\nab')
})

test('a client can tell that a response was cut off', async (t) => {
  const modern = await begin(t, ask('GET /'))
  modern.upstream.socket.end(`${chunkedHead}2\r\nab\r\n`)
  assert.equal(await modern.client.readAll(), `${sentChunkedHead}2\r\nab\r\n`)
  const old = await begin(t, 'GET / HTTP/1.0\r\n\r\n')
  old.upstream.send(`${chunkedHead}2\r\nab\r\n`)
  await old.client.read('ab')
  old.upstream.socket.end()
  await old.client.readAll()
  assert.match(String(old.client.error), /ECONNRESET/)
})

test('the upstream decides about Expect', async (t) => {
  const request = ask('PUT /', 'Expect: 100-continue', 'Content-Length: 2')
  const { client, upstream } = await begin(t, request)
  upstream.send('HTTP/1.1 100 Continue\r\n\r\n')
  assert.equal(await client.read(), 'HTTP/1.1 100 Continue\r\n\r\n')
  client.send('hi')
  await upstream.read('hi')
  upstream.send(answer(201))
  assert.equal(await client.read(), answer(201))
  client.send(request)
  await upstream.read()
  upstream.send(answer(417))
  assert.equal(await client.readAll(), answer(417, '', 'connection: close'))
  assert.equal(await upstream.readAll(), '')
})

test('after an early refusal, the rest of the body is not taken for a request', async (t) => {
  const rest = ask('GET /hidden')
  const { client, upstream, server } = await begin(
    t,
    ask('PUT /', `Content-Length: ${rest.length}`),
  )
  client.socket.allowHalfOpen = true
  upstream.send(answer(413, 'no'))
  assert.equal(await client.readAll(), answer(413, 'no', 'connection: close'))
  client.socket.end(rest)
  await until(() => client.socket.closed)
  assert.deepEqual([await upstream.readAll(), server.peers.length], ['', 1])
})

test('after an early success, the upstream still gets the whole body', async (t) => {
  const { client, upstream, server } = await begin(t, `${ask('PUT /', 'Content-Length: 4')}ab`)
  upstream.send(answer(202))
  assert.equal(await client.read(), answer(202))
  client.send(`cd${ask('GET /next')}`)
  assert.equal(await upstream.readAll(), 'abcd')
  assert.match(await (await server.accept()).read(), /^GET \/next /)
})

test('a bad chunk ends both connections, and the upstream never gets a whole request', async (t) => {
  const { client, upstream } = await begin(t, ask('PUT /', 'Transfer-Encoding: chunked'))
  client.send(`2\r\nabXX0\r\n\r\n${ask('GET /hidden')}`)
  assert.match(await client.readAll(), /^HTTP\/1.1 400 .*connection: close.*a chunk does not/s)
  assert.doesNotMatch(await upstream.readAll(), /0\r\n|hidden/)
})

test('an invalid response gives 502', async (t) => {
  for (const response of [
    answer(200, 'a', 'Transfer-Encoding: chunked'),
    'HTTP/1.1 101 X\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n',
    `HTTP/1.1 200 OK\r\nA: ${'a'.repeat(70_000)}`,
  ]) {
    const { client, upstream } = await begin(t, ask('GET /'))
    upstream.send(response)
    assert.match(await client.read(), /^HTTP\/1.1 502 .*settee-error: SETTEE_MESH_BAD_RESPONSE/s)
  }
})

test('a surplus response never becomes the answer to the next request', async (t) => {
  const { client, upstream, server } = await begin(t, ask('GET /1') + ask('GET /2'))
  upstream.send(answer(200, 'first') + answer(200, 'surplus'))
  const second = await server.accept()
  await second.read()
  second.send(answer(200, 'second'))
  assert.equal(await client.read('second'), answer(200, 'first') + answer(200, 'second'))
  second.send(answer(408))
  await second.readAll()
})

test('events pass one by one, and the stream ends when the client leaves', async (t) => {
  const { client, upstream, sidecar } = await begin(t, ask('GET /events'))
  upstream.send('HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n')
  await client.read()
  for (const event of ['data: 1\n\n', 'data: 2\n\n']) {
    upstream.send(event)
    await client.read(event)
  }
  client.socket.end()
  await upstream.readAll()
  await client.readAll()
  assert.equal(sidecar.proxy.runtime.pendingCount, 0)
})

test('a WebSocket becomes a tunnel, with the bytes that follow each head', async (t) => {
  const request = ask('GET /chat', 'Connection: keep-alive, Upgrade', 'Upgrade: WebSocket')
  const { client, upstream, sidecar, head } = await begin(t, `${request}early`)
  const lines = 'Connection: Upgrade\r\nUpgrade: WebSocket\r\n\r\n'
  assert.ok(head.endsWith(lines))
  assert.equal(upstream.received, '')
  upstream.send(`HTTP/1.1 101 X\r\n${lines}\x81\x00`)
  assert.equal(await client.read('\x81\x00'), `HTTP/1.1 101 X\r\n${lines}\x81\x00`)
  assert.equal([...sidecar.proxy.runtime.connections][0]!.mobility, 'never')
  client.socket.end('late')
  assert.equal(await upstream.readAll(), 'earlylate')
  await until(() => sidecar.proxy.runtime.connections.size === 0)
})

test('after a refused upgrade, further bytes are routed as requests', async (t) => {
  const request = ask('GET /chat', 'Connection: upgrade', 'Upgrade: websocket')
  const { client, upstream } = await begin(t, request + ask('GET /../hidden'))
  upstream.send(answer(426))
  assert.match(await client.read('BAD_REQUEST'), /^HTTP\/1.1 426 .*HTTP\/1.1 400 /s)
  assert.equal(await upstream.readAll(), '')
})
