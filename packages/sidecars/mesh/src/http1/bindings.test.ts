import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createManualClock } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { answer, ask, dial, startHttpServer, startManualServer } from '../../test/support/http1.ts'
import type { Peer } from '../../test/support/http1.ts'
import { startSidecar, testConfig, type TestConfig } from '../../test/support/sidecar.ts'

const signIn = 'Authorization: NTLM TlRMTVNTUAAD'
const challenge = answer(401, '', 'WWW-Authenticate: Negotiate')

/** It answers with a name for the connection. */
function startNamingServer(t: TestContext, name = 'a'): Promise<number> {
  return startHttpServer(t, ({ socket }, response) => response.end(`${name}:${socket.remotePort}.`))
}

async function call(client: Peer, path = '/', ...headers: string[]): Promise<string> {
  await client.send(ask(`GET ${path}`, ...headers)).read()
  return client.read('.')
}

/** Returns a client whose connection is bound, under a manual clock. */
async function startBound(t: TestContext, config: Partial<TestConfig> = {}, options = {}) {
  const clock = createManualClock()
  const server = await startManualServer(t)
  const whole = { upstreams: { shop: [server.port] }, ...config }
  const { port, sidecar } = await startSidecar(t, whole, { clock, ...options })
  const client = dial(t, port, ask('GET /', signIn))
  const upstream = await server.accept()
  await upstream.read()
  upstream.send(answer(200))
  await client.read()
  return { clock, server, sidecar, client, upstream, config: whole }
}

test('a bound connection serves only its client, also through two sidecars', async (t) => {
  const cases: [name: string, binds: boolean, route: object, headers: string[]][] = [
    ['a sign-in', false, {}, [signIn]],
    ['a sign-in at a proxy', false, {}, ['Proxy-Authorization: negotiate YIIB']],
    ['the setting of the second sidecar', true, {}, []],
    ['credentials that it adds', false, { setHeaders: { authorization: 'Negotiate YIIB' } }, []],
  ]
  for (const [name, bindsConnections, route, headers] of cases) {
    const shop = { endpoints: [await startNamingServer(t)], bindsConnections }
    const second = await startSidecar(t, { upstreams: { shop }, routes: [route] })
    const { port } = await startSidecar(t, { upstreams: { shop: [second.port] } })
    const [ada, bob] = [dial(t, port), dial(t, port)]
    const own = await call(ada, '/', ...headers)
    assert.notEqual(await call(bob), own, name)
    assert.equal(await call(ada), own, name)
    await ada.send(ask('GET /', 'Connection: close')).readAll()
    for (const later of [dial(t, port), bob]) assert.notEqual(await call(later), own, name)
  }
})

test('other credentials leave the connection in the pool', async (t) => {
  const { port } = await startSidecar(t, { upstreams: { shop: [await startNamingServer(t)] } })
  const first = await call(dial(t, port), '/', 'Authorization: Bearer ntlm')
  assert.equal(await call(dial(t, port)), first)
})

test('weights and balancing do not move a bound client, and each route keeps its upstream', async (t) => {
  const start = (name: string) => startNamingServer(t, name)
  const upstreams = {
    a: { endpoints: [await start('a'), await start('a')], balancing: 'roundRobin' as const },
    b: [await start('b'), await start('b')],
    c: [await start('c')],
  }
  const to = ['a', 'b'].map((upstream) => ({ upstream, weight: 1 }))
  const routes = [{ match: { path: '/c' }, to: 'c' }, { to }]
  const client = dial(t, (await startSidecar(t, { upstreams, routes })).port)
  const own = [await call(client, '/', signIn), await call(client, '/c', signIn)]
  assert.match(own.join(), /^[ab]:.*,c:/)
  for (let i = 0; i < 20; i++) assert.deepEqual([await call(client), await call(client, '/c')], own)
})

test('the routing tag of each request counts on a bound connection too', async (t) => {
  const canary = `127.0.0.1:${await startNamingServer(t, 'canary')}?dubbo.tag=canary`
  const upstreams = { shop: [await startNamingServer(t, 'stable'), canary] }
  const client = dial(t, (await startSidecar(t, { upstreams })).port)
  const tag = 'baggage: routing-tag=canary'
  const own = [await call(client, '/', signIn), await call(client, '/', signIn, tag)]
  assert.match(own.join(), /^stable:.*,canary:/)
  assert.deepEqual([await call(client), await call(client, '/', tag)], own)
  assert.match(await call(client, '/', signIn, 'baggage: routing-tag=other'), /^stable:/)
  client.send(ask('GET /', 'baggage: routing-tag=other,routing-tag-strict=true'))
  assert.match(await client.read(), /^HTTP\/1.1 503/)
})

test('a mirror gets no sign-in', async (t) => {
  const mirror = await startManualServer(t)
  const { port } = await startSidecar(t, {
    upstreams: { shop: [await startNamingServer(t)], copy: [mirror.port] },
    routes: [{ mirror: { upstream: 'copy', percent: 100 } }],
  })
  await call(dial(t, port), '/secret', signIn)
  await call(dial(t, port), '/public')
  assert.match(await (await mirror.accept()).read(), /^GET \/public /)
})

test('a bound connection outlasts the idle time of the pool, and closes with either end', async (t) => {
  for (const side of ['client', 'upstream'] as const) {
    const bound = await startBound(t)
    bound.clock.advance(600_000)
    bound.client.send(ask('GET /later'))
    await bound.upstream.read()
    bound.upstream.send(answer(200))
    await bound.client.read()
    bound[side].socket.end()
    assert.equal(await bound[side === 'client' ? 'upstream' : 'client'].readAll(), '')
  }
})

test('a request on a bound connection is never repeated on another one', async (t) => {
  const routes = [{ retry: { isIdempotent: true } }]
  for (const [response, expected] of [
    ['', /^$/],
    ['HTTP/1.1 2', /^HTTP\/1.1 502 .*connection: close/s],
    [answer(503, '', 'Connection: close'), /^HTTP\/1.1 503 .*connection: close/s],
  ] as const) {
    const { client, upstream, server } = await startBound(t, { routes })
    client.send(ask('GET /'))
    await upstream.read()
    upstream.socket.end(response)
    assert.match(await client.readAll(), expected)
    assert.equal(server.peers.length, 1)
  }
})

test('a reload keeps a bound connection, unless it removes the endpoint', async (t) => {
  const { client, upstream, sidecar, config, clock } = await startBound(t)
  await sidecar.configure(testConfig({ ...config, routes: [{ timeoutMs: 50_000 }] }))
  clock.advance(2000)
  client.send(ask('GET /kept'))
  await upstream.read()
  upstream.send(answer(200))
  assert.equal(await client.read(), answer(200))
  await sidecar.configure(testConfig({ upstreams: { shop: [await startNamingServer(t)] } }))
  await until(() => (clock.advance(1000), client.socket.readableEnded))
  assert.equal(await upstream.readAll(), '')
})

test('a bound client stays with the old process, and finishes its sign-in there', async (t) => {
  const upgradeSocket = join(createTemporaryFolder(t), 'upgrade.sock')
  const options = { upgradeSocket, upgradeTimeoutMs: 600_000 }
  const limits = { drainTimeoutMs: 600_000, defaultTimeoutMs: 600_000 }
  const { client, upstream, sidecar, config, clock } = await startBound(t, { limits }, options)
  client.send(ask('GET /'))
  await upstream.read()
  const starting = startSidecar(t, config, options)
  const polling = { intervalMs: 1, onPoll: () => clock.advance(10) }
  await until(() => sidecar.proxy.runtime.isDraining, polling)
  upstream.send(challenge)
  assert.equal(await client.read(), challenge)
  client.send(ask('GET /', signIn))
  await upstream.read()
  upstream.send(answer(200))
  assert.equal(await client.readAll(), answer(200, '', 'connection: close'))
  assert.equal((await starting).sidecar.proxy.runtime.connections.size, 0)
})
