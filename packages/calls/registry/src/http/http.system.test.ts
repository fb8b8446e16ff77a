/** Tests the HTTP API for applications on a real HTTP port, beside a Bolt client. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { test, type TestContext } from 'node:test'
import { http } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { createManualClock, type Clock } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createRegistryClient } from '../index.ts'
import { directoryOf, registry } from '../module.ts'
import { createServiceName } from '../protocol/names.ts'
import type { InstanceList } from './api.ts'
import { discovery } from './module.ts'

const root = '/api/v1/discovery/services'
const instance = '/stock/instances/10.0.0.7:80'
const json = { 'content-type': 'application/json' }

async function start(t: TestContext, flags: readonly string[] = [], clock?: Clock) {
  const argv = ['--registry.warm-up=0', '--registry.push-pause=0', ...flags]
  const app = await startControlPlane(t, [registry, discovery, http({ port: 0 })], {
    argv,
    ...(clock && { clock }),
  })
  const responses: IncomingMessage[] = []
  t.after(() => responses.forEach((one) => one.destroy()))
  const [bolt, url] = app.listeners.map(({ address }) => address) as [string, string]
  const put = (path: string, body: object | string = {}, headers = {}) =>
    ask(url, root + path, {
      method: 'PUT',
      headers: { ...json, ...headers },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    })
  async function open(path: string): Promise<IncomingMessage> {
    const [response] = await once(get(url + root + path, { agent: false }), 'response')
    responses.push((response as IncomingMessage).on('error', () => {}))
    return response as IncomingMessage
  }
  async function watch(path: string) {
    const response = await open(path)
    const stream = {
      response,
      text: '',
      lists: () =>
        [...stream.text.matchAll(/^data: (.*)\n\n/gm)].map(
          ([, data]) => JSON.parse(data!) as InstanceList,
        ),
      has: (count: number) => until(() => stream.lists().at(-1)?.instances.length === count),
    }
    response.setEncoding('utf8').on('data', (chunk: string) => (stream.text += chunk))
    return stream
  }
  const list = async (path: string) => (await ask(url, root + path)).json<InstanceList>().instances
  return { app, bolt, url, put, open, watch, list }
}

test('an instance is seen over HTTP and Bolt until it is deleted, and is no operator action', async (t) => {
  const { app, bolt, url, put, watch, list } = await start(t)
  const client = createRegistryClient({ address: bolt, application: 'order' })
  t.after(() => client.close())
  let urls: readonly string[] = []
  client.subscribe('stock', (newUrls) => (urls = newUrls))
  const [stock, other] = [await watch('/stock/watch'), await watch('/other/watch')]
  await Promise.all([stock.has(0), other.has(0)])
  const metadata = { weight: '7', constructor: 'a&b=%+\n杭', ['__proto__']: 'x' }
  const request = { metadata, scheme: 'http', zone: 'east', ttlMs: 60_000 }
  assert.deepEqual((await put(instance, request)).json(), { ttlMs: 60_000, renewAfterMs: 1000 })
  await Promise.all([stock.has(1), until(() => urls.length === 1)])
  assert.match(urls[0]!, /^http:\/\/10\.0\.0\.7:80\?weight=7&constructor=a%26b/)
  const [address, application] = ['10.0.0.7:80', 'stock']
  const listed = { address, application, scheme: 'http', path: '', zone: 'east', weight: 7 }
  assert.deepEqual(await list('/stock'), [{ ...listed, metadata, isKept: false }])
  assert.deepEqual((await ask(url, root)).json(), [{ service: 'stock', group: 'DEFAULT_GROUP' }])

  await put(instance, request)
  assert.equal((await ask(url, root + instance, { method: 'DELETE' })).status, 200)
  await stock.has(0)
  assert.equal((await ask(url, root + instance, { method: 'DELETE' })).status, 200)
  const versions = stock.lists().map(({ version }) => version)
  assert.equal(versions.length, 3, 'a renewal pushes nothing')
  assert.ok(versions[0]! < versions[1]! && versions[1]! < versions[2]!)
  assert.equal(other.lists().length, 1)
  assert.deepEqual(app.context.changes.list(10), [])
})

test('namespaces and groups are separate, in the query and in the body', async (t) => {
  const { url, put, list } = await start(t)
  await put(`${instance}?namespace=test`)
  await put(instance, { group: 'blue' })
  const count = async (query: string) => (await list(`/stock?${query}`)).length
  const queries = ['', 'namespace=test', 'group=blue', 'namespace=test&group=blue']
  assert.deepEqual(await Promise.all(queries.map(count)), [0, 1, 1, 0])
  await ask(url, `${root}${instance}?group=blue`, { method: 'DELETE' })
  assert.deepEqual(await Promise.all(queries.map(count)), [0, 1, 0, 0])
})

test('bad requests and pages of another origin register nothing', async (t) => {
  const { url, put, list } = await start(t, ['--token=secret'])
  const allowed = `${instance}?token=secret`
  const answers = [
    [401, /token/, await put(instance)],
    [403, /cross-origin/, await put(allowed, {}, { origin: 'http://other.example' })],
    [400, /content-type/, await put(allowed, {}, { 'content-type': 'text/plain' })],
    [400, /ttl: there is no such field/, await put(allowed, { ttl: 5 })],
    [400, /namespace: must not/, await put(allowed, { namespace: 'a#@#b' })],
    [400, /ttlMs/, await put(allowed, { ttlMs: 5 })],
    [400, /values are strings/, await put(allowed, { metadata: { port: 80 } })],
    [400, /whole number/, await put(allowed, { metadata: { weight: '0.5' } })],
    [400, /the body/, await put(allowed, '{')],
    [400, /host:port/, await put('/stock/instances/10.0.0.7?token=secret')],
    [400, /host:port/, await put('/stock/instances/a:1%3Fweight=0?token=secret')],
    [
      400,
      /call it directly/,
      await ask(url, '/api/v1/events?token=secret&follow=/discovery/services/a/watch'),
    ],
  ] as const
  for (const [status, message, { text, ...answer }] of answers) {
    assert.equal(answer.status, status, text)
    assert.match(text, message)
  }
  assert.deepEqual(await list('/stock?token=secret'), [])
})

test('no list is given during the warm-up, and a lease lasts only while it is renewed', async (t) => {
  const clock = createManualClock()
  const { url, put, watch, list } = await start(t, ['--registry.warm-up=5s'], clock)
  const stock = await watch('/stock/watch')
  assert.equal((await ask(url, `${root}/stock`)).status, 503)
  for (let second = 0; second < 20; second++) {
    assert.deepEqual((await put(instance)).json(), { ttlMs: 15_000, renewAfterMs: 2500 })
    clock.advance(1000)
  }
  await until(() => stock.text.includes(': still here'))
  await stock.has(1)
  assert.equal(stock.lists().length, 1)
  clock.advance(13_000)
  assert.equal((await list('/stock')).length, 1)
  await until(() => stock.lists().length === 2, { onPoll: () => clock.advance(500) })
  await stock.has(0)
})

test('after a restart, a Bolt subscriber keeps a leased instance until the restart wait ends', async (t) => {
  const folder = createTemporaryFolder(t)
  const [clock, flags] = [createManualClock(), [`--data=${folder}`]]
  let node = await start(t, flags, clock)
  const client = createRegistryClient({
    address: async () => node.bolt,
    application: 'order',
    onWarning() {},
  })
  t.after(() => client.close())
  let urls: readonly string[] = []
  client.subscribe('stock', (newUrls) => (urls = newUrls))
  await node.put(instance)
  await until(() => urls.length === 1)
  await node.app.stop()
  node = await start(t, flags, clock)
  await node.put('/stock/instances/10.0.0.8:80', { ttlMs: 3_600_000 })
  await until(() => urls.includes('10.0.0.8:80'))
  assert.deepEqual(urls.toSorted(), ['10.0.0.7:80', '10.0.0.8:80'])
  await until(() => urls.length === 1, { onPoll: () => clock.advance(1000) })
  await node.app.stop()
})

test('watches have their own limit, and do not use up the connections of the console', async (t) => {
  const { app, url, open } = await start(t, ['--discovery.max-watches=1100'])
  const watches: IncomingMessage[] = []
  while (watches.length < 1100)
    watches.push(...(await Promise.all(Array.from({ length: 100 }, () => open('/stock/watch')))))
  assert.ok(watches.every(({ statusCode }) => statusCode === 200))
  assert.equal((await ask(url, '/api/v1/system/overview')).status, 200)
  assert.match((await ask(url, `${root}/stock/watch`)).text, /--discovery.max-watches/)
  watches[0]!.destroy()
  await until(async () => (await open('/stock/watch')).statusCode === 200)
  await app.stop()
})

test('a watcher that does not read is disconnected, and delays no other', async (t) => {
  const clock = createManualClock()
  const { app, url, open, watch } = await start(t, [], clock)
  const session = directoryOf(app.context).connect({ address: '127.0.0.1', protocol: 'test' })
  const publish = (service: string, id: string, note: string): void => {
    const urls = [`10.0.0.7:80?note=${note}`]
    session.publish({ service: createServiceName(service), id, urls, application: 'a' })
  }
  const countWatches = async () =>
    (await ask(url, '/api/v1/registry/services/big')).json<{ subscriberCount: number }>()
      .subscriberCount
  for (let id = 0; id < 200; id++) publish('big', String(id), 'x'.repeat(4000) + id)
  await open('/big/watch')
  const small = await watch('/small/watch')
  assert.equal(await countWatches(), 1)
  await until(async () => (await countWatches()) === 0, {
    onPoll() {
      publish('big', 'changing', String(clock.now()))
      clock.advance(2000)
    },
  })
  publish('small', 'a', '')
  await until(() => small.lists().length === 2, { onPoll: () => clock.advance(100) })
})

test('the OpenAPI document asks for no operator, and describes the events', async (t) => {
  const { url } = await start(t)
  type Paths = Record<string, Record<string, object>>
  const { paths } = (await ask(url, '/api/v1/openapi.json')).json<{ paths: Paths }>()
  const { put, delete: remove } = paths[`${root}/{service}/instances/{address}`]!
  assert.match(JSON.stringify(put), /"metadata":\{"type":"object","additionalProperties"/)
  assert.doesNotMatch(JSON.stringify(put), /"by"/)
  assert.doesNotMatch(JSON.stringify(remove), /requestBody/)
  assert.match(JSON.stringify(paths[`${root}/{service}/watch`]), /text\/event-stream.*"instances"/)
})

test('an instance cannot register the address on which it only listens', async (t) => {
  const { put, list } = await start(t)
  for (const address of ['0.0.0.0:80', '%5B::%5D:80']) {
    const { error } = (await put(`/stock/instances/${address}`)).json<{ error: Error }>()
    assert.match(error.message, /callers cannot connect to it/)
  }
  assert.deepEqual(await list('/stock'), [])
})
