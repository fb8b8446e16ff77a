/** Nodes that start without the folder that has the messages. */
import assert from 'node:assert/strict'
import path from 'node:path'
import { after, test } from 'node:test'
import { createApp, http, type RunningApp } from '@settee/boot'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/cluster/internal/testing'
import { sharePostgres } from '@settee/databases/shared'
import { messageOf, type SetteeError } from '@settee/kit'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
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

async function sendAndStop(node: RunningApp, body: string): Promise<string[]> {
  await until(() => node.listeners.some(({ name }) => name === 'mq'))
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
