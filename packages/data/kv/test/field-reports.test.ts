/** Situations that users of RheaKV and etcd have reported: overload, removed replicas and lagging reads. */
import assert from 'node:assert/strict'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { test } from 'node:test'
import { systemClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { systemPorts } from '../src/client/ports.ts'
import { Router } from '../src/client/router.ts'
import { KvCluster, textOf } from './support/kv-cluster.ts'

const stale = { consistency: 'stale' } as const

test('a client at its limit of calls still opens sessions, releases locks and closes', async (t) => {
  const cluster = await KvCluster.start(t, 'a', { splitKeys: ['m'] })
  const kv = await cluster.connect({ maxPendingCalls: 1 })
  await kv.put('z', '')
  const lock = await kv.lock('job', { ttlMs: 60_000 })
  const pending = kv.put('a', '')
  const refused = assert.rejects(kv.put('b', ''), { code: 'SETTEE_KV_BUSY' })
  await Promise.all([lock.release(), pending, refused])
  assert.equal(cluster.servers.get('a')!.status()[0]!.locks, 0)
  await kv.close()
})

test('a release that has failed can be repeated', async (t) => {
  const cluster = await KvCluster.start(t, 'a')
  let skippedMs = 0
  const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs }
  const [kv, other] = [await cluster.connect({ clock }), await cluster.connect()]
  const lock = await kv.lock('job', { ttlMs: 600_000 })
  await cluster.stopNode('a')
  const releasing = lock.release()
  skippedMs = 60_000
  await assert.rejects(releasing, { code: /_(UNAVAILABLE|OUTCOME_UNKNOWN)$/ })
  await cluster.startNode('a')
  assert.equal((await other.listLocks()).length, 1)
  await lock.release()
  assert.deepEqual(await other.listLocks(), [])
})

test('a removed node answers no stale read', async (t) => {
  const cluster = await KvCluster.start(t, 'ab')
  const kv = await cluster.connect()
  const reader = await cluster.connect({}, `raft://${cluster.members.b}`)
  await kv.put('flag', 'old')
  await kv.changeMembers({ remove: ['b'] })
  await kv.put('flag', 'new')
  await until(async () => textOf(await reader.get('flag', stale)) === 'new')
})

test('a watch after a scan has no gap if a later page comes from a lagging node', async (t) => {
  const cluster = await KvCluster.start(t, 'abc')
  const kv = await cluster.connect()
  await kv.transaction({ do: ['a', 'b'].map((key) => ({ put: key, value: 'old' })) })
  await until(() => cluster.servers.get('c')!.status()[0]!.revision === 1)
  await cluster.servers.get('c')!.node.groups[0]!.takeSnapshot()
  await cluster.stopNode('c')
  await kv.put('b', 'new')
  const { cursor, position } = await kv.scan({}, { limit: 1 })
  await Promise.all([cluster.stopNode('a'), cluster.stopNode('b')])
  await cluster.startNode('c')
  const page = await kv.scan({}, { cursor, ...stale })
  assert.equal(textOf(page.entries[0]), 'old')
  assert.deepEqual(page.position, { ...position, 0: 1 })
})

test('a renewal does not wait for a connection to a paused node beyond its attempt', async (t) => {
  const cluster = await KvCluster.start(t, 'a')
  const sockets: Socket[] = []
  const paused = createServer((socket) => sockets.push(socket.on('error', () => {})))
  await new Promise<void>((resolve) => paused.listen(0, '127.0.0.1', resolve))
  const addresses = [`127.0.0.1:${(paused.address() as AddressInfo).port}`, cluster.members.a!]
  const network = { clock: systemClock, timeoutMs: 60_000 }
  const limits = { timeoutMs: 30_000, attemptTimeoutMs: 60_000, maxPendingCalls: 10, maxWatches: 1 }
  const router = new Router(addresses, {
    network,
    ports: systemPorts,
    clock: systemClock,
    ...limits,
  })
  t.after(async () => {
    await router.close()
    for (const socket of sockets) socket.destroy()
    paused.close()
  })
  const store = await router.admin(0, { call: 'describe' }, { attemptMs: 100 })
  assert.deepEqual(store, { splitKeys: [], addresses: [cluster.members.a] })
})

// https://github.com/etcd-io/etcd/issues/7512
test('a node that has received its removal answers no stale read when it restarts alone', async (t) => {
  const cluster = await KvCluster.start(t, 'abc')
  const kv = await cluster.connect()
  await kv.put('flag', 'old')
  await until(() => cluster.servers.get('c')!.status()[0]!.keys === 1)
  await kv.takeSnapshot({ node: 'c' })
  await kv.changeMembers({ remove: ['c'] })
  await kv.put('flag', 'new')
  await until(() => cluster.servers.get('c')!.status()[0]!.group.role === 'outside')
  for (const name of 'cab') await cluster.stopNode(name)
  await cluster.startNode('c')
  await assert.rejects(kv.get('flag', { ...stale, timeoutMs: 500 }), {
    code: 'SETTEE_KV_UNAVAILABLE',
  })
})

// https://github.com/etcd-io/etcd/issues/15271
test('a watch has no gap or repeat on a leader that has caught up from a snapshot', async (t) => {
  const cluster = await KvCluster.start(t, 'abc', { maxRetainedBytes: 0 })
  const kv = await cluster.connect()
  await cluster.stopNode('c')
  const revisions = [await kv.put('a', ''), await kv.put('a', ''), await kv.put('a', '')]
  for (const node of 'ab') await kv.takeSnapshot({ node })
  const open = (await kv.watch({}, { after: revisions[0]! }))[Symbol.asyncIterator]()
  const lagging = await cluster.startNode('c')
  await until(() => lagging.status()[0]!.group.snapshotIndex > 0)
  await kv.transferLeadership({ to: 'c' })
  revisions.push(await kv.put('a', ''))
  const resumed = (await kv.watch({}, { after: revisions[0]! }))[Symbol.asyncIterator]()
  for (const revision of revisions.slice(1)) {
    for (const watch of [open, resumed]) assert.equal((await watch.next()).value.revision, revision)
  }
})
