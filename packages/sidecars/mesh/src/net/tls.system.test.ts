import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer as createHttpsServer } from 'node:https'
import { connect as connectPlain, createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { test, type TestContext } from 'node:test'
import { connect, type ConnectionOptions } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { credentials } from '@grpc/grpc-js'
import { createManualClock, messageOf } from '@settee/kit'
import { createRpcClient } from '@settee/rpc'
import { until } from '@settee/test-support/until'
import { ask, dial, Peer, startHttpServer } from '../../test/support/http1.ts'
import { createGrpcClient, dialHttp2, startGrpcServer } from '../../test/support/http2.ts'
import { answerOk, startManualHttp2 } from '../../test/support/http2.ts'
import { bank, createCaller, startProvider } from '../../test/support/rpc.ts'
import { listenFor, startSidecar, testConfig, type TestConfig } from '../../test/support/sidecar.ts'
import { createAdmission, createAuthority, recordLog } from '../../test/support/tls.ts'
import type { ClientTls, HealthCheckConfig, ServerTls } from '../config/model.ts'
import { defaultHealthCheck } from '../config/upstreams.ts'

const [ours, foreign] = [createAuthority('ours'), createAuthority('foreign')]
const bankTls = { ...ours.issue('bank'), allowsPlaintext: false }
const shopTls = { ...ours.issue('shop'), serverName: 'member' }
const request = ask('POST /pay', 'Content-Length: 0', 'Connection: close')
const routes = [{ retry: { attempts: 1 } }]

/** The application's side: one server for each protocol, behind one port. */
async function describeInbound(t: TestContext) {
  const upstreams = {
    rpc: [(await startProvider(t, 'paid')).port],
    http1: [await startHttpServer(t, (_request, response) => response.end('paid'))],
    http2: [(await startGrpcServer(t)).port],
  }
  const byProtocol = (['http1', 'http2'] as const).map((to) => ({ match: { protocols: [to] }, to }))
  return (tls: ServerTls, listener: TestConfig['listener'] = {}): TestConfig => ({
    upstreams,
    routes: [...byProtocol, { to: 'rpc' }],
    listener: { tls, ...listener },
  })
}

function describeOutbound(port: number, tls: ClientTls): TestConfig {
  return { upstreams: { bank: { endpoints: [port], tls } }, routes }
}

/** Each call returns "paid", or the message of its failure. */
function createCalls(t: TestContext, port: number): () => Promise<string[]> {
  const [bolt, dubbo] = [createCaller(t, 'bolt', port), createCaller(t, 'dubbo', port)]
  const { call } = createGrpcClient(t, port)
  const post = async () => (await dial(t, port, request).readAll()).split('\r\n\r\n')[1]!
  return () =>
    Promise.all(
      [bolt.pay(''), dubbo.pay(''), call('paid'), post()].map((one) => one.catch(messageOf)),
    )
}

function assertAll(texts: string[], pattern: RegExp): void {
  for (const one of texts) assert.match(one, pattern)
}

function dialTls(t: TestContext, port: number, options: ConnectionOptions): Peer {
  const socket = connect({ host: '127.0.0.1', port, ca: ours.ca, servername: 'member', ...options })
  t.after(() => socket.destroy())
  return new Peer(socket).send(request)
}

test('every protocol passes two sidecars with mutual TLS, or is told why not', async (t) => {
  const module = fileURLToPath(new URL('../../test/support/subject-filter.ts', import.meta.url))
  const config = (await describeInbound(t))(bankTls, { filters: [{ module, options: 'shop' }] })
  const { log, lines } = recordLog()
  const inbound = await startSidecar(t, config, { log })
  const { port, sidecar } = await startSidecar(t, describeOutbound(inbound.port, shopTls))
  const callAll = createCalls(t, port)
  const cases: [Partial<ClientTls>, RegExp][] = [
    [{}, /^paid$/],
    [{ cert: undefined, key: undefined }, /CONNECT_FAILED.*"main".*has sent no certificate/],
    [{ ...foreign.issue('shop'), ca: ours.ca }, /CONNECT_FAILED.*"shop" is not from an authority/],
    [{ ca: foreign.ca }, /CONNECT_FAILED.*server's certificate is not from an authority/],
    [{ serverName: undefined }, /CONNECT_FAILED.*is for DNS:member, not for "127.0.0.1"; set/],
    [ours.issue('intruder'), /FILTER_REFUSED.*not for "intruder"/],
  ]
  for (const [change, pattern] of cases) {
    await sidecar.configure(testConfig(describeOutbound(inbound.port, { ...shopTls, ...change })))
    assertAll(await callAll(), pattern)
  }
  assert.match(lines[0]!, /"main" has closed a connection from 127.0.0.1: .*sent no certificate/)
})

test('other clients get HTTP/1.1 or h2 by ALPN, and the reason of a refusal', async (t) => {
  const { port } = await startSidecar(t, (await describeInbound(t))(bankTls))
  const ALPNProtocols = ['h2', 'http/1.1']
  assert.match(await dialTls(t, port, { ...shopTls, ALPNProtocols }).readAll(), /paid$/)
  const expired = ours.issue('shop', { expiresAt: 1000 })
  assert.match(
    await dialTls(t, port, { ...expired, ALPNProtocols }).readAll(),
    /^HTTP\/1.1 403.*certificate "shop" has expired/s,
  )
  const pem = [shopTls.ca, shopTls.key, shopTls.cert].map((one) => Buffer.from(one))
  const options = { 'grpc.ssl_target_name_override': 'member' }
  const { call } = createGrpcClient(t, port, credentials.createSsl(...pem), options)
  assert.equal(await call('paid'), 'paid')

  assert.match(await dial(t, port, request).readAll(), /^HTTP\/1.1 403.*does not use TLS/s)
  const [, , reason] = await once(dialHttp2(t, port).session, 'goaway')
  assert.match(String(reason), /does not use TLS$/)
})

test('a resumed session without a certificate is refused too', async (t) => {
  const { port } = await startSidecar(t, (await describeInbound(t))(bankTls))
  const ALPNProtocols = ['http/1.1']
  const [session] = await once(dialTls(t, port, { ALPNProtocols }).socket, 'session')
  const resumed = dialTls(t, port, { ALPNProtocols, session })
  assert.match(await resumed.readAll(), /sent no certificate/)
})

test('the problems of a server that is no sidecar are reported as TLS problems', async (t) => {
  const strict = { ...bankTls, requestCert: true }
  const none = { cert: undefined, key: undefined }
  const cases: [object | undefined, Partial<ClientTls>, RegExp][] = [
    [strict, {}, /paid$/],
    [strict, none, /CONNECT_FAILED.*refused the sidecar's certificate \(.*certificate required/],
    [
      strict,
      { ...foreign.issue('shop'), ca: ours.ca },
      /CONNECTION_LOST.*perhaps because it refuses/,
    ],
    [ours.issue('bank', { expiresAt: 1000 }), {}, /CONNECT_FAILED.*certificate has expired/],
    [undefined, {}, /CONNECT_FAILED.*does not use TLS/],
  ]
  for (const [options, change, pattern] of cases) {
    const server = options && createHttpsServer(options, (_, response) => response.end('paid'))
    const serverPort = await (server ? listenFor(t, server) : startHttpServer(t, 'plain'))
    const { log, lines } = recordLog()
    const config = describeOutbound(serverPort, { ...shopTls, ...change })
    const { port } = await startSidecar(t, config, { log })
    assert.match(await dial(t, port, request).readAll(), pattern)
    if (change !== cases[0]![1]) assert.match(lines.join(), /TLS/)
  }
})

test("Settee's own callers and providers use TLS with a sidecar", async (t) => {
  const files = ours.issue('service', { hosts: ['127.0.0.1'] })
  const admission = await createAdmission(files)
  const provider = await startProvider(t, 'paid', {}, { admission })
  const listener = { tls: { ...files, allowsPlaintext: false } }
  const { port } = await startSidecar(t, { ...describeOutbound(provider.port, files), listener })
  const rpc = createRpcClient({ application: 'caller', connectWaitMs: 20_000, admission })
  t.after(() => rpc.close())
  for (const scheme of ['bolt', 'dubbo', 'tri']) {
    const caller = rpc.client(bank, { addresses: [`${scheme}://127.0.0.1:${port}`] })
    assert.equal(await caller.pay(''), 'paid')
  }
})

test('files that cannot work are refused before they take effect', async (t) => {
  const { sidecar } = await startSidecar(t, { upstreams: { bank: [] } })
  const cases: [Partial<ServerTls>, RegExp][] = [
    [{ key: shopTls.key }, /the key does not match the certificate/],
    [ours.issue('bank', { expiresAt: 1000 }), /CN=bank is valid from .* and not now/],
    [{ ca: 'ca.crt' }, /is not PEM/],
    [{ ca: shopTls.key }, /holds no certificate/],
  ]
  for (const [change, message] of cases) {
    const tls = { ...bankTls, ...change }
    for (const config of [
      { upstreams: { bank: [] }, listener: { tls } },
      describeOutbound(1, tls),
    ]) {
      const code = 'SETTEE_MESH_BAD_CONFIG'
      await assert.rejects(sidecar.configure(testConfig(config)), { code, message })
    }
  }
})

test('TLS is introduced and the authority is changed without a failed call', async (t) => {
  const describe = await describeInbound(t)
  const inbound = await startSidecar(t, describe({ ...bankTls, allowsPlaintext: true }))
  const { port, sidecar } = await startSidecar(t, { upstreams: { bank: [inbound.port] } })
  const callAll = createCalls(t, port)
  const both = { ca: ours.ca + foreign.ca }
  const [newBank, newShop] = [foreign.issue('bank'), foreign.issue('shop')]
  const setBank = (tls: object) =>
    inbound.sidecar.configure(testConfig(describe({ ...bankTls, ...tls })))
  const setShop = (tls: object) =>
    sidecar.configure(testConfig(describeOutbound(inbound.port, { ...shopTls, ...tls })))
  for (const change of [
    async () => {},
    () => setShop(both),
    () => setBank(both),
    () => setShop({ ...newShop, ...both }),
    () => setBank({ ...newBank, ...both }),
    () => setShop(newShop),
    () => setBank(newBank),
  ]) {
    const running = callAll()
    await change()
    assertAll([...(await running), ...(await callAll())], /^paid$/)
  }
})

test('a connection ends when its authority is no longer trusted', async (t) => {
  const describe = await describeInbound(t)
  const { port, sidecar } = await startSidecar(t, describe(bankTls))
  const socket = connect({ ...shopTls, host: '127.0.0.1', port, servername: 'member' })
  const peer = new Peer(socket).send(ask('GET /'))
  await peer.read('paid')
  await sidecar.configure(testConfig(describe({ ...bankTls, ca: foreign.ca })))
  assert.equal(await peer.readAll(), '')
})

test('plain TCP passes over mutual TLS, and a stalled handshake ends', async (t) => {
  const greeter = await listenFor(
    t,
    createServer((socket) => socket.end('hello')),
  )
  const [clock, { log, lines }] = [createManualClock(), recordLog()]
  const listener = { protocols: ['tcp'] } as const
  const config = { upstreams: { db: [greeter] }, listener: { ...listener, tls: bankTls } }
  const inbound = await startSidecar(t, config, { clock, log })
  const { port } = await startSidecar(t, { ...describeOutbound(inbound.port, shopTls), listener })
  assert.equal(await text(connectPlain(port, '127.0.0.1')), 'hello')

  const { socket } = dial(t, inbound.port, '\x16\x03\x01\x02')
  await until(() => socket.closed, { onPoll: () => clock.advance(2000), intervalMs: 1 })
  assert.match(lines.join(), /its TLS handshake took more than 10000 ms/)
  await until(() => inbound.sidecar.proxy.runtime.connections.size === 0)

  // A client that leaves within its handshake is not kept until the timeout, and delays no stop.
  const left = connectPlain(inbound.port, '127.0.0.1').resume().end('\x16\x03\x01\x02')
  t.after(() => left.destroy())
  await until(() => left.closed && inbound.sidecar.proxy.runtime.connections.size === 0)
})

test("health checks use the upstream's TLS, unless they are plain and have their own port", async (t) => {
  const { port } = await startSidecar(t, (await describeInbound(t))(bankTls))
  const serving = Buffer.from([0, 0, 0, 0, 2, 8, 1])
  const health = await startManualHttp2(t)
  health.server.on('stream', (stream, headers) => answerOk({ stream, headers } as never, serving))
  const grpc = await startSidecar(t, {
    upstreams: { app: [health.port] },
    listener: { tls: bankTls },
  })
  const plainPort = await startHttpServer(t, 'plain')
  const webTls = { upstreams: { app: [plainPort] }, listener: { tls: bankTls } }
  const web = await startSidecar(t, webTls)
  const cases: [HealthCheckConfig['check'], port: number, checkPort: number, ClientTls, RegExp?][] =
    [
      ['bolt', port, 0, shopTls],
      ['grpc', grpc.port, 0, shopTls],
      ['http', web.port, 0, shopTls],
      ['https', port, web.port, shopTls],
      ['http', port, plainPort, shopTls],
      ['bolt', port, 0, { ...shopTls, cert: undefined, key: undefined }, /has sent no certificate/],
    ]
  const upstreams = cases.map(([check, endpoint, port, tls], index) => {
    const healthCheck = { ...defaultHealthCheck, timeoutMs: 30_000, check, port }
    return [`u${index}`, { endpoints: [endpoint], tls, healthCheck }] as [string, object]
  })
  const { sidecar } = await startSidecar(t, { upstreams: Object.fromEntries(upstreams) })
  const endpoints = [...sidecar.proxy.runtime.endpoints]
  await until(() => endpoints.every((one) => one.isChecked))
  cases.forEach((one, index) => assert.match(endpoints[index]!.problem ?? '', one[4] ?? /^$/))
})
