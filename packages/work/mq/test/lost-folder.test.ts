/** Nodes that start without the folder that has the messages. */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import path from 'node:path'
import { after, test } from 'node:test'
import { createApp, http, incidentsOf, type RunningApp } from '@settee/boot'
import { openCopySession } from '@settee/cluster/internal/backup'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { messageOf, type SetteeError } from '@settee/kit'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import type { ReplicaView } from '../src/api.ts'
import { queueSettings } from '../src/client/link.ts'
import { producer, topic } from '../src/index.ts'
import { mq } from '../src/module.ts'
import { ask, bodiesOf } from './support/move-fixture.ts'

const database = await sharePostgres()
after(() => database.stop())

const app = createApp({ name: 'settee' })
  .use(cluster)
  .use(mq)
  .use(http({ port: 0 }))
/** A node without the messages waits one lease for a better leader. */
const eager = { 'cluster.lease': '1s' }
const single = { ...eager, 'cluster.single': 'true' }

/** Returns the flag that the refusal names. */
async function expectRefusal(start: Promise<RunningApp>): Promise<Record<string, string>> {
  const error = await start.then(
    () => assert.fail('the node has started'),
    (cause: SetteeError) => cause,
  )
  const { folder, loss } = error.details as { folder: string; loss: string }
  assert.equal(error.code, 'SETTEE_BOOT_FORGOTTEN_STATE', error.message)
  assert.ok(error.message.includes(folder) && error.message.includes(`--mq.accept-loss ${loss}`))
  return { 'mq.accept-loss': loss }
}

function untilServing(node: RunningApp): Promise<unknown> {
  return until(() => ask(node, 'lag', { topic: '' }).then(Boolean, () => false))
}

async function sendAndStop(node: RunningApp, body: string): Promise<string[]> {
  await untilServing(node)
  await ask(node, 'send', { body })
  return bodiesOf(node).finally(() => node.stop())
}

test('a single node needs its folder, and a flag accepts one loss and not the next', async () => {
  await using nodes = new TestCluster(database.url, app)
  await sendAndStop(await nodes.start(0, single), 'first')
  const unused = await expectRefusal(nodes.start(1, single))
  const found = await nodes.start(0, { ...single, ...unused })
  assert.deepEqual(await sendAndStop(found, 'second'), ['first', 'second'])

  const accepting = {
    ...single,
    ...(await expectRefusal(nodes.start(1, { ...single, ...unused }))),
  }
  assert.deepEqual(await sendAndStop(await nodes.start(2, accepting), 'third'), ['third'])
  await expectRefusal(nodes.start(3, accepting))
  assert.deepEqual(nodes.failures, [])
})

test('one start accepts the loss and continues in the database', async () => {
  await using nodes = new TestCluster(database.url, app)
  await sendAndStop(await nodes.start(0, single), 'lost')
  const inDatabase = { 'mq.store': 'database', 'cluster.single': 'true' }
  await expectRefusal(nodes.start(1, { data: '' }))
  const accepting = { ...inDatabase, ...(await expectRefusal(nodes.start(1, inDatabase))) }
  await sendAndStop(await nodes.start(2, accepting), 'first')
  assert.deepEqual(await sendAndStop(await nodes.start(3, accepting), 'next'), ['first', 'next'])
  assert.deepEqual(nodes.failures, [])
})

test('new nodes wait for the old one, and a send through each names its folder', async () => {
  await using nodes = new TestCluster(database.url, app)
  await sendAndStop(await nodes.start(0, single), 'first')
  for (const node of [await nodes.start(1, eager), await nodes.start(2, eager)]) {
    const argv = [`--url=${listenerAddressOf(node, 'http')}`, '--mq.timeout=500ms']
    const client = await createApp({ name: 'shop' }).use(queueSettings).start({ argv })
    const send = () => producer(client.context).send(topic<string>('orders'), 'x')
    const folder = path.join(node.dataDir!, 'mq')
    await until(() =>
      send().then(assert.fail, (error) => messageOf(error).includes(folder)),
    ).finally(() => client.stop())
  }
  await nodes.start(0, eager)
  const read = async () => bodiesOf(await nodes.leader()).catch(() => undefined)
  assert.deepEqual(await until(read), ['first'])
})

test('a lone node without --cluster.single needs its folder too', async () => {
  await using nodes = new TestCluster(database.url, app)
  const lone = { ...eager, 'cluster.port': String(await freePort()) }
  await sendAndStop(await nodes.start(0, lone), 'lost')
  const flag = await expectRefusal(nodes.start(1, lone))
  // A killed process leaves its lease behind.
  await using session = await openCopySession(nodes.url)
  const values = [`127.0.0.1:${lone['cluster.port']}`, nodes.name]
  await session.query(
    "UPDATE settee_lease SET leader = 'killed', address = ? WHERE cluster = ?",
    values,
  )
  assert.deepEqual(await expectRefusal(nodes.start(1, lone)), flag)
  assert.deepEqual(await sendAndStop(await nodes.start(1, { ...lone, ...flag }), 'new'), ['new'])
})

test('the last node of a cluster starts without its disk, as another has an older replica', async () => {
  await using nodes = new TestCluster(database.url, app)
  const fixed = { 'cluster.port': String(await freePort()), 'mq.replica-timeout': '20s' }
  const [first, second] = [await nodes.start(0, fixed), await nodes.start(1)]
  await until(async () => {
    const replicas = await ask<ReplicaView[]>(first, 'replicas')
    return replicas.filter(({ state }) => state === 'complete').length === 2
  })
  await second.stop()
  await sendAndStop(first, 'late')
  await rm(first.dataDir!, { recursive: true })
  const node = await nodes.start(0, { ...fixed, ...eager })
  await until(() => node.context.modules.flatMap(incidentsOf).some(({ kind }) => kind === 'noCopy'))
})

test('a queue that was never used starts anew, until its first send is confirmed', async () => {
  await using nodes = new TestCluster(database.url, app)
  for (const index of [0, 1]) {
    const node = await nodes.start(index, single)
    await untilServing(node)
    await node.stop()
  }
  assert.deepEqual(await sendAndStop(await nodes.start(2, single), 'first'), ['first'])
  await expectRefusal(nodes.start(3, single))
  assert.deepEqual(nodes.failures, [])
})
