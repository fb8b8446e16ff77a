/** The lists that the HTTP API cuts by position: their pages hold each item exactly once. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { freePort } from '@settee/databases/free-port'
import { createManualClock } from '@settee/kit'
import { connectKv, startKvServer } from '@settee/kv'
import { sidecarModule } from '@settee/mesh/internal/module'
import { producer, queueSettings, topic } from '@settee/mq'
import { createRegistryClient } from '@settee/registry'
import { locks, sequences } from '@settee/state'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createApp as createFullApp } from '../src/application.ts'
import { createControlPlane } from '../src/index.ts'
import { Site, type Fields } from './actions/row.ts'
import { AccessSite } from './support/access-site.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const site = await Site.start(stack, { 'registry.warm-up': '0' })
const argv = [`--url=${site.url}`, '--log.level=off']
const names = ['a', 'b', 'c', 'd', 'e']

/** Reads pages of two items, and compares them with the whole list, which has `expected`. */
async function assertPages(
  expected: readonly string[],
  read: (page: Fields) => Promise<readonly string[]>,
): Promise<void> {
  const whole = await read({})
  assert.deepEqual(whole.toSorted(), expected)
  for (let start = 0; start <= whole.length + 1; start += 2)
    assert.deepEqual(await read({ limit: 2, skip: start }), whole.slice(start, start + 2))
}

test('the endpoints and subscribers of a service', async () => {
  const address = listenerAddressOf(site.plane, 'registry')
  const addresses = names.map((_, index) => `127.0.0.2:${index + 1}`)
  for (const [index, application] of names.entries()) {
    const client = stack.adopt(createRegistryClient({ application, address }), (one) => one.close())
    await client.publish('stock', addresses.at(-1 - index)!).acknowledged
    client.subscribe('stock', () => {})
  }
  const read = (page: Fields) => site.call('registry.service', { dataId: 'stock', ...page })
  await until(async () => (await read({})).subscribers.filter((one) => one.isUpToDate).length === 5)
  for (const list of ['endpoints', 'subscribers'])
    await assertPages(names, async (page) => (await read(page))[list].map((one) => one.application))
  assert.partialDeepStrictEqual(await read({ text: '127.0.0.2:', limit: 1, skip: 4 }), {
    endpointCount: 5,
    endpoints: [{ address: '127.0.0.2:5' }],
  })
})

test('documents that were published at the same time', async () => {
  const clock = createManualClock(Date.now())
  const own = new Site(await startControlPlane(stack, createControlPlane(), { clock }))
  for (const dataId of names)
    await own.call('config.publish', { dataId, group: 'BANK', content: '1' })
  const read = async (page: Fields) =>
    (await own.call('config.documents', page)).map((one) => one.dataId)
  await assertPages(names, read)
})

test('the locks and sequences that match a filter', async () => {
  const app = stack.adopt(await createFullApp({ name: 'billing' }).start({ argv }), (one) =>
    one.stop(),
  )
  const wanted = names.map((name) => `account-${name}`)
  for (const name of wanted.flatMap((one) => [one, `other-${one.at(-1)}`])) {
    await locks(app.context).acquire(name)
    await sequences(app.context).next(name)
  }
  for (const list of ['locks', 'sequences']) {
    await assertPages(wanted, async (page) => {
      const answer = await site.call(`state.${list}`, { text: 'account', ...page })
      assert.equal(answer.total, 5)
      return answer[list].map(({ name }) => name)
    })
  }
})

test('the keys and locks of the key-value store, of which there are more keys', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const [dir, token] = [createTemporaryFolder(stack), 'of-the-store']
  await stack.use(await startKvServer({ name: 'a', dir, members: { a: address }, token })).ready
  const url = `raft://${address}?token=${token}`
  const store = stack.use(await connectKv(url))
  const keys = names.map((name) => `flags/${name}`)
  for (const key of ['before', ...keys, 'last']) await store.put(key, '')
  for (const key of keys.slice(0, 3)) await store.acquireLock(key, 'worker', 600_000)
  const own = await Site.start(stack, { 'kv.url': url })
  const read = (page: Fields) => own.call('kv.list', { prefix: 'flags/', ...page })
  await assertPages(keys, async (page) => (await read(page)).keys.map(({ key }) => key))
  await assertPages(keys.slice(0, 3), async (page) =>
    (await read(page)).locks.map(({ name }) => name),
  )
  assert.equal((await read({ limit: 2, skip: 2 })).hasMore, true)
  assert.equal((await read({ limit: 2, skip: 3 })).hasMore, false)
})

test('access traffic with equal counts', async () => {
  const guarded = stack.adopt(await AccessSite.start(), (one) => one.stop())
  await guarded.applyRules({ topics: { 'paid-*': { send: ['billing'] } } })
  const { token } = await guarded.createToken('shop')
  const shop = await guarded.startApp(createApp({ name: 'shop' }).use(queueSettings), token)
  const topics = names.map((name) => `paid-${name}`)
  for (const name of topics)
    await assert.rejects(producer(shop.context).send(topic<number>(name), 1))
  async function read(page: Fields): Promise<string[]> {
    const query = new URLSearchParams({ search: 'paid-', ...page })
    return (await guarded.get(`/access/traffic?${query}`)).rows.map(({ resource }) => resource)
  }
  await until(async () => (await read({})).length === 5, { intervalMs: 50 })
  await assertPages(topics, read)
})

test('sidecars, which are filtered before the list is cut', async () => {
  const document = 'listeners: {web: {address: 0, routes: [{to: a}]}}\nupstreams: {a: 1}'
  for (const name of ['api', 'edge-a', 'edge-b']) {
    const app = createApp({ name })
      .use(sidecarModule({ hasControlPlane: true }))
      .use(dynamicSettings)
    stack.adopt(
      await app.start({ argv: [`--url=${site.url}`, '--mesh.document', document] }),
      (one) => one.stop(),
    )
  }
  const read = async (fields: Fields) =>
    (await site.call('mesh.list', fields)).sidecars.map(({ name }) => name)
  await until(async () => (await read({})).length === 3, { intervalMs: 50 })
  assert.deepEqual(await read({ skip: 1 }), ['edge-a', 'edge-b'])
  assert.deepEqual(await read({ skip: 3 }), [])
  assert.deepEqual(await read({ text: 'EDGE', skip: 1 }), ['edge-b'])
})
