import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { sleep } from '@settee/kit'
import { eventually, findLeader, TestCluster } from '@settee/test-support/raft-cluster'
import { openList, startLists, type List } from '../../test/support/list-group.ts'

const stateLost = { code: 'SETTEE_RAFT_STATE_LOST', message: /replace: true/ }

function idsOf(list: List, name: string): string[] {
  return list.status().members.flatMap((member) => (member.name === name ? [member.id] : []))
}

/** Waits until `list` is a voter in place of `oldId`. */
async function replaced(list: List, oldId: string): Promise<void> {
  await eventually(() => list.status().role !== 'outside' && !idsOf(list, list.at).includes(oldId))
  assert.ok(list.status().members.every(({ isVoter }) => isVoter))
}

/** Flips a bit of the command `one` in a stopped node's log. */
function damageLog(cluster: TestCluster, name: string): void {
  const disk = cluster.diskOf(name)
  const find = (file: string): number => Buffer.from(disk.content(file)).indexOf('"one"')
  const file = disk.names.find((each) => find(each) >= 0)!
  disk.flipBit(file, find(file), 1)
}

/** Ends a start that still waits after 15 election timeouts of simulated time. */
function abortLater(cluster: TestCluster): AbortSignal {
  const abort = new AbortController()
  cluster.clock.after(3000, () => abort.abort())
  return abort.signal
}

test('founders wait for each other and log for whom; a founded node waits for nobody', async (t) => {
  const cluster = await TestCluster.create(t)
  const early = [cluster.start('a'), cluster.start('b')]
  await cluster.logged(/a warn: .*waits for all founders: "c"/)
  const nodes = await Promise.all([...early, cluster.start('c')])
  assert.equal(new Set(nodes.map(({ clusterId }) => clusterId)).size, 1)
  await Promise.all(nodes.map(({ name }) => cluster.stop(name)))
  const alone = await cluster.start('a', { members: { a: 'a:1' } })
  await cluster.logged(/a warn: the option members \(a\) has no effect/)
  assert.equal((await openList(alone)).status().members.length, 3)
})

test('founders with different lists do not found, and the signal ends the wait', async (t) => {
  const cluster = await TestCluster.create(t)
  const abort = new AbortController()
  const starts = [
    cluster.start('a', { signal: abort.signal, members: { a: 'a:1', b: 'b:1' } }),
    cluster.start('b', { signal: abort.signal }),
  ]
  await cluster.logged(/a \w+: .*"b" has the members "a", "b", "c"/)
  abort.abort()
  await Promise.all(starts.map((start) => assert.rejects(start, { name: 'AbortError' })))
  await cluster.startAll()
})

test("a node with another cluster's name or id is refused, and changes nothing", async (t) => {
  const { cluster, leader, follower } = await startLists(t)
  const { at, address } = follower
  const wrongCluster = { code: 'SETTEE_RAFT_WRONG_CLUSTER', message: /"other"/ }
  await assert.rejects(cluster.start('d', { cluster: 'other', join: true }), wrongCluster)
  await cluster.wipe(at)
  const foreign = await openList(await cluster.start(at, { members: { [at]: address } }))
  await foreign.submit('foreign')
  await cluster.logged(new RegExp(`${leader.at} warn: .*were founded separately`))
  await leader.submit('own')
  assert.deepEqual([await leader.items(), await foreign.items()], [['own'], ['foreign']])
})

test('an emptied folder is refused, and does not help a member that lacks a command', async (t) => {
  const { cluster, leader, follower, other } = await startLists(t)
  await cluster.stop(other.at)
  await leader.submit('acknowledged')
  cluster.network.partition([leader.address])
  await cluster.wipe(follower.at)
  const outdated = await openList(await cluster.start(other.at))
  await assert.rejects(cluster.start(follower.at), stateLost)
  const replacement = await openList(await cluster.start(follower.at, { replace: true }))
  const noLeader = { code: 'SETTEE_RAFT_NO_LEADER' }
  await assert.rejects(outdated.submit('split', { timeoutMs: 1000 }), noLeader)
  cluster.network.heal()
  assert.deepEqual(await replacement.items(), ['acknowledged'])
})

test('the emptied folder of a later member is refused, also if its peers start after it', async (t) => {
  const { cluster, leader } = await startLists(t, { names: ['a'] })
  await openList(await cluster.start('d', { join: true }))
  await leader.changeMembers({ set: [{ name: 'd', address: 'd:1' }] })
  await cluster.wipe('d')
  await cluster.stop('a')
  const refused = assert.rejects(cluster.start('d', { join: true }), stateLost)
  await cluster.logged(/d \w+: .*waits for a member of the cluster/)
  await cluster.start('a')
  await refused
})

test('a node that is no founder needs join', async (t) => {
  const { cluster } = await startLists(t, { names: ['a'] })
  const members = { ...cluster.members, d: 'd:1' }
  await assert.rejects(cluster.start('d', { members }), { message: /join: true/ })
})

test('replace swaps the member in every group, and is harmless afterwards', async (t) => {
  const { cluster, leader, follower } = await startLists(t, { node: { replace: true } })
  const { at } = follower
  const [oldId] = idsOf(leader, at)
  const seconds = await Promise.all([...cluster.nodes.values()].map((n) => openList(n, 'second')))
  await seconds[0]!.submit('two')
  await leader.submit('one')
  await leader.changeMembers({ set: [leader.at, at].map((name) => ({ name, priority: 7 })) })
  await cluster.wipe(at)
  // The first attempt ends before the group has asked for anything.
  await cluster.start(at)
  await cluster.stop(at)
  const node = await cluster.start(at, { replace: false })
  const [list, second] = [await openList(node), await openList(node, 'second')]
  await Promise.all([replaced(list, oldId!), replaced(second, oldId!)])
  assert.deepEqual([await list.items(), await second.items()], [['one'], ['two']])
  const { members } = list.status()
  assert.equal(members.find(({ name }) => name === at)!.priority, 7)
  await cluster.stop(at)
  const again = await openList(await cluster.start(at))
  assert.equal(await again.submit('three'), 2)
  assert.deepEqual(idsOf(again, at), idsOf(list, at))
})

test('a group that is first opened after a replacement has the new member', async (t) => {
  const { cluster, leader, follower } = await startLists(t)
  const [oldId] = idsOf(leader, follower.at)
  await cluster.wipe(follower.at)
  await cluster.start(follower.at, { replace: true })
  const lists = await Promise.all([...cluster.nodes.values()].map((node) => openList(node, 'late')))
  await replaced(lists.at(-1)!, oldId!)
  assert.equal(await lists.at(-1)!.submit('one'), 1)
})

test('a removed founder may join again, and then also takes its place in a new group', async (t) => {
  const { cluster, leader, follower } = await startLists(t)
  const { at, address } = follower
  const [oldId] = idsOf(leader, at)
  await leader.changeMembers({ remove: [at] })
  await cluster.wipe(at)
  await openList(await cluster.start(at, { join: true }))
  await leader.changeMembers({ set: [{ name: at, address }] })
  const lists = await Promise.all([...cluster.nodes.values()].map((node) => openList(node, 'late')))
  await replaced(lists.at(-1)!, oldId!)
})

test('two live nodes with one name do not keep replacing each other', async (t) => {
  const { cluster, leader, follower } = await startLists(t, { node: { replace: true } })
  const [oldId] = idsOf(leader, follower.at)
  const twin = await openList(await cluster.start('twin', { name: follower.at }))
  await eventually(() => /has a running member/.test(twin.status().problem ?? ''))
  cluster.network.partition([follower.address])
  await replaced(twin, oldId!)
  const ids = idsOf(twin, follower.at)
  cluster.network.heal()
  await cluster.stop('twin')
  await sleep(1500, cluster.clock)
  assert.deepEqual(idsOf(leader, follower.at), ids)
})

test('a damaged log is moved aside, and repaired from the others', async (t) => {
  const { cluster, leader, follower } = await startLists(t)
  const [oldId] = idsOf(leader, follower.at)
  for (const item of ['one', 'two']) await follower.submit(item)
  await cluster.stop(follower.at)
  damageLog(cluster, follower.at)
  const list = await openList(await cluster.start(follower.at))
  await replaced(list, oldId!)
  assert.deepEqual(await list.items(), ['one', 'two'])
  assert.ok(cluster.diskOf(follower.at).names.some((file) => file.includes('damaged-1')))
})

/** Founds with a, b and c, and then replaces the two voters besides "b" with each pair in turn. */
async function replaceOtherFounders(t: TestContext, pairs: readonly (readonly string[])[]) {
  const { cluster, lists } = await startLists(t)
  const list = lists.find(({ at }) => at === 'b')!
  for (const item of ['one', 'two']) await list.submit(item)
  let remove: readonly string[] = ['a', 'c']
  for (const names of pairs) {
    for (const name of names) await openList(await cluster.start(name, { join: true }))
    await list.changeMembers({ set: names.map((name) => ({ name, address: `${name}:1` })), remove })
    // After a restart, a removed node no longer names the last leader that it knew.
    for (const name of remove) await cluster.stop(name)
    for (const name of remove) await openList(await cluster.start(name, { join: true }))
    remove = names
  }
  const [oldId] = idsOf(list, 'b')
  await cluster.stop('b')
  return { cluster, oldId: oldId! }
}

test('a damaged log is repaired although the nodes in the option members have left the group', async (t) => {
  const { cluster, oldId } = await replaceOtherFounders(t, [
    ['d', 'e'],
    ['f', 'g'],
  ])
  damageLog(cluster, 'b')
  const list = await openList(await cluster.start('b', { signal: abortLater(cluster) }))
  await replaced(list, oldId)
  assert.deepEqual(await list.items(), ['one', 'two'])
})

test('a damaged identity is reported although the nodes in the option members have left the group', async (t) => {
  const { cluster } = await replaceOtherFounders(t, [['d', 'e']])
  cluster.diskOf('b').flipBit('/data/b/identity.json', 30, 1)
  await assert.rejects(cluster.start('b', { signal: abortLater(cluster) }), {
    code: 'SETTEE_RAFT_DAMAGED',
    message: /identity\.json is damaged/,
  })
})

test("the leader of another cluster at a former member's address does not start a repair", async (t) => {
  const { cluster } = await replaceOtherFounders(t, [['d', 'e']])
  await Promise.all([cluster.wipe('d'), cluster.stop('e')])
  await (await openList(await cluster.start('d', { members: { d: 'd:1' } }))).submit('foreign')
  damageLog(cluster, 'b')
  await assert.rejects(cluster.start('b', { signal: abortLater(cluster) }), { name: 'AbortError' })
  assert.ok(!cluster.diskOf('b').names.some((file) => file.includes('damaged')))
})

test('a voter that the others cannot do without refuses its damaged log, and moves nothing', async (t) => {
  for (const names of [['a'], ['a', 'b']]) {
    const { cluster, leader } = await startLists(t, { names })
    for (const item of ['one', 'two']) await leader.submit(item)
    await cluster.stop('a')
    damageLog(cluster, 'a')
    await assert.rejects(cluster.start('a'), {
      code: 'SETTEE_RAFT_DAMAGED',
      message: /Nothing was/,
    })
    assert.ok(!cluster.diskOf('a').names.some((file) => file.includes('damaged')))
  }
})

test('a folder from an old copy stops the node, and is repaired at the next start', async (t) => {
  const { cluster, leader, follower } = await startLists(t)
  const { at } = follower
  const [oldId] = idsOf(leader, at)
  const disk = cluster.diskOf(at)
  await cluster.stop(at)
  const copies = disk.names.map((file) => [file, Buffer.from(disk.content(file))] as const)
  await (await openList(await cluster.start(at))).submit('one')
  await eventually(() =>
    leader.status().members.every((m) => m.matchIndex === leader.status().lastIndex),
  )
  await cluster.stop(at)
  for (const file of disk.names) await disk.remove(file)
  for (const [file, bytes] of copies) await (await disk.create(file)).write(bytes, 0)
  const node = await cluster.start(at)
  await openList(node)
  assert.equal((await node.stopped)?.code, 'SETTEE_RAFT_STATE_LOST')
  const list = await openList(await cluster.start(at))
  await replaced(list, oldId!)
  assert.deepEqual(await list.items(), ['one'])
})

test('members that restart at other addresses find each other, and record the addresses', async (t) => {
  const { cluster, leader } = await startLists(t)
  await leader.submit('one')
  const members = { a: 'a:2', b: 'b:2', c: 'c:2' }
  await Promise.all(Object.keys(members).map((name) => cluster.stop(name)))
  const starts = Object.entries(members).map(async ([name, address]) =>
    openList(await cluster.start(name, { members, address })),
  )
  const list = await findLeader(await Promise.all(starts))
  await eventually(() => list.status().members.every(({ address }) => address.endsWith(':2')))
  assert.deepEqual(await list.items(), ['one'])
})
