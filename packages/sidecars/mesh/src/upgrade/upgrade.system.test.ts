import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { linkSync } from 'node:fs'
import { createServer as createHttpServer, type ServerResponse } from 'node:http'
import { connect, createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { systemClock } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createCertificate } from '@settee/wire/internal/secure'
import { answerOk, dialHttp2, startManualHttp2 } from '../../test/support/http2.ts'
import { listenFor, startSidecar, type TestConfig } from '../../test/support/sidecar.ts'
import type { SidecarOptions, SidecarComponent } from '../sidecar.ts'
import { Channel } from './channel.ts'

const upgradeFailed = { code: 'SETTEE_MESH_UPGRADE_FAILED' }

/** An HTTP upstream that answers with the path, and keeps `/held` until the test ends it. */
async function setUp(t: TestContext) {
  const folder = createTemporaryFolder(t)
  const path = join(folder, 'upgrade.sock')
  const held: ServerResponse[] = []
  const server = createHttpServer(({ url }, response) =>
    url === '/held' ? held.push(response) : response.end(`<${url}>`),
  )
  const upstreams = { app: [await listenFor(t, server)] }
  const start = (options: Partial<SidecarOptions> = {}, config: Partial<TestConfig> = {}) =>
    startSidecar(
      t,
      { upstreams, ...config },
      { upgradeSocket: path, upgradeTimeoutMs: 60_000, ...options },
    )
  return { path, held, start, upstreams }
}

const { cert, key } = createCertificate('127.0.0.1')
const tls = { cert, key, allowsPlaintext: false }

function dial(t: TestContext, port: number, usesTls = false) {
  const address = { port, host: '127.0.0.1' }
  const socket = usesTls ? connectTls({ ...address, ca: cert }) : connect(address)
  socket.on('error', () => {})
  t.after(() => socket.destroy())
  let text = ''
  socket.on('data', (chunk) => (text += String(chunk)))
  const send = (path: string) => socket.write(`GET ${path} HTTP/1.1\r\nhost: a\r\n\r\n`)
  const receive = (part: string) => until(() => text.includes(part), { what: part })
  return { socket, send, receive, get: (path: string) => (send(path), receive(`<${path}>`)) }
}

/**
 * Returns a port that the test can listen on. A connection keeps it in use, so the kernel gives it to
 * no other socket that asks for a free port.
 */
async function reservePort(t: TestContext): Promise<number> {
  const server = createServer((socket) => socket.on('error', () => {}))
  const port = await listenFor(t, server)
  dial(t, port)
  await once(server, 'connection')
  server.close()
  return port
}

const withComponent = (component: Partial<SidecarComponent>): Partial<SidecarOptions> => ({
  components: [() => ({ name: 'component', ...component })],
})

test('a successor gets idle, half-sent, silent and busy connections, and the history', async (t) => {
  const { start, held, path } = await setUp(t)
  const old = await start({ version: '1' })
  assert.equal(statSync(path).mode & 0o777, 0o600)
  const [idle, half, silent, busy] = [1, 2, 3, 4].map(() => dial(t, old.port))
  await Promise.all([idle!.get('/1'), half!.get('/1')])
  half!.socket.write('GET /2 HTTP/1.1\r\nho')
  busy!.send('/held')
  busy!.send('/pipelined')
  await until(() => held.length === 1 && old.sidecar.proxy.runtime.connections.size === 4)

  const second = await start({ version: '2' })
  const third = await start({ version: '3' })
  assert.equal(third.port, old.port)
  half!.socket.write('st: a\r\n\r\n')
  await Promise.all([idle!.get('/2'), half!.receive('</2>'), silent!.get('/2')])
  held[0]!.end('<late>')
  await Promise.all([busy!.receive('<late>'), busy!.receive('</pipelined>')])
  assert.deepEqual([await old.sidecar.ended, await second.sidecar.ended], ['upgrade', 'upgrade'])
  await busy!.get('/3')

  const { upgrade, connectionCounts } = await third.sidecar.status()
  assert.deepEqual([upgrade.generation, connectionCounts], [3, { http1: 4 }])
  assert.deepEqual(
    upgrade.history.map((one) => [one.outcome, one.fromVersion, one.toVersion, one.movedCount]),
    [
      ['moved', '1', '2', 3],
      ['moved', '2', '3', 4],
    ],
  )
  await third.sidecar.stop()
  assert.deepEqual([await third.sidecar.ended, readdirSync(dirname(path))], ['stop', []])
})

test('components pass their state and ports, and close only when the successor is ready', async (t) => {
  const { start } = await setUp(t)
  const events: string[] = []
  const ready = Promise.withResolvers<void>()
  let apiPort = 0
  const components = (name: string): Partial<SidecarOptions> => ({
    components: [
      ({ ports }) => ({
        name: 'component',
        async prepare() {
          const address = { name: 'api', host: '127.0.0.1', port: 0 }
          apiPort = (await ports.listen(address, (socket) => socket.resume().end(name))).port
          return { apply: () => void events.push(`${name} applies`) }
        },
        save: () => ({ from: name }),
        restore: (state) => void events.push(`${name} restores ${JSON.stringify(state)}`),
        whenReady: () => (events.push(`${name} waits`), ready.promise),
        close: async (reason) => void events.push(`${name} closes for ${reason}`),
      }),
    ],
  })
  const old = await start(components('old'))
  const firstPort = apiPort
  const starting = start(components('new'))
  await until(() => events.includes('new waits'))
  await dial(t, firstPort).receive('new')
  await assert.rejects(start(), { ...upgradeFailed, message: /already taking over/ })
  events.push('ready')
  ready.resolve()
  await Promise.all([starting, old.sidecar.ended])
  const restored = 'new restores {"from":"old"}'
  const closed = 'old closes for upgrade'
  assert.deepEqual(events, ['old applies', restored, 'new applies', 'new waits', 'ready', closed])
})

test('the old process goes on if the successor fails before the commit', async (t) => {
  const { start, path } = await setUp(t)
  const old = await start(withComponent({ save: () => 1 }))
  const client = dial(t, old.port)
  await client.get('/1')
  await assert.rejects(start({}, { routes: [{ to: 'none' }] }), { code: 'SETTEE_MESH_BAD_CONFIG' })
  const restore = () => assert.fail('the state is unreadable')
  await assert.rejects(start(withComponent({ restore })), upgradeFailed)
  await Promise.all([client.get('/2'), dial(t, old.port).get('/3')])
  const { generation, history } = (await old.sidecar.status()).upgrade
  assert.deepEqual(
    [generation, history.map(({ outcome, reason }) => [outcome, reason])],
    [1, [['failed', 'the new process: the state is unreadable']]],
  )
  assert.deepEqual(readdirSync(dirname(path)), ['upgrade.sock'])
  await start()
  await client.get('/4')
})

test('connections that the new listener does not serve finish in the old process', async (t) => {
  const { start, held } = await setUp(t)
  for (const listener of [{ name: 'other' }, { protocols: ['bolt' as const] }, { tls }]) {
    const old = await start()
    const client = dial(t, old.port)
    client.send('/held')
    await until(() => held.length === 1)
    const next = await start({}, { listener })
    assert.equal(next.port === old.port, listener.name === undefined)
    held.pop()!.end('<late>')
    await Promise.all([client.receive('<late>'), once(client.socket, 'close'), old.sidecar.ended])
    const { movedCount, drainedCount } = (await next.sidecar.status()).upgrade.history.at(-1)!
    assert.deepEqual([movedCount, drainedCount], [0, 1])
    await next.sidecar.stop()
  }
})

test('a connection follows its port to a renamed listener, and keeps its origin', async (t) => {
  const { start } = await setUp(t)
  const port = await reservePort(t)
  const old = await start({}, { listener: { port } })
  const client = dial(t, port)
  await client.get('/1')
  const [accepted] = old.sidecar.proxy.runtime.connections
  Object.assign(accepted!.source, { destination: '[::1]:80' })
  const { sidecar } = await start({}, { listener: { port, name: 'renamed' } })
  await client.get('/2')
  const { listener, destination, remoteAddress } = [...sidecar.proxy.runtime.connections][0]!.source
  assert.deepEqual(
    [listener.config.name, destination, remoteAddress],
    ['renamed', '[::1]:80', '127.0.0.1'],
  )
})

test('a TLS connection gets its response from the old process, and is then closed', async (t) => {
  const { start, held } = await setUp(t)
  const old = await start({}, { listener: { tls } })
  const client = dial(t, old.port, true)
  client.send('/held')
  await until(() => held.length === 1)
  await start({}, { listener: { tls } })
  await dial(t, old.port, true).get('/1')
  held[0]!.end('<late>')
  await Promise.all([client.receive('<late>'), once(client.socket, 'close'), old.sidecar.ended])
})

test('an HTTP/2 connection gets GOAWAY, and its running call finishes', async (t) => {
  const { start } = await setUp(t)
  const server = await startManualHttp2(t)
  const config = { upstreams: { app: [server.port] } }
  const old = await start({}, config)
  const { session, ask } = dialHttp2(t, old.port)
  const outcome = ask()
  const call = await server.accept()
  await Promise.all([once(session, 'goaway'), start({}, config)])
  answerOk(call, 'late')
  assert.deepEqual([(await outcome)['body'], await old.sidecar.ended], ['late', 'upgrade'])
})

test('plain TCP stays in the old process until the client closes it', async (t) => {
  const { start } = await setUp(t)
  const config = { listener: { protocols: ['tcp' as const] } }
  const old = await start({}, config)
  const client = dial(t, old.port)
  await client.get('/1')
  await start({}, config)
  await Promise.all([client.get('/2'), dial(t, old.port).get('/3')])
  assert.equal(old.sidecar.proxy.runtime.connections.size, 1)
  client.socket.end()
  assert.equal(await old.sidecar.ended, 'upgrade')
})

test('the successor subscribes to the services in use before anything is frozen', async (t) => {
  const { start, upstreams } = await setUp(t)
  const events: string[] = []
  const watch = (service: string, _protocol: string, onChange: (list: never) => void) => {
    events.push(`watch ${service}`)
    setImmediate(() => onChange([{ url: `127.0.0.1:${upstreams.app[0]}` }] as never))
    return () => {}
  }
  const options = { resolver: { watch }, ...withComponent({ save: () => events.push('frozen') }) }
  const config = { upstreams: { app: { source: { kind: 'registry' as const } } } }
  await dial(t, (await start(options, config)).port).get('/1')
  await start(options, config)
  assert.deepEqual(events, ['watch a', 'watch a', 'frozen'])
})

test('a stale socket is replaced, but another file or a long path is refused', async (t) => {
  const { start, path } = await setUp(t)
  writeFileSync(path, 'precious')
  await assert.rejects(start(), { ...upgradeFailed, message: /not a socket/ })
  rmSync(path)
  await assert.rejects(start({ upgradeSocket: path + 'x'.repeat(100) }), /at most 103 bytes/)
  const server = createServer().listen(`${path}.old`)
  linkSync(`${path}.old`, path)
  await once(server.close(), 'close')
  assert.ok(existsSync(path))
  await start()
  assert.equal((await (await start()).sidecar.status()).upgrade.generation, 2)
})

test('an unknown protocol version and foreign bytes leave the old process serving', async (t) => {
  const { start, path } = await setUp(t)
  const { port } = await start()
  const open = (): Socket => {
    const socket = connect(path)
    t.after(() => socket.destroy())
    return socket
  }
  const channel = new Channel(open(), 'the sidecar', systemClock, 60_000)
  channel.send({ type: 'hello', protocolVersions: [9], version: '', problem: '', socketName: '.a' })
  await assert.rejects(channel.next('welcome'), /has upgrade protocol 1, and the new one only 9/)
  const stranger = open().resume()
  stranger.write('GET / HTTP/1.1\r\n\r\n')
  await once(stranger, 'close')
  await dial(t, port).get('/1')
  await start()
})
