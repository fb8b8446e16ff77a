/** The queue on nodes that start and stop gracefully, as an operator sees it. */
import assert from 'node:assert/strict'
import { cp, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { after, test } from 'node:test'
import { createApp, defineModule, incidentsOf, type RunningApp } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { nodeFiles } from '@settee/journal/internal'
import { silentMeter, type Meter } from '@settee/kit'
import type { MessageList, ReplicaView } from '../src/api.ts'
import { mq, verifyQueueFile } from '../src/module.ts'

const database = await sharePostgres()
after(() => database.stop())

const app = createApp({ name: 'settee' }).use(cluster).use(mq)
const patient = { 'mq.replica-timeout': '20s' }
/** For a single node, which would otherwise wait one lease for a better leader. */
const eager = { ...patient, 'cluster.lease': '500ms' }

async function ask<Answer>(node: RunningApp, method: string, request = {}): Promise<Answer> {
  const { handlers } = node.context.modules.find(({ module }) => module === mq)!.instance
  const handle = handlers![method] as (request: object, call: object) => Promise<Answer>
  return handle({ topic: 'orders', ...request }, { by: 'ada', describe() {} })
}

async function bodiesOf(node: RunningApp): Promise<string[]> {
  const { items } = await ask<MessageList>(node, 'messages', { limit: 9, bodyBytes: 99 })
  return items.map(({ body }) => body)
}

function hasReplicas(node: RunningApp, count: number): Promise<unknown> {
  return until(async () => {
    const replicas = await ask<ReplicaView[]>(node, 'replicas')
    return replicas.filter(({ state }) => state === 'complete').length === count
  })
}

async function incidentOf(node: RunningApp, kind: string): Promise<string> {
  const find = () =>
    node.context.modules.flatMap(incidentsOf).find((incident) => incident.kind === kind)
  return (await until(find)).message
}

const folderOf = (node: RunningApp): string => path.join(node.dataDir!, 'mq')

/** The first node has both messages, the second only one; both nodes are stopped. */
async function leaveOneBehind(nodes: TestCluster): Promise<RunningApp> {
  const first = await nodes.start(0, patient)
  await ask(await nodes.leader(), 'send', { body: 'early' })
  const second = await nodes.start(1, patient)
  await hasReplicas(first, 2)
  await assert.rejects(ask(first, 'acceptLoss'), { code: 'SETTEE_MQ_REFUSED' })
  await second.stop()
  await ask(first, 'send', { body: 'late' })
  assert.match(
    await incidentOf(first, 'oneCopy'),
    /the queue has only one in-sync replica.*--cluster\.single/,
  )
  await first.stop()
  return first
}

test('a server with --cluster.single has no incident for its only replica', async () => {
  await using nodes = new TestCluster(database.url, app)
  const node = await nodes.start(0, { ...eager, 'cluster.single': 'true' })
  await ask(node, 'send', { body: 'alone' })
  const { instance } = node.context.modules.find(({ module }) => module === mq)!
  assert.deepEqual(instance.incidents!(), [])
})

test('a lagging leader names the node to start, and fetches from it', async () => {
  await using nodes = new TestCluster(database.url, app)
  const { address } = (await leaveOneBehind(nodes)).context.cluster!.self
  const second = await nodes.start(1, eager)
  assert.ok((await incidentOf(second, 'noCopy')).includes(address))
  await assert.rejects(bodiesOf(second), { code: 'SETTEE_MQ_UNREACHABLE' })
  await nodes.start(0, patient)
  const read = async () => bodiesOf(await nodes.leader()).catch(() => undefined)
  assert.deepEqual(await until(read), ['early', 'late'])
  assert.deepEqual(nodes.failures, [])
})

test('an operator accepts the loss, and the abandoned replica is not overwritten', async () => {
  await using nodes = new TestCluster(database.url, app)
  await leaveOneBehind(nodes)
  let second = await nodes.start(1, eager)
  await incidentOf(second, 'noCopy')
  await ask(second, 'acceptLoss')
  second = await nodes.start(1, patient)
  assert.deepEqual(await bodiesOf(await nodes.leader()), ['early'])
  const first = await nodes.start(0, patient)
  await until(async () => /never overwritten/.test(await incidentOf(second, 'copyFails')))
  await first.stop()
  await rm(folderOf(first), { recursive: true })
  await nodes.start(0, patient)
  await hasReplicas(second, 2)
  assert.deepEqual(nodes.failures, [])
})

test('a new leader with a damaged log steps down, and is repaired from another replica', async () => {
  await using nodes = new TestCluster(database.url, app)
  const first = await nodes.start(0, patient)
  await ask(await nodes.leader(), 'send', { body: 'early' })
  const second = await nodes.start(1, patient)
  await hasReplicas(first, 2)
  await truncate(path.join(folderOf(second), 'segment-0000000000000001.log'), 9)
  await first.stop()
  assert.match((await until(() => nodes.failures[0])).message, /is damaged/)
  await second.stop()
  const back = await nodes.start(0, patient)
  await nodes.leader()
  await nodes.start(1, patient)
  await hasReplicas(back, 2)
  await back.stop()
  assert.deepEqual(await bodiesOf(await nodes.leader()), ['early'])
})

test('replicas that are damaged in different messages repair each other', async () => {
  await using nodes = new TestCluster(database.url, app)
  const first = await nodes.start(0, patient)
  const bodies = ['alpha', 'bravo', 'charlie', 'delta']
  for (const body of bodies) await ask(await nodes.leader(), 'send', { body })
  const second = await nodes.start(1, patient)
  await hasReplicas(first, 2)
  const name = 'segment-0000000000000001.log'
  const read = (node: RunningApp) => readFile(path.join(folderOf(node), name))
  const damage = async (node: RunningApp, body: string): Promise<void> => {
    const bytes = (await read(node)).subarray(0, 8192)
    const start = bytes.subarray(0, bytes.indexOf(body) + bytes.write('???', bytes.indexOf(body)))
    await writeFile(path.join(folderOf(node), name), start, { flag: 'r+' })
  }
  await damage(first, 'alpha')
  await damage(second, 'bravo')
  // A read repairs the leader, and the leader repairs what the follower has found.
  assert.deepEqual(await bodiesOf(first), bodies)
  await verifyQueueFile(second.context, name)
  await until(async () => (await read(second)).includes('bravo'))
  // A new leader repairs its log before it replays it.
  await damage(second, 'charlie')
  const third = await nodes.start(2, patient)
  await hasReplicas(first, 3)
  await damage(third, 'delta')
  await first.stop()
  assert.deepEqual(
    await until(async () => bodiesOf(await nodes.leader()).catch(() => undefined)),
    bodies,
  )
  assert.deepEqual(nodes.failures, [])
})

test('an older disk image of a replica does not count as in sync', async () => {
  await using nodes = new TestCluster(database.url, app)
  const first = await nodes.start(0, patient)
  const [folder, image] = [folderOf(first), `${folderOf(first)}-image`]
  await ask(await nodes.leader(), 'send', { body: 'early' })
  await cp(folder, image, { recursive: true })
  await ask(first, 'send', { body: 'late' })
  const second = await nodes.start(1, patient)
  await hasReplicas(first, 2)
  await second.stop()
  await first.stop()
  await rm(folder, { recursive: true })
  await rename(image, folder)
  await nodes.start(0, eager)
  assert.match((await until(() => nodes.failures[0])).message, /restored from an image/)
  await incidentOf(await nodes.start(0, eager), 'noCopy')
})

test('a leader whose disk hangs reports it, and exits if another replica is in sync', async (t) => {
  await using nodes = new TestCluster(database.url, app)
  const real = { ...nodeFiles }
  let hang: PromiseWithResolvers<void> | undefined
  using held = new DisposableStack()
  held.defer(() => hang?.resolve())
  t.mock.method(nodeFiles, 'open', async (name: string) => {
    const file = await real.open(name)
    const isOfFirst = name.includes(path.join(path.sep, '0', 'mq'))
    return isOfFirst ? Object.assign(file, { sync: async () => hang?.promise }) : file
  })
  const first = await nodes.start(0, { ...patient, 'mq.disk-timeout': '1s' })
  await ask(await nodes.leader(), 'send', { body: 'early' })
  const sendUntil = async (body: string, seen: () => Promise<unknown>): Promise<void> => {
    hang = Promise.withResolvers()
    await Promise.all([ask(first, 'send', { body }), seen().then(() => hang!.resolve())])
  }
  await sendUntil('alone', () => incidentOf(first, 'copyFails'))
  assert.equal(nodes.failures.length, 0)
  await nodes.start(1, patient)
  await hasReplicas(first, 2)
  await sendUntil('late', () => until(() => nodes.failures[0]))
  assert.match(nodes.failures[0]!.message, /disk has not responded/)
  await first.stop()
  assert.deepEqual(await bodiesOf(await nodes.leader()), ['early', 'alone', 'late'])
})

test('the metrics show the replicas that are in sync', async () => {
  const gauges = new Map<string, () => number>()
  const meter: Meter = {
    ...silentMeter,
    gauge: (name, _options, read) => void gauges.set(name, read),
  }
  const metered = createApp({ name: 'settee' })
    .use(defineModule({ name: 'meter', summary: '', create: () => ({ meter }) }))
    .use(cluster)
    .use(mq)
  await using nodes = new TestCluster(database.url, metered)
  await nodes.start(0)
  await hasReplicas(await nodes.leader(), 1)
  const read = (...names: string[]): number[] =>
    names.map((name) => gauges.get(`settee_mq_${name}`)!())
  assert.deepEqual(
    read('replicas_in_sync', 'replica_is_in_sync', 'replicas_dropped_total'),
    [1, 1, 0],
  )
})
