import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '@settee/kit'
import { eventually, type TestCluster } from '@settee/test-support/raft-cluster'
import { openList, startLists, type List } from '../../test/support/list-group.ts'

const noLeader = { code: 'SETTEE_RAFT_NO_LEADER' }

function openOn(cluster: TestCluster, names: string, group: string): Promise<List[]> {
  return Promise.all(names.split('').map((name) => openList(cluster.nodes.get(name)!, group)))
}

function namesOf(list: List): string {
  const names = list.status().members.map(({ name }) => name)
  return names.toSorted().join('')
}

/** Starts the nodes in `added`, and exchanges them for those in `removed` in one change. */
async function exchange(cluster: TestCluster, list: List, removed: string, added: string) {
  const set = added.split('').map((name) => ({ name, address: `${name}:1` }))
  for (const { name } of set) await openList(await cluster.start(name, { join: true }))
  await list.changeMembers({ set, remove: removed.split('') })
}

for (const alive of ['abc', 'ab', 'bc']) {
  test(`after each founder's folder was replaced, a new group starts on ${alive}`, async (t) => {
    const { cluster } = await startLists(t)
    for (const name of 'abc') {
      await cluster.wipe(name)
      const list = await openList(await cluster.start(name, { replace: true }))
      const isOnly = (): boolean => namesOf(list) === 'abc' && list.status().role !== 'outside'
      await eventually(isOnly)
      await list.submit(name)
    }
    for (const name of 'abc') await cluster.stop(name)
    for (const name of alive) await cluster.start(name)
    const lates = await openOn(cluster, alive, 'late')
    assert.equal(await lates[0]!.submit('one'), 1)
    for (const late of lates)
      assert.deepEqual([await late.items(), namesOf(late)], [['one'], 'abc'])
  })
}

test('a new group starts on the new members although the founders stop right after the change', async (t) => {
  const { cluster, leader } = await startLists(t)
  await exchange(cluster, leader, 'abc', 'def')
  cluster.network.partition(['d:1', 'e:1'])
  const [late] = await openOn(cluster, 'de', 'late')
  assert.equal(await late!.submit('one'), 1)
  assert.equal(namesOf(late!), 'def')
})

test('removed founders cannot start a group a second time, with or without the others', async (t) => {
  const { cluster, lists } = await startLists(t)
  // "a" learns nothing of the change, so it still starts groups with the founders.
  await cluster.stop('a')
  await exchange(cluster, lists[1]!, 'ac', 'de')
  cluster.network.partition(['a:1', 'c:1'])
  await cluster.start('a')
  const olds = await openOn(cluster, 'ac', 'late')
  const [d] = await openOn(cluster, 'de', 'late')
  assert.equal(await d!.submit('new'), 1)
  for (const old of olds) await assert.rejects(old.submit('old', { timeoutMs: 2000 }), noLeader)
  cluster.network.heal()
  cluster.network.partition(['a:1', 'b:1', 'c:1'])
  const [b] = await openOn(cluster, 'b', 'late')
  for (const old of olds) await assert.rejects(old.submit('old', { timeoutMs: 2000 }), noLeader)
  cluster.network.heal()
  assert.deepEqual([await b!.items(), namesOf(b!)], [['new'], 'bde'])
})

test('a group that the founders have started keeps its members and its commands', async (t) => {
  const { cluster, lists } = await startLists(t)
  const [a] = await openOn(cluster, 'ac', 'early')
  await a!.submit('one')
  await exchange(cluster, lists[1]!, 'ac', 'de')
  await Promise.all([cluster.stop('a'), cluster.stop('c')])
  const [b, d] = await openOn(cluster, 'bde', 'early')
  await assert.rejects(d!.submit('second', { timeoutMs: 3000 }), noLeader)
  await cluster.stop('b')
  const again = await openList(await cluster.start('b'), 'early')
  await openList(await cluster.start('a'), 'early')
  assert.deepEqual([await again.items(), namesOf(b!)], [['one'], 'abc'])
})

test('a new group starts with the voters of a group of the node that opens it', async (t) => {
  const { cluster, leader } = await startLists(t)
  const [kept] = await openOn(cluster, 'abc', 'kept')
  await exchange(cluster, leader, 'abc', 'def')
  await kept!.submit('one')
  for (const names of ['abc', 'def']) {
    const [late] = await openOn(cluster, names, `on-${names}`)
    assert.deepEqual([await late!.submit('one'), namesOf(late!)], [1, names])
  }
})

test('the directory leaves nodes again for which no group has completed the change', async (t) => {
  const { cluster, leader } = await startLists(t)
  const set = ['d', 'e', 'f'].map((name) => ({ name, address: `${name}:1` }))
  for (const { name } of set) await openList(await cluster.start(name, { join: true }))
  await leader.changeMembers({ set: set.map((member) => ({ ...member, role: 'learner' })) })
  // The call ends after its first step, which only the directory takes.
  await eventually(() =>
    leader.status().members.every((m) => m.matchIndex === leader.status().lastIndex),
  )
  const voters = set.map(({ name }) => ({ name, role: 'voter' as const }))
  await assert.rejects(leader.changeMembers({ set: voters }, { timeoutMs: 10 }), /group directory/)
  await sleep(6000, cluster.clock)
  for (const { name } of set) await cluster.stop(name)
  const [late] = await openOn(cluster, 'abc', 'late')
  assert.deepEqual([await late!.submit('one'), namesOf(late!)], [1, 'abc'])
})

test('two changes of voters at the same time both end', async (t) => {
  const { cluster, leader } = await startLists(t)
  const names = ['d', 'e']
  for (const name of names) await openList(await cluster.start(name, { join: true }))
  const set = names.map((name) => ({ name, address: `${name}:1`, role: 'learner' as const }))
  await leader.changeMembers({ set })
  await Promise.all(
    names.map((name) =>
      leader.changeMembers({ set: [{ name, role: 'voter' }] }, { timeoutMs: 5000 }),
    ),
  )
  assert.ok(leader.status().members.every(({ isVoter }) => isVoter))
})

test('the directory is not among the groups of a node, and its name is reserved', async (t) => {
  const { cluster, leader } = await startLists(t, { names: ['a'] })
  await exchange(cluster, leader, '', 'b')
  const node = cluster.nodes.get('a')!
  assert.deepEqual(node.groups, [leader])
  await assert.rejects(openList(node, 'settee.directory'), { code: 'SETTEE_RAFT_BAD_OPTION' })
})
