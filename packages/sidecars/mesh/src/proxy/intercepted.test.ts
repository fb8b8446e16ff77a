import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { answer, ask, dial, startManualServer } from '../../test/support/http1.ts'
import { dialHttp2 } from '../../test/support/http2.ts'
import { createCaller, schemes } from '../../test/support/rpc.ts'
import { listenFor, startSidecar } from '../../test/support/sidecar.ts'

/** Gives the sidecar each connection to the returned port as one that was meant for `port`. */
async function intercept(t: TestContext, port: number) {
  const upstreams = { original: { source: { kind: 'original', isLocal: false } as const } }
  const { sidecar } = await startSidecar(t, { upstreams })
  const arrival = { listener: 'main', remoteAddress: '127.0.0.1', destination: `127.0.0.1:${port}` }
  const closes = { count: 0 }
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true }, (socket) =>
    sidecar.proxy.accept(
      socket.once('close', () => closes.count++),
      arrival,
    ),
  )
  return { port: await listenFor(t, server), closes }
}

test('in each protocol, the connection closes when its destination has gone', async (t) => {
  const gone = createServer()
  const gonePort = await listenFor(t, gone)
  const { port, closes } = await intercept(t, gonePort)
  await once(gone.close(), 'close')
  assert.match(await dial(t, port, ask('GET /')).readAll(), /^HTTP\/1.1 503 .*connection: close/s)
  const { session } = dialHttp2(t, port)
  session.request({ ':path': '/' }).resume()
  await until(() => closes.count === 2)
  for (const [index, scheme] of schemes.entries()) {
    const { port, closes } = await intercept(t, gonePort)
    await assert.rejects(createCaller(t, scheme, port).pay(String(index)))
    await until(() => closes.count > 0)
  }
})

test('the client is told when its destination closes the connection', async (t) => {
  const server = await startManualServer(t)
  const client = dial(t, (await intercept(t, server.port)).port, ask('GET /'))
  const upstream = await server.accept()
  await upstream.read()
  upstream.send(answer(200, '', 'Connection: close'))
  assert.equal(await client.readAll(), answer(200, '', 'connection: close'))
})

test('a client reaches its own proxy with a URL, credentials and CONNECT', async (t) => {
  const server = await startManualServer(t)
  const request = ask('GET http://shop/a', 'Proxy-Authorization: Basic YQ==')
  const client = dial(t, (await intercept(t, server.port)).port, request + ask('CONNECT shop:443'))
  const proxy = await server.accept()
  assert.ok((await proxy.read()).startsWith(request.slice(0, -2)))
  assert.match(await proxy.send(answer(204)).read(), /^CONNECT shop:443 /)
  await client.read()
  proxy.send('HTTP/1.1 200 OK\r\n\r\nhello')
  await client.read('hello')
})
