import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { connect, createServer as createTcpServer } from 'node:net'
import type { Duplex } from 'node:stream'
import { test, type TestContext } from 'node:test'
import { TestAccess } from '@settee/test-support/test-access'
import { createRpcClient, createRpcServer, defineContract, method, serverStream } from '@settee/rpc'
import { java, javaMethod } from '@settee/rpc/java'
import { until } from '@settee/test-support/until'
import { openClient, startServer, wires } from '../../test/support/frames.ts'
import { listenFor, startSidecar, type TestConfig } from '../../test/support/sidecar.ts'
import { createAuthority } from '../../test/support/tls.ts'
import type { ApplicationConfig } from '../config/model.ts'
import { defaultHealthCheck } from '../config/upstreams.ts'

const timeoutMs = 30_000
const bank = defineContract('shop.Bank', {
  pay: javaMethod({ parameters: [java.string], returns: java.string, timeoutMs }),
  // Over Dubbo, this is a generic call.
  refund: method<string, string>({ timeoutMs }),
  watch: serverStream<string, string>(),
})
const rulesFor = (...call: string[]) => ({
  contracts: { 'shop.Bank': { call, methods: { refund: { call: ['support'] } } }, web: { call } },
})
const denied = { code: 'SETTEE_ACCESS_DENIED', retryable: false }
const schemes = ['bolt', 'dubbo', 'tri']
const services = [{ name: 'web', protocol: 'http', metadata: {} }] as const
const inbound: ApplicationConfig = { inbound: 'main', services, withdrawWaitMs: 0 }
const outbound: ApplicationConfig = { outbound: 'main', services: [], withdrawWaitMs: 0 }

/** Starts an application that knows nothing of rights, and its sidecar. */
async function setUp(t: TestContext, site: TestAccess, config: Partial<TestConfig> = {}) {
  const server = createRpcServer({ application: 'bank', drainLimitMs: 0, onWarning() {} })
  server.serve(bank, {
    pay: () => 'paid',
    refund: () => 'refunded',
    async *watch(_, { signal }) {
      yield 'first'
      await once(signal, 'abort')
    },
  })
  await server.start()
  t.after(() => t.after(() => server.stop()))
  const web = await listenFor(
    t,
    createServer((_, response) => response.end('page')),
  )
  const upstreams = { rpc: [server.address], web: [web] }
  const routes = [{ match: { protocols: ['http1'] as const }, to: 'web' }, { to: 'rpc' }]
  const { access } = site
  return startSidecar(t, { upstreams, routes, application: inbound, ...config }, { access })
}

function dial(t: TestContext, scheme: string, port: number) {
  const rpc = createRpcClient({ application: 'java', connectWaitMs: timeoutMs })
  t.after(() => rpc.close())
  return rpc.client(bank, { addresses: [`${scheme}://127.0.0.1:${port}`] })
}

async function get(port: number): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } })
  return `${response.status} ${await response.text()}`
}

/** Returns the port of a caller's sidecar that has a token. */
async function startOutbound(t: TestContext, site: TestAccess, name: string, port: number) {
  const config = { upstreams: { bank: [port] }, application: outbound }
  return (await startSidecar(t, config, { access: site.createToken(name).access })).port
}

test("the caller's sidecar adds its proof, and the provider's sidecar checks the right", async (t) => {
  const site = new TestAccess(rulesFor('order'))
  // The host of the HTTP requests is the name of the service.
  const application = { ...inbound, services: [{ ...services[0], name: '127.0.0.1' }] }
  site.setRules({ contracts: { '127.0.0.1': { call: ['order'] } } }, 'web')
  const { sidecar, port } = await setUp(t, site, { application })
  const seen = new Set<unknown>()
  sidecar.proxy.listeners.get('main')!.filters = [
    { onRequest: ({ caller }) => void seen.add(caller?.name) },
  ]
  const [order, mail] = [
    await startOutbound(t, site, 'order', port),
    await startOutbound(t, site, 'mail', port),
  ]
  for (const scheme of schemes) {
    assert.equal(await dial(t, scheme, order).pay(''), 'paid')
    await assert.rejects(dial(t, scheme, mail).pay(''), {
      ...denied,
      message: /"mail" may not call/,
    })
    await assert.rejects(dial(t, scheme, port).pay(''), { ...denied, message: /anonymous/ })
    await assert.rejects(dial(t, scheme, order).refund(''), { ...denied, message: /"refund"/ })
  }
  assert.equal(await get(order), '200 page')
  assert.match(await get(mail), /^403 SETTEE_ACCESS_DENIED.*"mail"/)
  assert.deepEqual(seen, new Set(['order']))
  site.setRules({ ...rulesFor('order'), mode: 'monitor' })
  assert.equal(await dial(t, 'bolt', mail).pay(''), 'paid')
})

test('a certificate names the caller, and its revocation closes its connections', async (t) => {
  const spiffeId = 'spiffe://shop/cart'
  const site = new TestAccess(rulesFor('order', spiffeId))
  const { issue } = createAuthority('shop')
  const listener = { tls: { ...issue('bank'), allowsPlaintext: false } }
  const { sidecar, port } = await setUp(t, site, { listener })
  const certificates = [issue('order'), issue('x', { hosts: [spiffeId] }), issue('mail')]
  const ports: number[] = []
  for (const files of certificates) {
    const upstreams = { bank: { endpoints: [port], tls: { ...files, serverName: 'member' } } }
    ports.push((await startSidecar(t, { upstreams })).port)
  }
  const [order, cart, mail] = ports as [number, number, number]
  const sourcesOf = () =>
    [...sidecar.proxy.runtime.connections].map(({ source }) => source.tls?.subject)
  for (const scheme of schemes) {
    for (const one of [order, cart]) assert.equal(await dial(t, scheme, one).pay(''), 'paid')
    await assert.rejects(dial(t, scheme, mail).pay(''), denied)
  }
  assert.equal(await get(order), '200 page')
  assert.match(await get(mail), /^403/)
  const { fingerprint256 } = new X509Certificate(certificates[0]!.cert)
  site.revoke(fingerprint256.replaceAll(':', '').toLowerCase())
  await until(() => !sourcesOf().includes('order'))
  await until(async () => /certificate is revoked/.test(await get(order)))
  assert.equal(await dial(t, 'bolt', cart).pay(''), 'paid')
})

test('limits apply per caller, and a stream ends when its right is withdrawn', async (t) => {
  const site = new TestAccess(rulesFor('order', 'mail'))
  const rules = { flow: [{ resource: 'route2', grade: 0 as const, count: 1, perCaller: true }] }
  const { sidecar, port } = await setUp(t, site, { rules })
  const order = dial(t, 'tri', await startOutbound(t, site, 'order', port))
  const items = order.watch('')[Symbol.asyncIterator]()
  await items.next()
  await assert.rejects(order.pay(''), /too many calls from the caller "order"/)
  assert.equal(await dial(t, 'tri', await startOutbound(t, site, 'mail', port)).pay(''), 'paid')
  site.setRules(rulesFor('mail'))
  const { connections, clock } = sidecar.proxy.runtime
  for (const connection of connections) connection.sweep(clock.monotonic())
  await assert.rejects(items.next(), denied)
})

test('a revoked token closes only a connection that it had to itself', async (t) => {
  const site = new TestAccess()
  const wire = wires.dubbo
  const server = await startServer(t, wire, ({ respond }) => respond())
  const config = { upstreams: { bank: [server.port] }, application: inbound }
  const { port } = await startSidecar(t, config, { access: site.access })
  const [order, mail] = ['order', 'mail'].map((name) => site.createToken(name))
  const as = (token: typeof order) => ({
    headers: { 'settee-caller': token!.access.proofFor('shop.Bank')! },
  })
  const [own, shared] = [openClient(t, wire, port), openClient(t, wire, port)]
  const passed = await own.call(as(order))
  for (const token of [order, mail]) await shared.call(as(token))
  site.revoke(order!.id)
  await once(own.socket, 'close')
  assert.equal(await shared.call(as(mail)), passed)
  assert.equal(server.received.length, 4)
  site.setRules(rulesFor('anonymous'))
  const ambiguous = wire.request(1)
  ambiguous.write('shop.Safe', ambiguous.indexOf('shop.Bank', ambiguous.indexOf('path')))
  assert.match(String(await shared.send(ambiguous)), /name different services/)
})

test("no spelling of an HTTP path evades a method's rule", async (t) => {
  const methods = { refund: { call: [] }, DELETE: { call: [] } }
  const site = new TestAccess({ contracts: { 'shop.Bank': { methods }, web: { methods } } })
  const triple = { name: 'shop.Bank', protocol: 'tri', metadata: {} } as const
  const application = { ...inbound, services: [...services, triple] }
  const { port } = await setUp(t, site, { application })
  async function statusOf(method: string, path: string): Promise<number> {
    const sent = request({ host: '127.0.0.1', port, method, path, agent: false }).end()
    return (await once(sent, 'response'))[0].resume().statusCode
  }
  assert.equal(await statusOf('POST', '/shop.Bank/pay'), 200)
  const served: string[] = []
  const spellings = ['%72efund', 'refund?a', 'refund;a', '/refund', 'pay/../refund', 'Refund']
  for (const last of [...spellings, 'pay%2F..%2Frefund', 'refund.json', 'refund~L', '%24invoke'])
    if ((await statusOf('POST', `/shop.Bank/${last}`)) < 400) served.push(last)
  assert.deepEqual(served, [])
  assert.equal(await statusOf('POST', '//shop%2EBank/refund'), 403)
  assert.equal(await statusOf('DELETE', '/web/orders'), 403)
})

test('a route that responds itself answers only a caller who has the right', async (t) => {
  const site = new TestAccess(rulesFor('order'))
  const application = { ...inbound, services: [{ ...services[0], name: '127.0.0.1' }] }
  site.setRules({ contracts: { '127.0.0.1': { call: ['order'] } } }, 'web')
  const routes = [{ to: [], answer: { kind: 'respond', status: 200, body: 'own' } as const }]
  const { port } = await startSidecar(
    t,
    { upstreams: {}, routes, application },
    { access: site.access },
  )
  assert.equal(await get(await startOutbound(t, site, 'order', port)), '200 own')
  assert.match(await get(await startOutbound(t, site, 'mail', port)), /^403 SETTEE_ACCESS_DENIED/)
})

test('a WebSocket ends when its right is withdrawn, and outlasts other changes', async (t) => {
  const site = new TestAccess(rulesFor('order', 'mail'))
  const echo = createServer().on('upgrade', (_, socket) => {
    socket.write('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
    socket.on('error', () => {}).pipe(socket)
  })
  const config = { upstreams: { web: [await listenFor(t, echo)] }, application: inbound }
  const { port } = await startSidecar(t, config, { access: site.access })
  const open = async (name: string): Promise<Duplex> => {
    const proof = site.createToken(name).access.proofFor('web')!
    const headers = { connection: 'upgrade', upgrade: 'websocket', 'settee-caller': proof }
    const [, socket] = await once(request({ port, headers, agent: false }).end(), 'upgrade')
    t.after(() => (socket as Duplex).destroy())
    return (socket as Duplex).on('error', () => {}).resume()
  }
  const [order, mail] = [await open('order'), await open('mail')]
  site.setRules(rulesFor('order'))
  await until(() => mail.destroyed)
  order.write('still open')
  assert.equal(String(await once(order, 'data')), 'still open')
})

test('a TCP connection ends when its right is withdrawn, and outlasts other changes', async (t) => {
  const site = new TestAccess(rulesFor('anonymous', 'mail'))
  const echo = createTcpServer((socket) => socket.on('error', () => {}).pipe(socket))
  const upstreams = { web: [await listenFor(t, echo)] }
  const config = { upstreams, application: inbound, listener: { protocols: ['tcp'] as const } }
  const { sidecar, port } = await startSidecar(t, config, { access: site.access })
  function open(): Duplex {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    t.after(() => socket.destroy())
    return socket.resume()
  }
  const [socket, [upstream]] = [open(), await once(echo, 'connection')]
  site.setRules(rulesFor('anonymous'))
  const { connections, clock } = sidecar.proxy.runtime
  for (const connection of connections) connection.sweep(clock.monotonic())
  socket.write('still open')
  assert.equal(String(await once(socket, 'data')), 'still open')
  site.setRules(rulesFor('mail'))
  await until(() => socket.destroyed && (upstream as Duplex).destroyed)
  const refused = open()
  await until(() => refused.destroyed)
})

for (const [check, allowed] of [
  ['http', 'order'],
  ['http', 'anonymous'],
  ['grpc', 'order'],
] as const) {
  test(`a ${check} health check passes a rule that admits only ${allowed}`, async (t) => {
    const site = new TestAccess({
      contracts: { '*': { call: [] }, 'shop.Bank': { call: [allowed] } },
    })
    const protocol = check === 'http' ? 'http' : 'tri'
    const application = { ...inbound, services: [{ ...services[0], name: 'shop.Bank', protocol }] }
    const { port } = await setUp(t, site, { application } as Partial<TestConfig>)
    const healthCheck = { ...defaultHealthCheck, check, path: check === 'http' ? '/' : '' }
    const upstreams = { 'shop.Bank': { endpoints: [port], healthCheck } }
    const { access } = site.createToken('order')
    const { sidecar } = await startSidecar(t, { upstreams, application: outbound }, { access })
    const [endpoint] = sidecar.proxy.runtime.endpoints
    await until(() => endpoint!.isChecked)
    assert.equal(endpoint!.problem, undefined)
  })
}
