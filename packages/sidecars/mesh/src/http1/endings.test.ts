import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { test } from 'node:test'
import { TLSSocket } from 'node:tls'
import { until } from '@settee/test-support/until'
import { answer, ask, dial, Peer, startManualServer } from '../../test/support/http1.ts'
import { listenFor, startSidecar } from '../../test/support/sidecar.ts'
import { createAuthority } from '../../test/support/tls.ts'
import { poolOf } from './pool.ts'

test('a long poll whose client has left ends at the server, and is no failure', async (t) => {
  const server = await startManualServer(t)
  const routes = [{ retry: { isIdempotent: true } }]
  const { port, sidecar } = await startSidecar(t, { upstreams: { shop: [server.port] }, routes })
  const client = dial(t, port, ask('GET /next-task'))
  const upstream = await server.accept()
  await upstream.read()
  client.socket.destroy()
  await upstream.readAll()
  const { runtime } = sidecar.proxy
  await until(() => runtime.pendingCount + runtime.connections.size === 0)
  assert.deepEqual([runtime.traffic.errorCount, server.peers.length], [0, 1])
})

test('with ignoreHalfClose, the server does not see that the client has closed its side', async (t) => {
  const server = await startManualServer(t)
  const listener = { ignoresHalfClose: true }
  const { port, sidecar } = await startSidecar(t, { upstreams: { shop: [server.port] }, listener })
  const client = dial(t, port)
  client.socket.end(ask('GET /'))
  const upstream = await server.accept()
  await upstream.read()
  await until(() => [...sidecar.proxy.runtime.connections][0]!.link!.hasEnded)
  upstream.send(answer(200))
  assert.equal(await client.readAll(), answer(200))
  dial(t, port, ask('GET /on-the-same-connection'))
  await upstream.read()
})

test('over TLS too, an early response arrives although the upstream has reset the upload', async (t) => {
  const pem = createAuthority('ours').issue('shop')
  const server = createServer()
  const shop = { endpoints: [await listenFor(t, server)], tls: { ...pem, serverName: 'member' } }
  const { port, sidecar } = await startSidecar(t, { upstreams: { shop } })
  const client = dial(t, port, ask('PUT /', 'Content-Length: 99'))
  const [tcp] = (await once(server, 'connection')) as [Socket]
  const upstream = new Peer(new TLSSocket(tcp, { isServer: true, ...pem }))
  await upstream.read()
  await new Promise(setImmediate)
  const { connections, endpoints } = sidecar.proxy.runtime
  const [sending] = poolOf([...endpoints][0]!).connections
  // The proxy writes before it reads again, as it does during a fast upload.
  upstream.send(answer(413))
  tcp.resetAndDestroy()
  ;[...connections][0]!.link!.handler.onData(Buffer.from('x'), 1)
  sending!.link.flush()
  assert.match(await client.read(), / 413 /)
})

test('a connection cannot change to a protocol that carries requests past the routes', async (t) => {
  for (const [offered, chosen] of [
    ['h2c', 'h2c'],
    ['websocket, TLS/1.2', 'websocket'],
    ['websocket', 'HTTP/2.0'],
  ]) {
    const server = await startManualServer(t)
    const { port } = await startSidecar(t, { upstreams: { shop: [server.port] } })
    const client = dial(t, port, ask('GET /', 'Connection: upgrade', `Upgrade: ${offered}`))
    const upstream = await server.accept()
    assert.equal(/upgrade/i.test(await upstream.read()), offered === 'websocket')
    upstream.send(`HTTP/1.1 101 X\r\nConnection: upgrade\r\nUpgrade: ${chosen}\r\n\r\n`)
    assert.match(await client.read(), / 502 /)
  }
})
