/** Clients, positions and members know which store they belong to, and follow its members. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { until } from '@settee/test-support/until'
import { openRouter } from '../src/client/client.ts'
import { KvCluster, textOf } from './support/kv-cluster.ts'

const wrongStore = { code: 'SETTEE_KV_WRONG_STORE' }
const gone = { code: 'SETTEE_KV_REVISION_GONE' }

async function startJoining(cluster: KvCluster, name: string) {
  const address = `127.0.0.1:${await freePort()}`
  await cluster.startNode(name, { address, join: true })
  return { name, address }
}

test('a client, its position and its cursor are refused by another store at the same address', async (t) => {
  const cluster = await KvCluster.start(t, 'a')
  const fill = async () => {
    const kv = await cluster.connect()
    await kv.transaction({ do: ['x', 'y'].map((key) => ({ put: key, value: '' })) })
    return kv
  }
  const first = await fill()
  const { position, cursor } = await first.scan({}, { limit: 1 })
  await cluster.stopNode('a')
  await cluster.startNode('a', { dir: cluster.pathOf('empty') })
  const second = await fill()
  await assert.rejects(first.put('order', 'paid'), wrongStore)
  await assert.rejects(first.acquireLock('job', 'ada', 1000), wrongStore)
  assert.equal(await second.get('order'), undefined)
  await assert.rejects(second.watch({}, { after: JSON.parse(JSON.stringify(position)) }), gone)
  await assert.rejects(second.scan({}, { cursor }), gone)
  // A position of release 0.2.0 has only revisions.
  for await (const change of await second.watch({}, { after: { 0: 0 } })) {
    assert.deepEqual(change.position, (await second.scan({})).position)
    break
  }
})

test('most addresses of a URL decide between two stores, and a tie is an error', async (t) => {
  const [own, other] = await Promise.all([KvCluster.start(t, 'ab'), KvCluster.start(t, 'x')])
  await (await own.connect()).put('owner', 'orders')
  const [{ a, b }, { x }] = [own.members, other.members]
  for (const url of [`raft://${x},${a},${b}`, `raft://${a},${x},${b}`])
    assert.equal(textOf(await (await own.connect({}, url)).get('owner')), 'orders')
  await assert.rejects(own.connect({}, `raft://${x},${a}`), wrongStore)
})

test('an idle client follows the members until none of its first ones is left', async (t) => {
  const cluster = await KvCluster.start(t, 'a')
  const idle = await openRouter(cluster.url, { timeoutMs: 60_000 })
  t.after(() => idle.close())
  const kv = await cluster.connect()
  for (const [leaving, name] of ['ab', 'bc']) {
    const member = await startJoining(cluster, name!)
    await kv.changeMembers({ set: [member], remove: [leaving!] })
    await until(() => idle.store.addresses.includes(member.address))
    await cluster.stopNode(leaving!)
    cluster.members[name!] = member.address
  }
  const put = { type: 'put', key: 'x', value: '', ttlMs: 0, lease: '' } as const
  assert.equal((await idle.write<'number'>(0, put)).value, 1)
  await until(() => !idle.store.addresses.includes(cluster.members.b!))
})

test('a replacement whose members name only itself joins the store that has grown', async (t) => {
  const cluster = await KvCluster.start(t, 'a')
  const kv = await cluster.connect()
  await kv.put('balance', '100')
  await kv.changeMembers({
    set: [await startJoining(cluster, 'b'), await startJoining(cluster, 'c')],
  })
  const { clusterId } = cluster.servers.get('a')!.node
  const replace = { replace: true, dir: cluster.pathOf('second') }
  await cluster.stopNode('a')
  const joined = await cluster.startNode('a', { ...replace, electionTimeoutMs: 20_000 })
  assert.equal(joined.node.clusterId, clusterId)
  await until(() => joined.status()[0]!.keys === 1)

  // If the members call too late, it stops.
  const { address } = cluster.servers.get('b')!.node
  for (const name of 'abc') await cluster.stopNode(name)
  const alone = await cluster.startNode('a', { ...replace, dir: cluster.pathOf('third') })
  await cluster.startNode('b', { address, join: true })
  assert.equal((await alone.stopped)?.code, 'SETTEE_RAFT_STATE_LOST')
})

test('a removal can be repeated after any range, and an unknown name is refused', async (t) => {
  const cluster = await KvCluster.start(t, 'abcd', { splitKeys: ['m'] })
  const kv = await cluster.connect()
  await kv.changeMembers({ remove: ['d'] }, { range: 0 } as object)
  await assert.rejects(kv.changeMembers({ remove: ['c', 'typo'] }), /has no member "typo"/)
  await kv.changeMembers({ remove: ['c', 'd'] })
  await kv.changeMembers({ remove: ['c', 'd'] })
  const { ranges } = await kv.status()
  const names = ranges.map(({ group }) => group.members.map(({ name }) => name).join(''))
  assert.deepEqual(names, ['ab', 'ab'])
})

test('a member reports its removal and answers no stale read, also if it was away', async (t) => {
  const cluster = await KvCluster.start(t, 'abcd')
  const kv = await cluster.connect()
  await kv.put('flag', 'old')
  await until(() => cluster.servers.get('c')!.status()[0]!.keys === 1)
  await cluster.servers.get('c')!.node.groups[0]!.takeSnapshot()
  await cluster.stopNode('c')
  await kv.changeMembers({ remove: ['c', 'd'] })
  await kv.put('flag', 'new')
  // A new leader does not know the removed member at all.
  await kv.transferLeadership()
  await cluster.startNode('c')
  for (const name of 'cd') {
    const readGroup = () => cluster.servers.get(name)!.status()[0]!.group
    await until(() => readGroup().problem?.endsWith('a member any more'))
    assert.equal(readGroup().role, 'outside')
    const reader = await cluster.connect({}, `raft://${cluster.members[name]}`)
    await until(async () => textOf(await reader.get('flag', { consistency: 'stale' })) === 'new')
  }
})
