import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { dial } from '../../test/support/http1.ts'
import { listenFor, startSidecar, testConfig } from '../../test/support/sidecar.ts'

const listener = { protocols: ['tcp'] } as const
const hashOf = (bytes: Buffer): string => createHash('sha1').update(bytes).digest('hex')
// A health probe closes without reading the greeting, which resets the connection.
const greeter = (name: string) => createServer((socket) => socket.on('error', () => {}).end(name))

test('plain TCP carries large streams and a half-close in both directions', async (t) => {
  const echo = await listenFor(
    t,
    createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket)),
  )
  const { port, sidecar } = await startSidecar(t, { upstreams: { echo: [echo] }, listener })
  const sent = randomBytes(12 * 2 ** 20)
  const socket = connect(port, '127.0.0.1').end(sent)
  assert.equal(hashOf(await buffer(socket)), hashOf(sent))
  await until(
    () => sidecar.proxy.runtime.connections.size + sidecar.proxy.runtime.pendingCount === 0,
  )
})

test('a client that does not read stops the upstream, and the proxy holds little', async (t) => {
  const sent = Buffer.alloc(64 * 2 ** 20)
  const source = await listenFor(
    t,
    createServer((socket) => socket.on('error', () => {}).end(sent)),
  )
  const { port, sidecar } = await startSidecar(t, { upstreams: { source: [source] }, listener })
  const socket = connect(port, '127.0.0.1').pause()
  const link = () => [...sidecar.proxy.runtime.connections][0]?.link
  await until(() => link()?.isCongested === true)
  for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate)
  assert.ok(link()!.backlogBytes < 2 ** 20)
  assert.equal((await buffer(socket)).length, sent.length)
})

test('a connection goes to another endpoint if one refuses it', async (t) => {
  const stopped = greeter('stopped')
  const endpoints = [await listenFor(t, stopped), await listenFor(t, greeter('running'))]
  const upstreams = { db: { endpoints, balancing: 'roundRobin' as const } }
  const { port, sidecar } = await startSidecar(t, { upstreams, listener })
  await once(stopped.close(), 'close')
  for (let i = 0; i < 4; i++) assert.equal(await text(connect(port, '127.0.0.1')), 'running')
  const states = async () => (await sidecar.status()).endpoints.map(({ state }) => state).join()
  assert.equal(await states(), 'unhealthy,healthy')
  stopped.listen(endpoints[0], '127.0.0.1')
  await until(async () => (await states()) === 'healthy,healthy')
})

test('a new configuration applies to new connections, and a bad one changes nothing', async (t) => {
  const [first, second] = [
    await listenFor(t, greeter('first')),
    await listenFor(t, greeter('second')),
  ]
  const { port, sidecar } = await startSidecar(t, { upstreams: { db: [first] }, listener })
  await sidecar.configure(testConfig({ upstreams: { db: [second] }, listener }))
  for (const bad of [
    testConfig({ upstreams: { db: [first] }, routes: [{ to: 'missing' }], listener }),
    testConfig({ upstreams: { db: [first] }, listener: { ...listener, port: first } }),
  ]) {
    await assert.rejects(sidecar.configure(bad), { code: 'SETTEE_MESH_BAD_CONFIG' })
    assert.equal(await text(connect(port, '127.0.0.1')), 'second')
  }
})

test('a stream that the upstream has reset does not look complete to the client', async (t) => {
  const server = createServer((socket) => {
    socket.write('the first half')
    socket.once('data', () => socket.resetAndDestroy())
  })
  const { port } = await startSidecar(t, {
    upstreams: { db: [await listenFor(t, server)] },
    listener,
  })
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'data')
  socket.write('more')
  await assert.rejects(text(socket), { code: 'ECONNRESET' })
})

test('bytes that only begin like HTTP are plain TCP when no more follow', async (t) => {
  const server = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket))
  const clock = createManualClock()
  const config = { upstreams: { echo: [await listenFor(t, server)] } }
  const both = { protocols: ['http1', 'tcp'] } as const
  const { port, sidecar } = await startSidecar(t, { ...config, listener: both }, { clock })
  assert.equal(await text(connect(port, '127.0.0.1').end('PING')), 'PING')
  const client = dial(t, port, 'PING')
  const { connections } = sidecar.proxy.runtime
  await until(() => [...connections].some(({ link }) => link!.unreadBytes === 4))
  clock.advance(12_000)
  await client.read('PING')
})
