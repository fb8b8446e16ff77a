import assert from 'node:assert/strict'
import path from 'node:path'
import { test, type TestContext } from 'node:test'
import { createManualClock, createSeededRandom } from '@settee/kit'
import { eventually, TestCluster } from '@settee/test-support/raft-cluster'
import { openList, startLists } from '../../test/support/list-group.ts'
import { startRaftNode, type RaftNode } from '../index.ts'
import { createMemoryNetwork } from '../transport/memory-network.ts'

const sizes = { segmentBytes: 64 * 1024, maxEntryBytes: 16 * 1024 }
const changeFailed = 'SETTEE_RAFT_CHANGE_FAILED'

/** Stops a cluster with two groups, one of them with a snapshot. */
async function stoppedCluster(t: TestContext) {
  const { cluster, lists } = await startLists(t)
  const nodes = [...cluster.nodes.values()]
  const seconds = await Promise.all(nodes.map((node) => openList(node, 'second')))
  await lists[0]!.submit('one')
  await lists[0]!.takeSnapshot()
  await lists[0]!.submit('two')
  await seconds[0]!.submit('other')
  await Promise.all([...lists, ...seconds].map((list) => list.items()))
  await Promise.all(nodes.map(({ name }) => cluster.stop(name)))
  return { cluster, recoverCluster: nodes[0]!.clusterId }
}

async function assertRecovered(node: RaftNode, oldId: string): Promise<void> {
  assert.match(node.clusterId, /^[\da-f]{16}$/)
  assert.notEqual(node.clusterId, oldId)
  const [list, second] = [await openList(node), await openList(node, 'second')]
  assert.deepEqual([await list.items(), await second.items()], [['one', 'two'], ['other']])
}

test('a survivor keeps its groups, empty nodes join it, and the option may stay', async (t) => {
  const { cluster, recoverCluster } = await stoppedCluster(t)
  await Promise.all([cluster.wipe('b'), cluster.wipe('c')])
  const joining = ['b', 'c'].map((name) => cluster.start(name, { join: true }))
  await cluster.logged(/c \w+: .*waits for a member/)
  const first = await cluster.start('a', { recoverCluster })
  await assertRecovered(first, recoverCluster)
  assert.equal(await (await openList(first, 'new')).submit('first'), 1)
  const [b] = await Promise.all(joining.map(async (node) => openList(await node)))
  await first.groups[0]!.changeMembers({
    set: ['b', 'c'].map((name) => ({ name, address: `${name}:1` })),
  })
  await cluster.stop('a')
  assert.equal(await b!.submit('three'), 3)

  const again = await cluster.start('a', { recoverCluster })
  await cluster.logged(/a warn: recoverCluster has no effect/)
  assert.equal(again.clusterId, first.clusterId)
  assert.deepEqual(await (await openList(again)).items(), ['one', 'two', 'three'])
})

test('an old member that returns is refused, and cannot be added', async (t) => {
  const { cluster, recoverCluster } = await stoppedCluster(t)
  const list = await openList(await cluster.start('a', { recoverCluster }))
  await list.submit('three')
  const old = await openList(await cluster.start('b'))
  await cluster.logged(/b warn: .*were founded separately/)
  await assert.rejects(old.submit('old', { timeoutMs: 1000 }), { code: 'SETTEE_RAFT_NO_LEADER' })
  await assert.rejects(list.changeMembers({ set: [{ name: 'b', address: 'b:1' }] }), {
    code: changeFailed,
    message: /empty folder/,
  })
  assert.deepEqual(await list.items(), ['one', 'two', 'three'])
})

test('an old member that dials during the recovery gets no connection', async (t) => {
  const { cluster, recoverCluster } = await stoppedCluster(t)
  const old = await openList(await cluster.start('b'))
  // The survivor cannot find "b", and waits a second for "c".
  await cluster.start('c')
  cluster.network.partition(['c:1'])
  const members = { a: 'a:1', c: 'c:1' }
  await assertRecovered(await cluster.start('a', { recoverCluster, members }), recoverCluster)
  assert.equal(old.status().members.find(({ name }) => name === 'a')!.isReachable, false)
})

test('the recovery is refused while another node with data runs, or on all nodes at once', async (t) => {
  const { cluster, recoverCluster } = await stoppedCluster(t)
  await cluster.start('b')
  await assert.rejects(cluster.start('a', { recoverCluster }), {
    code: changeFailed,
    message: /running: "b"\. Stop/,
  })
  await cluster.stop('b')
  assert.equal((await cluster.start('a')).clusterId, recoverCluster)
  await cluster.stop('a')
  const starts = ['a', 'b', 'c'].map((name) => cluster.start(name, { recoverCluster }))
  const results = await Promise.allSettled(starts)
  assert.ok(results.filter(({ status }) => status === 'fulfilled').length <= 1)
})

test('the recovery is refused for an empty folder, and for a value that is no cluster id', async (t) => {
  const cluster = await TestCluster.create(t, { names: ['a'] })
  for (const [recoverCluster, message] of [
    ['0123456789abcdef', /has no group/],
    ['true', /16 hexadecimal digits/],
  ] as const) {
    const code = 'SETTEE_RAFT_BAD_OPTION'
    await assert.rejects(cluster.start('a', { recoverCluster }), { code, message })
  }
})

/** Interrupts the recovery at each operation of the disk, and starts the node again. */
async function interruptRecovery(t: TestContext, isKill: boolean): Promise<void> {
  const { cluster, recoverCluster } = await stoppedCluster(t)
  const disk = cluster.diskOf('a')
  const copies = disk.names.map((file) => [file, Buffer.from(disk.content(file))] as const)
  const outcomes = new Set<string>()
  for (let count = 0; !outcomes.has('finished'); count++) {
    await cluster.wipe('a')
    cluster.logs.length = 0
    const files = cluster.diskOf('a')
    for (const [file, bytes] of copies) {
      const handle = await files.create(file)
      await handle.write(bytes, 0)
      await handle.sync()
      await files.syncDir(path.dirname(file))
    }
    // The process that loses its power has its own clock and network, which are abandoned.
    const clock = createManualClock()
    const network = createMemoryNetwork({ clock, random: createSeededRandom(1) })
    const transport = network.createTransport({ address: 'a:1', silenceMs: 200 })
    const options = { name: 'a', dir: '/data/a', members: { a: 'a:1' }, recoverCluster }
    files.cutPowerAfter(count)
    const start = startRaftNode({
      ...options,
      ...sizes,
      files,
      clock,
      transport,
      log: cluster.createLogger('lost'),
    })
    const hasFinished = await Promise.race([start, files.powerCut])
    if (isKill) files.restart('kill')
    else files.restart()
    let node = await cluster.start('a', isKill ? { recoverCluster } : {})
    const isOld = node.clusterId === recoverCluster
    const isResumed = cluster.logs.some((line) => /^a .*now the only member/.test(line))
    outcomes.add(hasFinished ? 'finished' : isOld ? 'old' : isResumed ? 'resumed' : 'new')
    if (isOld) {
      for (const name of ['list', 'second']) {
        assert.equal((await openList(node, name)).status().members.length, 3)
      }
      await cluster.stop('a')
      node = await cluster.start('a', { recoverCluster })
    }
    await assertRecovered(node, recoverCluster)
  }
  assert.ok(outcomes.has('old') !== isKill && outcomes.has('resumed'))
}

test('after a power loss at any step, the node is either the old member or recovered', (t) =>
  interruptRecovery(t, false))

test('a recovery that is killed at any step is completed by the same start', (t) =>
  interruptRecovery(t, true))

test('a group whose founders were replaced without it says so, and starts after a recovery', async (t) => {
  const { cluster, lists } = await startLists(t)
  const list = lists[0]!
  for (const node of cluster.nodes.values()) await (await openList(node, 'late')).close()
  for (const name of ['b', 'c']) {
    await cluster.wipe(name)
    const replacement = await openList(await cluster.start(name, { replace: true }))
    await replacement.submit(name)
    await eventually(() => replacement.status().members.length === 3)
    await list.changeMembers({})
  }
  const message = /most founders were replaced .* can never start: .* recoverCluster/
  const lates = await Promise.all([...cluster.nodes.values()].map((node) => openList(node, 'late')))
  for (const late of lates) {
    const error = { code: 'SETTEE_RAFT_NO_LEADER', message }
    await assert.rejects(late.submit('one', { timeoutMs: 500 }), error)
    await assert.rejects(
      late.read(() => 0, { timeoutMs: 500 }),
      error,
    )
  }
  const recoverCluster = cluster.nodes.get('c')!.clusterId
  await Promise.all(['a', 'b', 'c'].map((name) => cluster.stop(name)))
  const node = await cluster.start('c', { recoverCluster })
  assert.deepEqual(await (await openList(node)).items(), ['b', 'c'])
  for (const name of ['late', 'later']) {
    assert.equal(await (await openList(node, name)).submit('one'), 1)
  }
})
