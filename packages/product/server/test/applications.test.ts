/** Tests the API of applications, and draining, with real applications. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Change, Incident, RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { createRegistryClient } from '@settee/registry'
import { until } from '@settee/test-support/until'
import type { ApplicationDetail, ApplicationRow } from '../src/application/api.ts'
import { cli } from '../src/application/cli.ts'
import { createControlPlane } from '../src/index.ts'
import { ApplicationFixture, foreignName } from './support/applications.ts'
import { call, listenerAddressOf, quiet, startPair } from './support/nodes.ts'

const late = {
  id: 'late',
  kind: 'late',
  message: 'the feed is late',
  values: {},
  since: 1,
  page: '',
}
const show = (node: RunningApp, name: string, query = '') =>
  call<ApplicationDetail>(node, `GET /application/applications/${encodeURIComponent(name)}${query}`)

/** Returns the addresses that a new subscriber of the stock service gets from this node. */
async function listedAt(node: RunningApp): Promise<string[]> {
  const address = listenerAddressOf(node, 'registry')
  const registry = createRegistryClient({ application: 'order', address })
  const list = Promise.withResolvers<readonly string[]>()
  registry.subscribe('shop.Stock:1.0@DEFAULT', list.resolve)
  return (await list.promise.finally(() => registry.close())).map((url) => url.split('?')[0]!)
}

test('the API shows what each kind of application runs, and says what it cannot read', async () => {
  await using fixture = await new ApplicationFixture().startPlane()
  const { plane } = fixture
  await Promise.all([
    fixture.startStock('1.0'),
    fixture.startMailer(),
    fixture.registerForeignProvider(),
  ])
  await (await fixture.startOrder()).deduct(1)
  const stock = await until(async () => {
    const view = await show(plane, 'stock')
    const lists = [view.limits, view.sagas, view.jobs, view.consumers]
    const isComplete = view.readyCount === 1 && view.traffic && lists.every((one) => one!.length)
    return isComplete ? view : undefined
  })
  assert.match(
    (cli.methods!.show && cli.methods!.show.render!(stock, { application: 'stock' })) || '',
    /127.0.0.1:\d+ +ready +1.0.*shop.Stock:1.0@DEFAULT.*orders +reservations.*recount.*restock.*deduct/s,
  )
  const { items } = await call<{ items: ApplicationRow[] }>(plane, 'GET /application/applications')
  assert.deepEqual(
    items.map((one) => [one.application, one.instanceCount]),
    [
      [foreignName, 1],
      ['mailer', 0],
      ['order', 1],
      ['stock', 1],
    ],
  )
  assert.equal((await show(plane, foreignName)).instances[0]!.state, 'registered')
  assert.equal((await show(plane, 'order')).called![0]!.dataId, 'shop.Stock:1.0@DEFAULT')
  const missing = await ask(fixture.urls, '/api/v1/application/applications/stok')
  assert.deepEqual([missing.status, /did you mean/.test(missing.text)], [404, true])

  await call(plane, 'POST /config/applications/stock/set', { values: { 'shop.limit': 3 } })
  await call(plane, 'POST /config/applications/order/set', { values: { 'log.level': 'off' } })
  await call(plane, 'POST /job/jobs/recount/pause', {})
  const changes = await call<{ items: Change[] }>(
    plane,
    'GET /application/applications/stock/changes',
  )
  assert.deepEqual(
    changes.items.map(({ method }) => method),
    ['pause', 'set'],
  )

  // A new leader is in this state until it has read the queue's log.
  const queue = plane.context.modules.find(({ module }) => module.name === 'mq')!
  queue.leaderProxy = { start: async () => {}, stop: async () => {}, listeners: [] }
  const incomplete = await show(plane, 'stock').finally(() => (queue.leaderProxy = undefined))
  assert.deepEqual([incomplete.consumers, incomplete.unreadable[0]?.module], [null, 'mq'])
})

test('an application in another namespace has its own instances, and its name alone finds it', async () => {
  await using fixture = await new ApplicationFixture().startPlane()
  await fixture.startStock('2.0', undefined, ['--namespace=staging'])
  assert.equal((await fixture.waitForStock((view) => view.readyCount)).namespace, 'staging')
  await fixture.startStock('1.0')
  const { namespace, otherNamespaces, versions } = await show(fixture.plane, 'stock')
  assert.deepEqual(
    [namespace, otherNamespaces, versions.map(({ version }) => version)],
    ['default', ['staging'], ['1.0']],
  )
})

test('a drain, the start of an instance and its incidents survive a restart of the control plane', async () => {
  await using fixture = await new ApplicationFixture().startPlane()
  fixture.incidents.push(late)
  await Promise.all([fixture.startStock('1.0'), fixture.startStock('2.0')])
  const stock = await fixture.startOrder()
  const { instances } = await fixture.waitForStock((view) => view.readyCount === 2)
  const [old, current] = ['1.0', '2.0'].map((one) =>
    instances.find(({ version }) => version === one)!,
  )
  await call(fixture.plane, 'POST /registry/drain', { application: 'stock', address: old!.address })
  const onlyNewVersionAnswers = async () =>
    (await Promise.all(Array.from({ length: 30 }, () => stock.deduct(1)))).every(
      (one) => one === '2.0',
    )
  await until(onlyNewVersionAnswers)

  await fixture.startPlane()
  const view = await fixture.waitForStock(
    (one) => one.readyCount === 2 && one.instances.every(({ address }) => address.includes(':')),
  )
  assert.deepEqual([view.instanceCount, view.drainedCount], [2, 1])
  assert.deepEqual(await listedAt(fixture.plane), [current!.address])
  assert.ok(view.instances.every(({ startupMs }) => startupMs !== null))
  const incidents = await call<Incident[]>(fixture.plane, 'GET /system/incidents')
  assert.deepEqual(
    incidents.filter(({ module }) => module === 'application').map(({ message }) => message),
    ['the application "stock" reports on 2 instances: the feed is late'],
  )

  const [change, ...others] = await call<Change[]>(fixture.plane, 'GET /system/changes')
  assert.deepEqual([change!.method, change!.outcome, others], ['drain', 'done', []])
  await call(fixture.plane, `POST /registry/${change!.undo!.method}`, change!.undo!.request)
  await until(async () => (await stock.deduct(1).catch(() => '')) === '1.0')
})

test('in a cluster, every node applies a drain, and a new leader learns all about the instances', async (t) => {
  const database = await sharePostgres()
  t.after(() => database.stop())
  await using nodes = new TestCluster(database.url, createControlPlane())
  const [leader, follower] = await startPair(nodes, { ...quiet, 'registry.warm-up': '0' })
  await using fixture = new ApplicationFixture()
  fixture.urls = `${listenerAddressOf(follower)},${listenerAddressOf(leader)}`
  fixture.incidents.push(late)
  await Promise.all([fixture.startStock('1.0'), fixture.startStock('2.0')])
  const { instances } = await fixture.waitForStock(
    (one) => one.readyCount === 2 && one.instances.every(({ address }) => address.includes(':')),
    follower,
  )
  await call(follower, 'POST /registry/drain', {
    application: 'stock',
    address: instances[0]!.address,
  })
  for (const node of [leader, follower])
    await until(async () => (await listedAt(node)).join() === instances[1]!.address)

  await leader.stop()
  await nodes.leader()
  const view = await fixture.waitForStock(
    (one) => one.readyCount === 2 && one.drainedCount === 1,
    follower,
  )
  assert.equal(view.incidentCount, 1)
  assert.ok(view.instances.every(({ startupMs }) => startupMs !== null))
  assert.deepEqual(nodes.failures, [])
})
