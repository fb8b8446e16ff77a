/** Tests the registry on real nodes, with real clients. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { createApp, http, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { startPostgres } from '@settee/databases/postgres'
import { sleep } from '@settee/kit'
import { createRegistryClient } from '@settee/registry'
import { directoryOf, registry } from '@settee/registry/module'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { connectTo, startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'

const database = await startPostgres()
after(() => database.stop())
const app = createApp({ name: 'nodes' })
  .use(cluster)
  .use(registry)
  .use(http({ port: 0 }))
const settings = { 'registry.warm-up': '0', 'registry.hold': '10m' }

/** A client behind a relay that the test connects to a node, or disconnects. */
async function join(t: TestContext, first: RunningApp) {
  let target: string | undefined = listenerAddressOf(first, 'registry')
  const { address, cut } = await startRelay(t, () =>
    target === undefined ? undefined : connectTo(target),
  )
  const client = createRegistryClient({ address, application: 'shop', onWarning() {} })
  const plug = (node?: RunningApp): void => {
    target = node && listenerAddressOf(node, 'registry')
    cut()
  }
  t.after(() => client.close())
  const lists: string[] = []
  client.subscribe('shop', (urls, kept) => {
    lists.push(
      urls
        .map((url) => (kept.has(url) ? `${url}?` : url))
        .toSorted()
        .join(' '),
    )
  })
  const sees = async (list: string): Promise<void> => {
    for (let i = 0; i < 6000 && lists.at(-1) !== list; i++) await sleep(10)
    assert.equal(lists.at(-1), list)
  }
  return { client, plug, lists, sees }
}

test('a consumer is unaffected by the loss of its node, and an unregister at another node takes effect', async (t) => {
  await using nodes = new TestCluster(database.url, app)
  const [a, b] = [await nodes.start(0, settings), await nodes.start(1, settings)]
  const [moving, leaving, here, there] = await Promise.all([
    join(t, a),
    join(t, a),
    join(t, a),
    join(t, b),
  ])
  moving.client.publish('shop', 'm')
  const publication = leaving.client.publish('shop', 'l')
  await Promise.all([here.sees('l m'), there.sees('l m')])
  here.lists.length = there.lists.length = 0
  await a.stop()
  for (const one of [moving, leaving, here]) one.plug()
  await nodes.leader()
  const young = await nodes.start(0, settings)
  here.plug(young)
  moving.plug(b)
  await (await join(t, young)).sees('l m')
  for (const one of [here, moving]) await one.client.publish('other', 'x').acknowledged
  await publication.withdraw()
  leaving.plug(young)
  await Promise.all([here.sees('m'), there.sees('m')])
  assert.deepEqual([here.lists, there.lists], [['m'], ['m']])
})

test('a list whose providers all vanish is kept with a reason, also by a new node, until it is released', async (t) => {
  await using nodes = new TestCluster(database.url, app)
  const a = await nodes.start(0, settings)
  const [provider, here] = [await join(t, a), await join(t, a)]
  for (const url of ['a', 'b', 'c']) provider.client.publish('shop', url)
  await here.sees('a b c')
  provider.plug()
  await here.sees('a? b? c?')
  const there = await join(t, await nodes.start(1, settings))
  await there.sees('a? b? c?')
  const url = listenerAddressOf(await nodes.leader(), 'http')
  assert.match(
    (await ask(url, '/api/v1/system/incidents')).text,
    /3 of 3 endpoints of \\"shop\\" disappeared/,
  )
  const post = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"by":"Ann","why":"gone"}',
  }
  const release = () => ask(url, '/api/v1/registry/services/shop/release', post)
  assert.deepEqual((await release()).json(), { releasedCount: 3 })
  await Promise.all([here.sees(''), there.sees('')])
  assert.equal((await release()).status, 404)
})

test('an unregister takes effect while a node warms up, and closing a client unregisters its endpoints', async (t) => {
  await using nodes = new TestCluster(database.url, app)
  const node = await nodes.start(0, { 'registry.warm-up': '10m' })
  const [provider, consumer] = [await join(t, node), await join(t, node)]
  for (const url of ['a', 'b', 'c']) provider.client.publish('shop', url)
  await Promise.all([consumer.sees('a b c'), provider.sees('a b c')])
  provider.client.close()
  await consumer.sees('')
})

test('a node that has lost its folder does not report a service as empty during its warm-up', async () => {
  await using nodes = new TestCluster(database.url, app)
  const readAfterStart = async (folder: number) => {
    const node = await nodes.start(folder, { 'registry.warm-up': '10m' })
    const directory = directoryOf(node.context)
    const service = { namespace: 'default', group: 'g', name: 'other' }
    const instance = { service, id: 'a', urls: ['bolt://127.0.0.1:1'], application: 'a' }
    directory.connect({ address: '127.0.0.1:1', protocol: 'test' }).publish(instance)
    await until(() => directory.read(service))
    const list = directory.read({ ...service, name: 'stock' })
    await node.stop()
    return list?.endpoints
  }
  assert.deepEqual(await readAfterStart(0), [])
  assert.equal(await readAfterStart(1), undefined)
})

test('endpoints are replicated between nodes while the database is down', async (t) => {
  await using nodes = new TestCluster(database.url, app)
  const patient = { ...settings, 'cluster.lease': '60s' }
  const provider = await join(t, await nodes.start(0, patient))
  const consumer = await join(t, await nodes.start(1, patient))
  const publication = provider.client.publish('shop', 'a')
  await consumer.sees('a')
  await database.stop()
  provider.client.publish('shop', 'b\u2028')
  await publication.withdraw()
  await consumer.sees('b\u2028')
})
