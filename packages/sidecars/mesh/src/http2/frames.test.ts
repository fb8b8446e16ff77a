/** What only ends that write their own frames can send or see. */
import assert from 'node:assert/strict'
import { constants } from 'node:http2'
import { test, type TestContext } from 'node:test'
import { createManualClock } from '@settee/kit'
import { Ends } from '../../test/differential/http2/ends.ts'
import { settingIds, valueOf, type Stream } from '../../test/differential/http2/peer.ts'
import { startSidecar, testConfig, type TestConfig } from '../../test/support/sidecar.ts'
import { checkMeshDocument } from '../config/document.ts'

type Headers = Record<string, string | undefined>

const usualHead = { ':method': 'POST', ':scheme': 'http', ':path': '/', ':authority': 'shop' }
const toFields = (headers: Headers) =>
  Object.entries(headers).flatMap(([name, value]) => (value === undefined ? [] : { name, value }))

async function start(t: TestContext, changes: Partial<TestConfig> = {}) {
  const ends = new Ends(t, false)
  const arrived: Stream[] = []
  const config = { upstreams: { app: [await ends.listen({}, (one) => arrived.push(one))] } }
  const clock = createManualClock()
  const { port, sidecar } = await startSidecar(t, { ...config, ...changes }, { clock })
  const peer = ends.dial(port)
  /** `server` is undefined if the sidecar has answered by itself. */
  async function open(headers: Headers = {}) {
    const client = peer.openStream()
    client.sendFields(toFields({ ...usualHead, ...headers }))
    peer.flush()
    await ends.until(() => arrived.length > 0 || client.isClosed || client.received.hasEnded)
    return { client, server: arrived.pop()! }
  }
  async function reload(limits: TestConfig['limits'] & {}) {
    await sidecar.configure(testConfig({ ...config, limits }))
    clock.advance(1000)
  }
  return { ends, peer, open, reload }
}

test('an authority may be any gRPC target, unless its hosts have different routes', async (t) => {
  const route = (host: string) => ({ match: { host }, setHeaders: { 'x-route': host } })
  const { open } = await start(t, { routes: [route('admin'), route('[::1]'), {}] })
  for (const [headers, expected] of [
    [{ ':authority': '10.0.0.5:80,10.0.0.6:80' }, undefined],
    [{ ':authority': 'services%2Fadmin' }, undefined],
    [{ ':authority': 'Admin.:grpc' }, 'admin'],
    [{ ':authority': '%61dmin' }, 'admin'],
    [{ ':authority': 'admin:1,admin:2' }, 'admin'],
    [{ ':authority': '[::1]:grpc' }, '[::1]'],
    [{ ':authority': undefined, host: 'admin' }, 'admin'],
    [{ ':authority': 'admin', host: 'ADMIN:80' }, 'admin'],
  ] as const) {
    const { head } = (await open(headers)).server.received
    const seen = ['x-route', ':authority'].map((name) => valueOf(head, name))
    assert.deepEqual(seen, [expected, headers[':authority']])
  }
  const manyHosts = Array.from({ length: 300 }, (_, index) => `h${index}`).join(',')
  for (const headers of [
    { ':authority': 'shop,admin' },
    { ':authority': 'shop', host: 'admin' },
    { ':authority': manyHosts },
  ]) {
    const { client, server } = await open(headers)
    assert.deepEqual([valueOf(client.received.head, ':status'), server], ['400', undefined])
  }
})

test('routes and the server read a value with spaces around it alike', async (t) => {
  const routes = [{ match: { headers: { 'x-tenant': 'a' } } }]
  const { server } = await (await start(t, { routes })).open({ 'x-tenant': '\ta ' })
  assert.equal(valueOf(server.received.head, 'x-tenant'), 'a')
})

test('the scheme of a client behind a TLS terminator stays', async (t) => {
  const { server } = await (await start(t)).open({ ':scheme': 'https' })
  assert.equal(valueOf(server.received.head, ':scheme'), 'https')
})

test('a WebSocket is sent back to HTTP/1.1 if the upstream has no extended CONNECT', async (t) => {
  const { ends, peer, open } = await start(t)
  await ends.until(() => peer.remoteSettings !== undefined)
  const { client, server } = await open({ ':method': 'CONNECT', ':protocol': 'websocket' })
  assert.deepEqual([client.abort, server], [constants.NGHTTP2_HTTP_1_1_REQUIRED, undefined])
})

test('CONNECT needs a route that names it', async (t) => {
  const routes = [{ match: { method: 'CONNECT', host: 'bank' } }, {}]
  const { open } = await start(t, { routes })
  const head = { ':method': 'CONNECT', ':scheme': undefined, ':path': undefined }
  const refused = await open({ ...head, ':authority': 'shop:443' })
  assert.equal(valueOf(refused.client.received.head, ':status'), '501')
  const { server } = await open({ ...head, ':authority': 'bank:443' })
  assert.equal(valueOf(server.received.head, ':authority'), 'bank:443')
})

test('an upload that is reset after an early response does not look complete', async (t) => {
  const { ends, peer, open } = await start(t)
  const { client, server } = await open()
  server.sendFields(toFields({ ':status': '202' }), { endsStream: true })
  server.peer.flush()
  await ends.until(() => client.received.hasEnded)
  client.sendData(Buffer.from('half'))
  client.reset(constants.NGHTTP2_NO_ERROR)
  peer.flush()
  await ends.until(() => server.isClosed)
  assert.deepEqual([server.received.hasEnded, server.abort], [false, constants.NGHTTP2_CANCEL])
})

test('a gRPC request may have trailers, also empty, repeated and never-indexed ones', async (t) => {
  const { ends, peer, open } = await start(t)
  const secret = (value: string) => ({ name: 'x-secret', value, isNeverIndexed: true })
  for (const trailers of [[], [secret('a'), secret('b')]]) {
    const { client, server } = await open({ 'content-type': 'application/grpc' })
    client.sendFields(trailers, { endsStream: true })
    peer.flush()
    await ends.until(() => server.received.hasEnded || server.isClosed)
    assert.deepEqual([server.received.hasEnded, server.received.trailers ?? []], [true, trailers])
  }
})

test('the empty DATA frames of a server do not use up its connection', async (t) => {
  const { ends, open } = await start(t)
  const { client, server } = await open()
  server.sendFields(toFields({ ':status': '200' }))
  for (let count = 0; count < 1100; count++) server.sendData(Buffer.alloc(0))
  server.sendData(Buffer.from('end'), { endsStream: true })
  server.peer.flush()
  await ends.until(() => client.received.hasEnded || client.isClosed)
  assert.equal(Buffer.concat(client.received.chunks).toString(), 'end')
})

test('both sides get the configured windows, and a reload changes those of open connections', async (t) => {
  const limits = { http2StreamWindowBytes: 200_000, http2ConnectionWindowBytes: 300_000 }
  const { ends, peer, open, reload } = await start(t, { limits })
  const { client, server } = await open()
  const peers = [peer, server.peer]
  const untilWindows = (streamBytes: number, connectionBytes: number) =>
    ends.until(() =>
      peers.every((one) => one.streamWindow === streamBytes && one.window === connectionBytes),
    )
  assert.equal(peer.remoteSettings!.get(settingIds.initialWindow), 200_000)
  await untilWindows(200_000, 300_000)
  await reload({ http2StreamWindowBytes: 1_000_000, http2ConnectionWindowBytes: 1_000_000 })
  await untilWindows(1_000_000, 1_000_000)

  // The windows shrink below what both ends have just sent.
  const body = Buffer.alloc(1_500_000)
  server.sendFields(toFields({ ':status': '200' }))
  for (const stream of [client, server]) stream.sendData(body)
  for (const one of peers) one.flush()
  await reload({ http2StreamWindowBytes: 65_535, http2ConnectionWindowBytes: 65_535 })
  await ends.until(() => [client, server].every((one) => one.received.sizeBytes === body.length))
  for (const one of peers) assert.ok(one.streamWindow === 65_535 && one.window <= 65_535)
})

test("the connection's window is at least that of a stream", () => {
  const read = (limits: object) =>
    checkMeshDocument({
      listeners: { main: { address: '127.0.0.1:0', routes: [{ to: 'app' }] } },
      upstreams: { app: ['127.0.0.1:1'] },
      limits,
    }).config.limits.http2ConnectionWindowBytes
  assert.deepEqual([read({}), read({ http2StreamWindowBytes: '16MiB' })], [2 ** 22, 2 ** 24])
  for (const limits of [
    { http2StreamWindowBytes: 65_534 },
    { http2StreamWindowBytes: '257MiB' },
    { http2StreamWindowBytes: '2MiB', http2ConnectionWindowBytes: '1MiB' },
  ]) {
    assert.throws(() => read(limits), { code: 'SETTEE_MESH_BAD_CONFIG' })
  }
})
