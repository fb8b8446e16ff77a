import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFile, readdir, readFile, writeFile } from 'node:fs/promises'
import { connect as dial, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test, type TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { createRpcClient } from '@settee/rpc'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import {
  applicationConfig,
  connect,
  follow,
  startBeside,
  startRegistry,
} from '../../test/support/application.ts'
import { bank, createCaller, startProvider } from '../../test/support/rpc.ts'
import { listenFor } from '../../test/support/sidecar.ts'
import type { ServiceConfig } from '../config/model.ts'
import { isFromLocalProgram } from './api-server.ts'

const dataId = 'shop.Bank:1.0@DEFAULT'
const service: ServiceConfig = { name: 'shop.Bank', protocol: 'bolt', metadata: {} }
const services = [service]
const published = { serviceName: 'shop.Bank:1.0', protocolType: 'bolt' }

/** An application that only accepts connections, a registry, and the lists that callers get. */
async function setUp(t: TestContext) {
  const { url } = await startRegistry(t)
  const server = createServer((socket) => socket.on('error', () => {}).resume())
  // While the server is closed, the system could give an ephemeral port to another listener.
  const port = await listenFor(t, server, await freePort())
  const lists = await follow(t, url, dataId)
  const dir = createTemporaryFolder(t)
  const untilListed = (count: number) => until(() => lists.at(-1)?.length === count)
  const restart = () => server.listen(port, '127.0.0.1')
  return { url, server, port, lists, dir, untilListed, restart }
}

test('a service is registered at the inbound port only while the application is healthy', async (t) => {
  const { url, server, port, lists, untilListed, restart } = await setUp(t)
  const config = applicationConfig(port, { services })
  const { inPort, status, ask } = await startBeside(t, url, config, { zone: 'east' })
  await untilListed(1)
  const parameters = 'rpcVer=51403&serialization=hessian2&p=1&v=4.0&weight=100&app_name=bank'
  assert.deepEqual(lists.at(-1), [`127.0.0.1:${inPort}?${parameters}&zone=east`])
  assert.deepEqual(await ask('GET /health'), { statusCode: 200, state: 'healthy' })
  server.close()
  await untilListed(0)
  assert.deepEqual(await ask('GET /health'), { statusCode: 503, state: 'unhealthy' })
  assert.match((await status()).problem, /ECONNREFUSED/)
  assert.equal((await status()).services[0]!.isRegistered, false)
  restart()
  await untilListed(1)
  await until(async () => (await status()).services[0]!.isRegistered)
})

test('a new configuration changes a registration without a gap, and a useless one is refused', async (t) => {
  const { url, port, lists, untilListed } = await setUp(t)
  const { sidecar } = await startBeside(t, url, applicationConfig(port, { services }))
  await untilListed(1)
  lists.splice(0, lists.length - 1)
  const lighter = { services: [{ ...service, metadata: { weight: '7' } }], advertise: '127.0.0.9' }
  await sidecar.configure(applicationConfig(port, lighter))
  await until(() => /^127\.0\.0\.9:\S+weight=7[^ ]*$/.test(lists.at(-1)!.join(' ')))
  for (const change of [{ address: undefined }, { inbound: 'missing' }, { advertise: '0.0.0.0' }]) {
    const refused = sidecar.configure(applicationConfig(port, { services, ...change }))
    await assert.rejects(refused, { code: 'SETTEE_MESH_BAD_CONFIG' })
  }
  assert.ok(lists.every((list) => list.length > 0))
  await sidecar.configure(applicationConfig(port))
  await untilListed(0)
})

for (const protocol of ['bolt', 'dubbo', 'tri'] as const) {
  test(`a ${protocol} service is found by a Settee caller and by another sidecar`, async (t) => {
    const { url } = await startRegistry(t)
    const { port } = await startProvider(t, 'provider')
    const config = applicationConfig(port, { services: [{ ...service, protocol }] })
    const { status } = await startBeside(t, url, config)
    const registry = await connect(t, url)
    const rpc = createRpcClient({ application: 'caller', registry, connectWaitMs: 20_000 })
    t.after(() => rpc.close())
    assert.equal(await rpc.client(bank).pay('a'), 'provider')
    await until(async () => (await status()).services[0]!.isRegistered)
    const { outPort } = await startBeside(t, url, applicationConfig(port))
    assert.equal(await createCaller(t, protocol, outPort).pay('b'), 'provider')
  })
}

test('a stop withdraws, lets calls finish, and serves outbound calls until the application ends', async (t) => {
  const { url, lists, untilListed } = await setUp(t)
  const [started, release] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
  const app = await startProvider(t, 'app', { pay: () => (started.resolve(), release.promise) })
  const own = await startBeside(t, url, applicationConfig(app.port, { services }))
  await untilListed(1)
  const running = createCaller(t, 'bolt', own.inPort).pay('slow')
  await started.promise
  let hasStopped = false
  const stopping = own.sidecar.stop().then(() => (hasStopped = true))
  await untilListed(0)
  release.resolve('finished')
  assert.equal(await running, 'finished')
  await startProvider(t, 'other', {}, { registry: await connect(t, url) })
  await until(() => lists.at(-1)!.join().includes('app_name=other'))
  const rpc = createRpcClient({ application: 'app', connectWaitMs: 20_000 })
  t.after(() => rpc.close())
  const other = rpc.client(bank, { addresses: [`127.0.0.1:${own.outPort}`] })
  assert.equal(await other.pay('last'), 'other')
  await app.server.stop()
  await until(async () => (await own.status()).problem !== '')
  assert.equal(await other.pay('after its port has closed'), 'other')
  assert.equal(hasStopped, false)
  rpc.close()
  await stopping
})

test('a drain lasts until it is ended or the application has restarted', async (t) => {
  const { url, server, port, untilListed, restart } = await setUp(t)
  const { ask, status } = await startBeside(t, url, applicationConfig(port, { services }))
  await untilListed(1)
  assert.deepEqual(await ask('POST /drain'), { statusCode: 200, success: true })
  await untilListed(0)
  assert.deepEqual(await ask('GET /health'), { statusCode: 503, state: 'draining' })
  await ask('DELETE /drain')
  await untilListed(1)
  await ask('POST /drain')
  await untilListed(0)
  server.close()
  await until(async () => (await status()).problem !== '')
  restart()
  await untilListed(1)
})

test('the API refuses what can have no effect, and requests from browsers', async (t) => {
  const { url, port } = await setUp(t)
  const config = applicationConfig(port)
  const [inbound, outbound] = [config.listeners[0]!, config.listeners[1]!]
  const routes = [{ ...inbound.routes[0]!, match: { service: 'shop.Bank' } }]
  const listeners = [{ ...inbound, protocols: ['bolt' as const], routes }, outbound]
  const { ask, status, outPort, logged } = await startBeside(t, url, { ...config, listeners })
  for (const [body, reason] of [
    ['{"secretKey": x', /^the body is not JSON$/],
    [{}, /serviceName/],
    [{ ...published, protocolType: 'rest' }, /protocolType/],
    [{ ...published, protocolType: 'dubbo' }, /lacks the protocol dubbo/],
    [{ ...published, group: 'other' }, /group/],
    [{ ...published, port: '1' }, /the port 1;/],
    [{ serviceName: 'shop.Stock:1.0' }, /no route/],
  ] as const) {
    const { statusCode, success, errorMessage } = await ask('POST /services/publish', body)
    assert.deepEqual([statusCode, success], [200, false])
    assert.match(String(errorMessage), reason)
    assert.ok(logged.some((line) => line.endsWith(String(errorMessage))))
  }
  for (const headers of [{ origin: 'http://localhost' }, { host: 'shop.example:13330' }]) {
    assert.equal((await ask('POST /services/publish', published, headers))['statusCode'], 403)
    assert.equal((await ask('GET /status', undefined, headers))['statusCode'], 403)
  }
  assert.equal(isFromLocalProgram('192.0.2.7', { host: '127.0.0.1' }), false)
  assert.equal((await ask('POST /services/publish', ' '.repeat(66_000)))['statusCode'], 400)
  assert.deepEqual((await status()).services, [])
  const { datas } = await ask('POST /services/subscribe', published)
  assert.deepEqual(datas, [`127.0.0.1:${outPort}?p=1&v=4.0`])
})

test('a publication survives the end of the sidecar, but not a new run of the application', async (t) => {
  const { url, server, port, lists, dir: stateDir, untilListed, restart } = await setUp(t)
  const start = () => startBeside(t, url, applicationConfig(port), { stateDir })
  const first = await start()
  await first.ask('POST /services/publish', { ...published, port: String(port) })
  await untilListed(1)
  first.sidecar.destroy()
  await untilListed(0)
  server.close()
  lists.length = 0
  const second = await start()
  await until(async () => (await second.status()).state === 'unhealthy')
  assert.equal((await second.status()).services[0]!.problem, 'the application is unhealthy')
  assert.deepEqual(lists.flat(), [])
  restart()
  await untilListed(1)
  // sofa-bolt-python sends this for each client that it creates.
  await second.ask('POST /configs/application', { appName: 'bank' })
  assert.equal((await second.status()).services.length, 1)
  server.close()
  await untilListed(0)
  await second.ask('POST /configs/application', { appName: 'bank' })
  assert.deepEqual((await second.status()).services, [])
  assert.deepEqual((await (await start()).status()).services, [])
})

test('the stored file of 0.2.0 opens, and a damaged or newer one is reported', async (t) => {
  const { url, port, dir: stateDir } = await setUp(t)
  const start = (change = {}) => startBeside(t, url, applicationConfig(port, change), { stateDir })
  await (await start()).ask('POST /services/publish', published)
  const path = join(stateDir, (await readdir(stateDir))[0]!)
  const written = await readFile(path, 'utf8')
  for (const [from, to, reason] of [
    ['shop.Bank', 'shop.Tank', /damaged/],
    ['"format":1', '"format":2', /newer release/],
  ] as const) {
    await writeFile(path, written.replace(from, to))
    const { status, logged } = await start()
    assert.deepEqual((await status()).services, [])
    assert.match(logged.join(), reason)
  }
  await (await start()).ask('POST /services/publish', published)
  assert.match(await readFile(path, 'utf8'), /"format":2/)
  await copyFile(join(import.meta.dirname, '../../test/fixtures/published-1.json'), path)
  assert.deepEqual((await (await start()).status()).services, [])
  // The checks go to the test's own port, and not to the one in the file.
  const { healthCheck } = applicationConfig(port).application!
  const same = await start({ address: '127.0.0.1:12200', healthCheck: { ...healthCheck, port } })
  assert.equal((await same.status()).services[0]!.name, 'shop.Bank:1.0')
})

test('an upgrade keeps the service listed, and passes on a publication that arrives late', async (t) => {
  const { url, port, lists, dir, untilListed } = await setUp(t)
  const options = { upgradeSocket: join(dir, 'upgrade.sock') }
  const start = () => startBeside(t, url, applicationConfig(port), options)
  const first = await start()
  await first.ask('POST /services/publish', published)
  await untilListed(1)
  lists.splice(0, lists.length - 1)
  const body = JSON.stringify({ serviceName: 'shop.Late:1.0' })
  const head = `Host: localhost\r\nExpect: 100-continue\r\nContent-Length: ${body.length}`
  const late = dial(first.apiPort, '127.0.0.1')
  late.write(`POST /services/publish HTTP/1.1\r\n${head}\r\n\r\n`)
  await once(late, 'readable')
  const second = await start()
  late.write(body)
  assert.match(await text(late), /"success":true/)
  assert.equal(await first.sidecar.ended, 'upgrade')
  const names = (await second.status()).services.map(({ name }) => name)
  assert.deepEqual(names, ['shop.Bank:1.0', 'shop.Late:1.0'])
  assert.equal(second.apiPort, first.apiPort)
  // This list comes after all that the upgrade has caused.
  await (await connect(t, url)).publish(dataId, '127.0.0.1:1').acknowledged
  await untilListed(2)
  assert.ok(lists.every((list) => list.join().includes(`:${first.inPort}?`)))
  assert.match(lists.at(-1)!.join(), /&mesh\.upgrades=1/)
  await second.ask('POST /services/unpublish', { serviceName: 'shop.Bank:1.0' })
  await untilListed(1)
})
