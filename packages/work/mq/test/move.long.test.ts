/** Moving the messages of a running cluster. */
import assert from 'node:assert/strict'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { after, test } from 'node:test'
import { createApp, type RunningApp } from '@settee/boot'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { processLogger, Secret, systemClock, systemRandom, type SetteeError } from '@settee/kit'
import { until } from '@settee/test-support/until'
import type { ReplicaView, StoreName, StoreView } from '../src/api.ts'
import { FrameEngine } from '../src/client/frame-engine.ts'
import { brokerOf, mq } from '../src/module.ts'
import { ack, type Engine } from '../src/protocol/engine.ts'
import { blankEnvelope } from '../src/protocol/message.ts'
import { isLogFile } from '../src/replication/replica-directory.ts'
import { ask, Load } from './support/move-fixture.ts'
import { receiveSome } from './support/nodes.ts'

const database = await sharePostgres()
after(() => database.stop())

const app = createApp({ name: 'settee' }).use(cluster).use(mq)
const patient = { 'mq.replica-timeout': '20s' }
const folderOf = (node: RunningApp): string => path.join(node.dataDir!, 'mq')
const messageOf = (id: string) => ({ ...blankEnvelope, topic: 'orders', id, body: Buffer.from(id) })

function connect(nodes: TestCluster): Engine & AsyncDisposable {
  const engine = new FrameEngine({
    address: async () =>
      (await nodes.leader()).listeners.find(({ name }) => name === 'mq')!.address,
    client: 'test',
    token: new Secret(''),
    timeoutMs: 90_000,
    clock: systemClock,
    random: systemRandom,
    log: processLogger,
  })
  return Object.assign(engine, { [Symbol.asyncDispose]: () => engine.close() })
}

async function move(nodes: TestCluster, to: StoreName): Promise<StoreView> {
  const leader = await nodes.leader()
  await Promise.all([ask(leader, 'move', { to }), ask(leader, 'move', { to })])
  return until(async () => {
    const view = await ask<StoreView>(await nodes.leader(), 'store')
    return view.move === null && view
  })
}

function hasReplicas(nodes: TestCluster, count: number): Promise<unknown> {
  return until(async () => {
    const replicas = await ask<ReplicaView[]>(await nodes.leader(), 'replicas')
    return replicas.filter(({ state }) => state === 'complete').length === count
  })
}

test('three nodes under load move every kind of message to the database and back', async () => {
  await using nodes = new TestCluster(database.url, app)
  const all: RunningApp[] = []
  for (const index of [0, 1, 2]) all.push(await nodes.start(index, patient))
  await hasReplicas(nodes, 3)
  await using engine = connect(nodes)
  const receive = () => until(async () => (await receiveSome(engine, 'orders', 'billing'))[0])
  using load = new Load(engine)
  await load.sendMebibytes(33)
  await engine.send(messageOf('dead'))
  await engine.settle('billing', await receive(), { ...ack, kind: 'dead' })
  const { recallHandle } = await engine.send({ ...messageOf('delayed'), delayMs: 3_600_000 })
  await brokerOf((await nodes.leader()).context).send(messageOf('half'), 3_600_000)

  for (const to of ['database', 'folder'] as const) {
    await engine.send(messageOf(`leased-${to}`))
    const leased = await receive()
    assert.equal(leased.message.id, `leased-${to}`)
    assert.equal((await move(nodes, to)).store, to)
    await engine.settle('billing', leased, ack).catch(async (error: SetteeError) => {
      // As after a failover, the lease ends unless its consumer is back within a few seconds.
      assert.equal(error.code, 'SETTEE_MQ_LEASE_LOST')
      const again = await receive()
      assert.deepEqual([again.message.id, again.attempt], [leased.message.id, 2])
      await engine.settle('billing', again, ack)
    })
    await load.makesProgress()
    await hasReplicas(nodes, to === 'folder' ? 3 : 0)
    for (const node of all)
      await until(async () => (await readdir(folderOf(node))).some(isLogFile) === (to === 'folder'))
  }

  await load.audit()
  const leader = await nodes.leader()
  assert.equal((await engine.send(messageOf('dead'))).isDuplicate, true)
  assert.equal(await engine.recall('orders', recallHandle), true)
  await brokerOf(leader.context).endHalf('orders', 'half', true)
  assert.equal((await receive()).message.id, 'half')
  const groups = await ask<{ group: string; deadCount: number }[]>(leader, 'lag')
  assert.equal(groups.find(({ group }) => group === 'billing')!.deadCount, 1)
  assert.deepEqual(nodes.failures, [])
})

test('a node that could not run afterwards, and damage, leave the messages in the folder', async () => {
  await using nodes = new TestCluster(database.url, app)
  const first = await nodes.start(0, patient)
  const second = await nodes.start(1, { ...patient, 'mq.store': 'folder' })
  await hasReplicas(nodes, 2)
  await assert.rejects(move(nodes, 'database'), {
    code: 'SETTEE_MQ_REFUSED',
    message: new RegExp(second.context.cluster!.self.address),
  })
  await second.stop()

  await using engine = connect(nodes)
  const body = Buffer.alloc(2 ** 20, 'x')
  for (let i = 0; i < 33; i++) await engine.send({ ...messageOf(`m${i}`), body })
  const file = path.join(folderOf(first), 'segment-0000000000000001.log')
  const intact = (await readFile(file)).subarray(0, 8192)
  await writeFile(file, Buffer.from(intact).fill('?', 8000), { flag: 'r+' })
  const { store, problem } = await move(nodes, 'database')
  assert.deepEqual([store, problem.includes(file)], ['folder', true])
  await engine.send(messageOf('later'))
  await writeFile(file, intact, { flag: 'r+' })
  assert.equal((await move(nodes, 'database')).store, 'database')
  assert.deepEqual(nodes.failures, [])
})
