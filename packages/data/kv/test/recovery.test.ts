/** Backups, and the new histories that a restore or a recovery starts. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { nodeFiles, type JournalFiles } from '@settee/journal/internal'
import { systemClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { openRouter } from '../src/client/client.ts'
import type { KvClient } from '../src/index.ts'
import { openBackupFile } from '../src/recovery/backup-file.ts'
import { backUpFolder, backUpStore } from '../src/recovery/backup.ts'
import { recoverKvStore } from '../src/recovery/recover.ts'
import { restoreKvStore } from '../src/recovery/restore.ts'
import { KvCluster, textOf } from './support/kv-cluster.ts'

const gone = { code: 'SETTEE_KV_REVISION_GONE' }
const log = { debug() {}, info() {}, warn() {}, error() {}, component: () => log }

async function startStore(t: TestContext, names: string) {
  const cluster = await KvCluster.start(t, names, { splitKeys: ['m'], segmentBytes: 16_384, log })
  const kv = await cluster.connect()
  await Promise.all([kv.put('account', '100'), kv.put('zone', 'eu')])
  return { cluster, kv }
}

async function backUp(cluster: KvCluster, file = cluster.pathOf('backup')): Promise<string> {
  const router = await openRouter(cluster.url, { timeoutMs: 60_000 })
  await backUpStore(router, file).finally(() => router.close())
  return file
}

/** A revision, a fencing token and a sequence's number from each range. */
async function issue(kv: KvClient): Promise<bigint[]> {
  const numbers = []
  for (const name of ['first', 'second']) {
    numbers.push(BigInt(await kv.put(name, '')), await kv.reserve(name, 10))
    numbers.push((await kv.acquireLock(`${name}/${crypto.randomUUID()}`, 'ada', 600_000))!)
  }
  return numbers
}

function assertHigher(later: bigint[], earlier: bigint[]): void {
  assert.ok(
    later.every((number, at) => number >= earlier[at]! + 10n),
    `${later.join()} after ${earlier.join()}`,
  )
}

test('a recovery passes all that the lost majority has issued, and ends its history', async (t) => {
  const { cluster, kv } = await startStore(t, 'abc')
  const lock = await kv.lock('job', { ttlMs: 600_000 })
  await until(() => cluster.servers.get('a')!.status()[0]!.locks === 1)
  await until(() => cluster.servers.get('a')!.status()[1]!.keys === 1)
  await cluster.stopNode('a')
  const lost = await issue(kv)
  const { position, cursor } = await kv.scan({}, { limit: 1 })
  const watching = assert.rejects(
    Array.fromAsync(await kv.watch({})),
    /the watch comes from history 0/,
  )
  const before = await kv.status()
  await assert.rejects(recoverKvStore(cluster.describeNode('a')), /are running: "b", "c"/)
  const withToken = { ...cluster.describeNode('a'), token: 'mistyped' }
  await assert.rejects(recoverKvStore(withToken), /"b" may be running/)
  await Promise.all([cluster.stopNode('b'), cluster.stopNode('c')])
  // Another store at a former member's address is no obstacle.
  await cluster.startNode('x', { members: { x: cluster.members.c! } })
  const { history } = await recoverKvStore(cluster.describeNode('a'))
  await cluster.stopNode('x')
  await cluster.startNode('a')

  await watching
  assert.deepEqual([textOf(await kv.get('account')), await kv.get('first')], ['100', undefined])
  assertHigher(await issue(kv), lost)
  assert.equal((await kv.transaction({ if: [lock.condition] })).succeeded, false)
  assert.equal(await kv.tryLock('job'), undefined)
  await assert.rejects(kv.watch({ key: 'account' }, { after: position }), gone)
  await assert.rejects(Array.fromAsync(await kv.watch({ key: 'a' }, { after: position[0]! })), gone)
  await assert.rejects(kv.scan({}, { cursor }), gone)
  const after = await kv.status()
  assert.deepEqual([after.storeId, before.history, after.history], [before.storeId, 0, history])

  // An old member stops when it meets the new history, and stays stopped.
  const cause = await cluster.startNode('b').then(
    ({ stopped }) => stopped,
    (error: Error) => error,
  )
  assert.match(cause!.message, /history that a recovery or restore of the cluster has ended/)
  await assert.rejects(cluster.startNode('b', { join: true }), { code: 'SETTEE_RAFT_STATE_LOST' })
  await cluster.startNode('b', { join: true, dir: cluster.pathOf('empty') })
  await kv.changeMembers({ set: [{ name: 'b', address: cluster.members.b! }] })
  await kv.transferLeadership({ to: 'b' })
  assertHigher([await kv.reserve('new', 1)], [lost[1]!])

  // A client that knows the new history does not go back to an old member that cannot know.
  await Promise.all([cluster.stopNode('a'), cluster.stopNode('b')])
  await cluster.startNode('c')
  const stale = kv.get('first', { consistency: 'stale', timeoutMs: 300 })
  await assert.rejects(stale, { code: 'SETTEE_KV_UNAVAILABLE' })
})

test('a survivor without a range needs a flag, and an ended folder can still be recovered', async (t) => {
  const { cluster, kv } = await startStore(t, 'a')
  const address = `127.0.0.1:${await freePort()}`
  const joined = await cluster.startNode('b', { address, join: true })
  await kv.changeMembers({ set: [{ name: 'b', address }] }, { range: 0 } as object)
  await until(() => joined.status()[0]!.keys === 1)
  await Promise.all([cluster.stopNode('a'), cluster.stopNode('b')])
  const survivor = { ...cluster.describeNode('b'), members: { b: address } }
  await assert.rejects(recoverKvStore(survivor), /never received range 1/)
  const { ranges } = await recoverKvStore(survivor, { allowMissingRanges: true })
  assert.deepEqual(
    ranges.map(({ keyCount }) => keyCount),
    [1, 0],
  )
  await cluster.startNode('b', survivor)
  await cluster.startNode('a').then(
    ({ stopped }) => stopped,
    () => {},
  )
  await assert.rejects(cluster.startNode('a'), /has ended/)
  await cluster.stopNode('b')
  await recoverKvStore(cluster.describeNode('a'))
  await cluster.startNode('a')
  assert.equal(textOf(await kv.get('zone')), 'eu')
})

test('the option recoverCluster starts a new history too, once', async (t) => {
  const { cluster, kv } = await startStore(t, 'a')
  let issued = await issue(kv)
  for (let round = 0; round < 2; round++) {
    const recoverCluster = cluster.servers.get('a')!.node.clusterId
    await cluster.stopNode('a')
    const { clusterId } = (await cluster.startNode('a', { recoverCluster })).node
    await cluster.stopNode('a')
    assert.equal((await cluster.startNode('a', { recoverCluster })).node.clusterId, clusterId)
    await kv.get('account')
    const earlier = issued
    assertHigher((issued = await issue(kv)), earlier)
  }
})

test('each restore of one backup passes all that was issued before', async (t) => {
  const { cluster, kv } = await startStore(t, 'a')
  const large = Buffer.alloc(600_000, 'value \u0000\u00ff')
  await kv.put('图/large', large)
  const file = await backUp(cluster)
  assert.equal(statSync(file).mode & 0o077, 0)
  let issued = await issue(kv)
  for (const folder of ['first', 'second']) {
    await cluster.stopNode('a')
    await restoreKvStore(file, cluster.describeNode('a', folder))
    await cluster.startNode('a', { dir: cluster.pathOf(folder) })
    const { entries } = await kv.scan({})
    assert.deepEqual(
      entries.map(({ key }) => key),
      ['account', 'zone', '图/large'],
    )
    assert.ok(large.equals(entries[2]!.value))
    const earlier = issued
    assertHigher((issued = await issue(kv)), earlier)
  }
  const laterFile = await backUp(cluster, cluster.pathOf('later'))
  await cluster.stopNode('a')
  for (const folder of ['a', 'second'])
    await assert.rejects(restoreKvStore(file, cluster.describeNode('a', folder)), /holds data/)

  const clock = { ...systemClock, now: () => systemClock.now() - 3_600_000 }
  const third = cluster.describeNode('a', 'third')
  await assert.rejects(restoreKvStore(laterFile, third, { clock }), /Correct the clock/)
  await assert.rejects(restoreKvStore(laterFile, third, { history: 5 }), /must be from/)
  assert.equal((await restoreKvStore(laterFile, third, { clock, history: 1e12 })).history, 1e12)
})

test('a backup that is cut or changed at any byte is refused, and replaces no other file', async (t) => {
  const { cluster } = await startStore(t, 'a')
  const [file, copy] = [await backUp(cluster), cluster.pathOf('copy')]
  const bytes = readFileSync(await backUp(cluster, file))
  for (let at = 0; at < bytes.length; at++) {
    for (const changed of [bytes.subarray(0, at), bytes.with(at, bytes[at]! ^ 2)]) {
      writeFileSync(copy, changed)
      await assert.rejects(openBackupFile(copy), { code: 'SETTEE_KV_BAD_BACKUP' })
    }
  }
  await assert.rejects(restoreKvStore(copy, cluster.describeNode('a', 'new')), /damaged/)
  assert.equal(existsSync(cluster.pathOf('new')), false)
  writeFileSync(copy, bytes.with(19, 2))
  await assert.rejects(openBackupFile(copy), /version 2/)
  writeFileSync(copy, 'notes')
  await assert.rejects(backUp(cluster, copy), /is not a backup/)
  await assert.rejects(backUpFolder(cluster.pathOf('a'), file), { code: 'SETTEE_JOURNAL_LOCKED' })
  await assert.rejects(backUpFolder(cluster.pathOf('typo'), file), /holds no key-value store/)
  assert.equal(existsSync(cluster.pathOf('typo')), false)
})

/** The end of a process loses no name of a file, so folders need no flush here. */
const quickFiles: JournalFiles = {
  ...nodeFiles,
  makeDir: async (dir) => void mkdirSync(dir, { recursive: true }),
  syncDir: async () => {},
}

/** Files that change no more from a step on, as if the process had ended there. */
function createDyingFiles(lastStep: number): JournalFiles {
  let stepCount = 0
  const count =
    <Args extends unknown[], Result>(operation: (...args: Args) => Promise<Result>) =>
    (...args: Args): Promise<Result> =>
      ++stepCount >= lastStep ? Promise.reject(new Error('interrupted')) : operation(...args)
  const wrap = (open: JournalFiles['open']) => async (path: string) => {
    const file = await open(path)
    return Object.assign(file, { write: count(file.write.bind(file)) })
  }
  return {
    ...quickFiles,
    create: count(wrap(nodeFiles.create.bind(nodeFiles))),
    open: wrap(nodeFiles.open.bind(nodeFiles)),
    rename: count(nodeFiles.rename.bind(nodeFiles)),
    remove: count(nodeFiles.remove.bind(nodeFiles)),
  }
}

for (const verb of ['recover', 'restore']) {
  test(`${verb} can be repeated after each change of a file, and no half state starts`, async (t) => {
    const { cluster, kv } = await startStore(t, 'a')
    await kv.acquireLock('job', 'ada', 600_000)
    await cluster.stopNode('a')
    const file = cluster.pathOf('backup')
    await backUpFolder(cluster.pathOf('a'), file)
    for (let step = 1, isDone = false; !isDone; step++) {
      const node = { ...cluster.describeNode('a', `step-${step}`), files: quickFiles }
      const run = (files: JournalFiles, history: number) =>
        verb === 'recover'
          ? recoverKvStore({ ...node, files }, { history })
          : restoreKvStore(file, { ...node, files }, { history })
      if (verb === 'recover') cpSync(cluster.pathOf('a'), node.dir, { recursive: true })
      isDone = await run(createDyingFiles(step), 7).then(
        () => true,
        () => false,
      )
      const identityFile = `${node.dir}/identity.json`
      if (
        existsSync(identityFile) &&
        /"(recover|restor)ing /.test(readFileSync(identityFile, 'utf8'))
      )
        await assert.rejects(cluster.startNode('a', node), /was interrupted; repeat it/)
      if (isDone) assert.ok(step > 10)
      const history = isDone ? 9 : 7
      await run(quickFiles, history)
      const server = await cluster.startNode('a', node)
      const ranges = server.status().map(({ keys, locks, revision }) => [keys, locks, revision])
      assert.deepEqual(ranges, [
        [1, 1, history * 500],
        [1, 0, history * 500],
      ])
      await cluster.stopNode('a')
    }
  })
}

// https://github.com/etcd-io/etcd/issues/20893
for (const survivor of 'ab') {
  test(`a recovery of "${survivor}" drops the voter or learner in its snapshot`, async (t) => {
    const { cluster, kv } = await startStore(t, 'a')
    const address = `127.0.0.1:${await freePort()}`
    const learner = await cluster.startNode('b', { address, join: true })
    await kv.changeMembers({ set: [{ name: 'b', address, role: 'learner' }] })
    await until(() => learner.status()[0]?.keys === 1 && learner.status()[1]?.keys === 1)
    for (const node of 'ab') await kv.takeSnapshot({ node })
    for (const name of 'ab') await cluster.stopNode(name)
    cluster.members.b = address
    await recoverKvStore(cluster.describeNode(survivor))
    await cluster.startNode(survivor)
    await kv.put('zone', 'us')
    for (const { group } of (await kv.status()).ranges) {
      assert.deepEqual(
        group.members.map(({ name, isVoter }) => [name, isVoter]),
        [[survivor, true]],
      )
    }
  })
}

// https://github.com/kubernetes/kubernetes/issues/86812 and https://github.com/etcd-io/etcd/issues/7192
test('leased keys and locks of a backup expire, also after a second restore', async (t) => {
  const { cluster, kv } = await startStore(t, 'a')
  const lease = await kv.grantLease({ ttlMs: 600_000 })
  for (const key of ['leader', 'worker']) await kv.put(key, '', { lease })
  await kv.put('session', '', { ttlMs: 600_000 })
  await kv.acquireLock('job', 'ada', 600_000)
  let skippedMs = 0
  const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs }
  for (const folder of ['second', 'third']) {
    const file = await backUp(cluster)
    await cluster.stopNode('a')
    await restoreKvStore(file, cluster.describeNode('a', folder))
    await cluster.startNode('a', { dir: cluster.pathOf(folder), clock })
    assert.equal((await kv.scan({})).entries.length, 5)
  }
  await until(async () => {
    skippedMs += 100_000
    for (const key of ['account', 'zone']) await kv.put(key, '')
    return (await kv.scan({})).entries.length === 2 && (await kv.listLocks()).length === 0
  })
})

// https://github.com/etcd-io/etcd/issues/14303
test('a client that has seen a new history takes no stale read from an old node', async (t) => {
  const { cluster, kv } = await startStore(t, 'ab')
  await until(() => cluster.servers.get('b')!.status()[0]!.keys === 1)
  await kv.takeSnapshot({ node: 'b' })
  for (const name of 'ab') await cluster.stopNode(name)
  await recoverKvStore(cluster.describeNode('a'))
  await cluster.startNode('a')
  await kv.put('account', '0')
  await cluster.stopNode('a')
  const old = await cluster.startNode('b')
  assert.equal(old.status()[0]!.keys, 1)
  await assert.rejects(kv.get('account', { consistency: 'stale', timeoutMs: 500 }), {
    code: 'SETTEE_KV_UNAVAILABLE',
  })
  await cluster.startNode('a')
  assert.equal((await old.stopped)?.code, 'SETTEE_RAFT_STATE_LOST')
  assert.equal(textOf(await kv.get('account', { consistency: 'stale' })), '0')
})
