import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { on, once } from 'node:events'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import { createManualClock } from '@settee/kit'
import { NacosClient, type NacosServiceInfo } from '@settee/nacos/internal'
import { startNacosServer } from '@settee/nacos/internal/server'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { createRegistryServer, createServiceName } from '../server/server.ts'
import { serveNaming } from './naming.ts'

const pay = { serviceName: 'pay', groupName: 'DEFAULT_GROUP' }
const at = (port: number, fields = {}) => ({ ip: '10.0.0.7', port, ...fields })
const portsOf = (info: unknown) => (info as NacosServiceInfo).hosts.map(({ port }) => port)

class NamingClient extends NacosClient {
  protected override readonly module = 'naming'
}

async function start(
  t: TestContext,
  { reconnectMs = (): number => 0, limits = {}, portClock = createManualClock() } = {},
) {
  const [clock, state] = [createManualClock(), { isPaused: false }]
  const holdsPushes = () => state.isPaused
  const options = { port: 0, warmUpMs: 0, pushPauseMs: 0, holdsPushes, limits, clock }
  const registry = createRegistryServer(options)
  await registry.start()
  const { directory } = registry
  const services = [serveNaming({ directory, clock, reconnectMs })]
  const server = await startNacosServer({ services, port: 0, log: { warn() {} }, clock: portClock })
  t.after(() => server.stop().then(() => registry.stop()))
  const origin = `http://127.0.0.1:${server.http.port}`
  const connect = () => {
    const [client, pushes] = [new NamingClient(origin), [] as number[][]]
    t.after(() => client.close())
    client.listeners.add((push) => push && pushes.push(portsOf(push.body['serviceInfo'])))
    const request = (type: string, fields: object) => client.request(type, { ...pay, ...fields })
    const change = (type: string, instance: object) =>
      request('InstanceRequest', { type, instance })
    return { client, pushes, request, change }
  }
  const http = async (route: string, fields: object) => {
    const [method, path] = route.split(' ') as [string, string]
    const query = new URLSearchParams({ serviceName: 'DEFAULT_GROUP@@pay', ...fields })
    const response = await fetch(`${origin}/nacos/${path}?${query.toString()}`, { method })
    return `${response.ok ? '' : `${response.status} `}${await response.text()}`
  }
  const urls = () => directory.read(createServiceName('pay'))!.endpoints.map(({ url }) => url)
  const advance = (seconds: number) => {
    for (let i = 0; i < seconds; i++) clock.advance(1000)
  }
  return { server, state, connect, http, urls, advance }
}

test('a registration replaces those of its connection, and subscribers receive each list', async (t) => {
  const { connect, urls } = await start(t)
  const [provider, { request, pushes }] = [connect(), connect()]
  await request('SubscribeServiceRequest', { subscribe: true, clusters: 'DEFAULT' })
  const untilPushed = (ports: number[]) => until(() => pushes.at(-1)?.join() === ports.join())
  await untilPushed([])
  await provider.change('registerInstance', at(1))
  await untilPushed([1])
  const instances = [
    at(2),
    at(2, { weight: 2 }),
    at(3, { enabled: false }),
    at(4, { cluster: 'B' }),
  ]
  await provider.request('BatchInstanceRequest', { type: 'batchRegisterInstance', instances })
  await untilPushed([2, 2])
  assert.equal(urls().length, 4)
  const other = await request('ServiceQueryRequest', { namespace: 'test' })
  assert.deepEqual(portsOf(other['serviceInfo']), [])
  assert.deepEqual((await request('ServiceListRequest', {}))['serviceNames'], ['pay'])
  await provider.change('deregisterInstance', at(2))
  await untilPushed([])
})

test('an address stays listed while any connection registers it', async (t) => {
  const { server, connect, urls } = await start(t)
  const [first, second, third] = [connect(), connect(), connect()]
  for (const [v, { change }] of [first, second, third].entries())
    await change('registerInstance', at(1, { metadata: { v } }))
  await first.change('deregisterInstance', at(1))
  assert.deepEqual(urls(), ['10.0.0.7:1?v=2'])
  third.client.close()
  await until(() => urls().join() === '10.0.0.7:1?v=1')
  await server.stop()
  assert.deepEqual(urls(), ['10.0.0.7:1?v=1'], 'a server that stops unregisters nothing')
})

test('a client that reconnects in time stays listed, and one that does not is removed', async (t) => {
  let reconnectMs = 3000
  const { server, connect, urls, advance } = await start(t, { reconnectMs: () => reconnectMs })
  for (const port of [1, 2]) {
    const { change, client } = connect()
    await change('registerInstance', at(port))
    client.close()
  }
  await until(() => server.grpc.connectionCount === 0)
  reconnectMs = 10_000
  advance(5)
  assert.equal(urls().length, 2)
  await connect().change('registerInstance', at(1))
  advance(11)
  assert.deepEqual(urls(), ['10.0.0.7:1'])
})

test('a client that is cut off loses its instances', async (t) => {
  const portClock = createManualClock()
  const { server, urls } = await start(t, { portClock })
  const relay = await startRelay(t, server.grpc.port)
  const client = new NamingClient(`http://127.0.0.1:${relay.port - 1000}`)
  t.after(() => client.close())
  await client.request('InstanceRequest', { ...pay, type: 'registerInstance', instance: at(1) })
  void relay.silence()
  assert.equal(urls().length, 1)
  portClock.advance(20_000)
  await until(() => urls().length === 0)
})

test('without a complete list, reads are refused and a subscription is pushed later', async (t) => {
  const { state, connect, http, advance } = await start(t)
  advance(30)
  state.isPaused = true
  await http('POST v1/ns/instance', at(1))
  assert.match(await http('GET v1/ns/instance/list', {}), /^503 lists are not available/)
  assert.match(await http('GET v1/ns/service/list', {}), /^503/)
  const { request, pushes } = connect()
  const subscribing = request('SubscribeServiceRequest', { subscribe: true })
  await assert.rejects(subscribing, { details: { errorCode: 503 } })
  state.isPaused = false
  advance(1)
  await until(() => pushes.length > 0)
  assert.deepEqual(pushes[0], [1])
})

test('heartbeats keep an instance for the time in its metadata', async (t) => {
  const { http, urls, advance } = await start(t)
  const metadata = {
    'preserved.heart.beat.interval': '1000',
    'preserved.heart.beat.timeout': '3000',
  }
  const beat = async (fields: object) => JSON.parse(await http('PUT v1/ns/instance/beat', fields))
  assert.equal((await beat(at(1))).code, 20_404)
  assert.equal((await beat({ beat: JSON.stringify(at(1, { metadata })) })).code, 10_200)
  for (let i = 0; i < 3; i++) {
    advance(2)
    assert.partialDeepStrictEqual(await beat(at(1)), { code: 10_200, clientBeatInterval: 1000 })
  }
  advance(5)
  assert.deepEqual(urls(), [])
  const slow = JSON.stringify({ 'preserved.heart.beat.interval': '20000' })
  assert.match(await http('POST v1/ns/instance', at(1, { metadata: slow })), /^400 the heartbeat/)
})

test('an instance is updated, described and removed over HTTP v1, v2 and v3', async (t) => {
  const { http, urls } = await start(t)
  assert.match(await http('PUT v1/ns/instance', at(1)), /^400 .* is not registered/)
  assert.equal(await http('POST v1/ns/instance', at(1)), 'ok')
  assert.match(await http('PUT v2/ns/instance', at(1, { enabled: false })), /"data":"ok"/)
  await http('PUT v1/ns/instance/beat', { beat: JSON.stringify(at(1)) })
  assert.match(await http('GET v1/ns/instance', at(1)), /"enabled":false/)
  assert.match(
    await http('GET v1/ns/instance/list', {}),
    /"name":"DEFAULT_GROUP@@pay".*"hosts":\[\]/,
  )
  assert.match(await http('GET v1/ns/instance', at(2)), /^404/)
  assert.match(await http('POST v3/client/ns/instance', at(2, { heartBeat: true })), /21003/)
  await http('POST v3/client/ns/instance', at(2))
  assert.match(
    await http('GET v3/client/ns/instance/list', {}),
    /"data":\[{"instanceId":"10.0.0.7#2#/,
  )
  await http('DELETE v1/ns/instance', at(1))
  await http('DELETE v3/client/ns/instance', at(2))
  assert.deepEqual(urls(), [])
})

test('a heartbeat or update that names only the address keeps cluster and metadata', async (t) => {
  const { http, urls, advance } = await start(t)
  const metadata = 'v=2,preserved.heart.beat.timeout=60000'
  await http('POST v1/ns/instance', at(1, { clusterName: 'None', metadata }))
  const registered = urls()
  await http('PUT v1/ns/instance/beat', { beat: JSON.stringify(at(1)) })
  advance(20)
  assert.deepEqual(urls(), registered)
  for (const enable of [false, true]) await http('PUT v1/ns/instance', at(1, { enable }))
  assert.deepEqual(urls(), registered)
  await http('PUT v1/ns/instance', at(1, { metadata: '{}' }))
  assert.deepEqual(urls(), ['10.0.0.7:1?nacos.cluster=None'])
})

test('the heartbeat of a persistent instance registers no ephemeral one', async (t) => {
  const { http, urls } = await start(t)
  const beat = JSON.stringify(at(1, { ephemeral: false }))
  assert.match(await http('PUT v1/ns/instance/beat', { beat }), /"code":20404/)
  assert.deepEqual(urls(), [])
})

test('a UDP push goes to the address of the request until it is acknowledged', async (t) => {
  const { http, advance } = await start(t)
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  t.after(() => socket.close())
  await once(socket, 'listening')
  const messages = on(socket, 'message')
  const receive = async () => {
    const [bytes, sender] = (await messages.next()).value!
    const { lastRefTime, data } = JSON.parse(gunzipSync(bytes).toString())
    const ack = () => socket.send(`{"lastRefTime":"${lastRefTime}"}`, sender.port, sender.address)
    return { ack, ports: portsOf(JSON.parse(data)) }
  }
  const metadata = `a=${'x'.repeat(2000)}`
  await http('POST v1/ns/instance', at(1, { metadata }))
  await http('GET v1/ns/instance/list', { udpPort: socket.address().port, clientIP: '127.0.0.2' })
  advance(1)
  await http('POST v1/ns/instance', at(2))
  assert.deepEqual((await receive()).ports, [1, 2])
  advance(1)
  await setImmediate()
  advance(1)
  const repeated = await receive()
  assert.deepEqual(repeated.ports, [1, 2])
  repeated.ack()
  // The clock stands still, so only the acknowledgement lets the next push begin.
  await http('DELETE v1/ns/instance', at(2))
  assert.deepEqual((await receive()).ports, [1])
})

test('unsupported, invalid and excessive requests are refused by name', async (t) => {
  const { connect, http, urls } = await start(t, { limits: { maxRegistrationsPerConnection: 2 } })
  const { request, change } = connect()
  const batch = (instances: unknown) =>
    request('BatchInstanceRequest', { type: 'batchRegisterInstance', instances })
  await assert.rejects(change('replaceInstance', at(1)), /type must be registerInstance or/)
  await assert.rejects(batch([at(1), at(-1)]), /no address/)
  await assert.rejects(batch([at(1, { ephemeral: false })]), /persistent/)
  await assert.rejects(request('ServiceQueryRequest', { serviceName: '' }), /serviceName/)
  await assert.rejects(request('ServiceListRequest', { selector: '{"type":"label"}' }), /selector/)
  await assert.rejects(request('NamingFuzzyWatchRequest', {}), /NamingFuzzyWatchRequest is not/)
  assert.match(await http('POST v1/ns/service', {}), /^501 POST \/nacos\/v1\/ns\/service is not/)
  assert.match(await http('POST v1/ns/instance', at(1, { ephemeral: false })), /^501/)
  assert.deepEqual(urls(), [])
  for (const port of [1, 2]) await http('POST v1/ns/instance', at(port))
  assert.match(await http('POST v1/ns/instance', at(3)), /^429/)
})

test('a light heartbeat finds its instance while no list is available', async (t) => {
  const { http, state } = await start(t)
  const metadata = 'preserved.heart.beat.interval=1000'
  await http('POST v1/ns/instance', at(1, { metadata }))
  state.isPaused = true
  assert.match(await http('PUT v1/ns/instance/beat', at(1)), /"clientBeatInterval":1000,/)
})

test('no spelling of a namespace reads the list of another', async (t) => {
  const { http } = await start(t)
  await http('POST v1/ns/instance', at(1, { serviceName: 'pay#@#a', namespaceId: 'b' }))
  const fields = { serviceName: 'pay', namespaceId: 'a#@#b' }
  assert.match(await http('GET v1/ns/instance/list', fields), /^400 a namespace or group/)
})

test('a client that can get no UDP pushes because of a limit still gets its list', async (t) => {
  const { http } = await start(t, { limits: { maxDataCount: 1 } })
  await http('POST v1/ns/instance', at(1, { serviceName: 'other' }))
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  t.after(() => socket.close())
  await once(socket, 'listening')
  const fields = { udpPort: socket.address().port }
  assert.match(await http('GET v1/ns/instance/list', fields), /"hosts":\[\]/)
})

test('instances that are lost together are listed only while no other accepts calls', async (t) => {
  const { server, connect, http, urls } = await start(t)
  const [live, subscriber, doomed] = [connect(), connect(), connect()]
  const instances = [at(1), at(2), at(3, { clusterName: 'B' })]
  await doomed.request('BatchInstanceRequest', { type: 'batchRegisterInstance', instances })
  await live.change('registerInstance', at(4))
  await subscriber.request('SubscribeServiceRequest', { subscribe: true })
  const list = async (fields = {}) =>
    portsOf(JSON.parse(await http('GET v1/ns/instance/list', fields))).toSorted((a, b) => a - b)
  doomed.client.close()
  await until(() => server.grpc.connectionCount === 2 && subscriber.pushes.at(-1)?.join() === '4')
  assert.equal(urls().length, 4, 'the registry keeps them for its own clients')
  assert.deepEqual(await list(), [4])
  assert.deepEqual(await list({ clusters: 'B' }), [3])
  await live.change('registerInstance', at(4, { weight: 0 }))
  assert.deepEqual(await list(), [1, 2, 3, 4])
  await live.change('registerInstance', at(4, { enabled: false }))
  assert.deepEqual(await list(), [1, 2, 3])
})
