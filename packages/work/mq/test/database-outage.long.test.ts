/** The queue in a PostgreSQL that is away, or that refuses the writes to the queue's table. */
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { createApp, incidentsOf, type RunningApp } from '@settee/boot'
import { openCopySession } from '@settee/cluster/internal/backup'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { sleep } from '@settee/kit'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { blockSchema } from '../src/database/block-table.ts'
import { brokerOf, mq } from '../src/module.ts'
import { messageWith } from './support/core/state.ts'

const database = await sharePostgres()
after(() => database.stop())

const app = createApp({ name: 'settee' }).use(cluster).use(mq)
const settings = { 'mq.store': 'database', 'cluster.lease': '3s', 'stop-limit': '60s' }
const busy = { code: 'SETTEE_MQ_BUSY', message: /waits for its database/ }
const bodyOf = (number: number): Buffer => Buffer.alloc(2 ** 20, `${number} `)
const isStalled = ({ context }: RunningApp) => brokerOf(context).store.findStall!() !== undefined

function send({ context }: RunningApp, number: number) {
  const message = messageWith(`m${number}`, { topic: 'orders', body: bodyOf(number) })
  return brokerOf(context).send(message)
}

async function sendRange(node: RunningApp, first: number, end: number): Promise<void> {
  for (let number = first; number < end; number++) await send(node, number)
}

async function assertStored({ context }: RunningApp, count: number): Promise<void> {
  const broker = brokerOf(context)
  const topic = broker.topicOf('orders')
  assert.equal(topic.end, count)
  for (let offset = 0; offset < count; offset++) {
    const [message] = await broker.store.messagesAt(topic, [offset])
    if (message instanceof Error) throw message
    assert.ok(bodyOf(offset).equals(message!.body))
  }
}

/** The limit is far below `--stop-limit`. */
function promptly<Result>(work: Promise<Result>): Promise<Result> {
  const signal = AbortSignal.timeout(30_000)
  return new Promise((resolve, reject) => {
    const error = new Error('the call hangs')
    signal.addEventListener('abort', () => reject(error))
    work.then(resolve, reject)
  })
}

/** Makes the table refuse the rows of one cluster, until the result is disposed. */
async function breakTable({ url, name }: TestCluster): Promise<AsyncDisposableStack> {
  const alter = async (change: string): Promise<void> => {
    await using session = await openCopySession(url)
    await session.tables.prepare(blockSchema)
    await session.query(`ALTER TABLE settee_mq_block ${change}`)
  }
  await alter(`ADD CONSTRAINT "${name}" CHECK (cluster <> '${name}') NOT VALID`)
  const fault = new AsyncDisposableStack()
  fault.defer(() => alter(`DROP CONSTRAINT "${name}"`))
  return fault
}

function reportsTable({ context }: RunningApp, { name }: TestCluster): boolean {
  return context.modules.flatMap(incidentsOf).some(({ message }) => message.includes(`"${name}"`))
}

describe('the queue in a failing database', { concurrency: true }, () => {
  it('refuses sends during an outage, spares the attempts, resumes, and stops', async (t) => {
    const url = new URL(database.url)
    const relay = await startRelay(t, Number(url.port))
    url.host = relay.address
    await using nodes = new TestCluster(url.href, app)
    const node = await nodes.start(0, settings)
    const receive = (leaseMs: number) => {
      const terms = { tags: [], maxAttempts: 0, startsAtEnd: false, maxCount: 1, waitMs: 1000 }
      const request = { topic: 'orders', group: 'billing', leaseMs, ...terms }
      return brokerOf(node.context).receive(request, { consumer: 'one', graceMs: 0 }, t.signal)
    }
    const restore = (): void => {
      relay.restore()
      relay.cut()
    }
    await send(node, 0)
    await relay.silence()
    const waiting = send(node, 1)
    await until(() => isStalled(node))
    await assert.rejects(send(node, 99), busy)
    const unserved = Promise.all([receive(10), receive(10), receive(10)])
    await sleep(3000)
    restore()
    await waiting
    assert.deepEqual((await unserved).flat(), [])
    const [delivery] = await receive(60_000)
    assert.deepEqual([delivery!.message.id, delivery!.attempt], ['m0', 1])

    await relay.silence()
    const unconfirmed = assert.rejects(send(node, 2), { code: 'SETTEE_MQ_UNCONFIRMED' })
    await promptly(node.stop())
    await unconfirmed
    restore()
    await nodes.start(1, settings)
    await sendRange(await nodes.leader(), 0, 3)
    await assertStored(await nodes.leader(), 3)
    assert.deepEqual(nodes.failures, [])
  })

  it('refuses sends when it needs a segment that the table refuses, and heals', async () => {
    await using nodes = new TestCluster(database.url, app)
    const node = await nodes.start(0, settings)
    await sendRange(node, 0, 10)
    await using fault = await breakTable(nodes)
    await sendRange(node, 10, 20)
    await until(() => reportsTable(node, nodes))
    await send(node, 20)
    const sending = sendRange(node, 21, 34)
    await until(() => isStalled(node))
    await assert.rejects(send(node, 99), busy)
    await fault.disposeAsync()
    await sending
    await until(() => !reportsTable(node, nodes))
    await assertStored(node, 34)
    assert.deepEqual(nodes.failures, [])
  })

  it('stops and starts while the most writes wait for the table', async () => {
    await using nodes = new TestCluster(database.url, app)
    const first = await nodes.start(0, settings)
    await sendRange(first, 0, 26)
    await using fault = await breakTable(nodes)
    const sending = assert.rejects(sendRange(first, 26, 61), { code: 'SETTEE_MQ_UNCONFIRMED' })
    await until(() => brokerOf(first.context).store.findStall!()?.includes(`"${nodes.name}"`))
    await assert.rejects(send(first, 99), busy)
    const sentCount = brokerOf(first.context).topicOf('orders').end
    await promptly(first.stop())
    await sending
    const second = await promptly(nodes.start(1, settings).then(() => nodes.leader()))
    await until(() => reportsTable(second, nodes))
    await fault.disposeAsync()
    await until(() => !isStalled(second))
    await send(second, sentCount - 1)
    await assertStored(second, sentCount)
    assert.deepEqual(nodes.failures, [])
  })

  it('fails a first start that cannot write the table, and names the cause', async () => {
    await using nodes = new TestCluster(database.url, app)
    await using fault = await breakTable(nodes)
    await assert.rejects(promptly(nodes.start(0, settings)), new RegExp(`"${nodes.name}"`))
    await fault.disposeAsync()
    await nodes.start(0, settings)
    await send(await nodes.leader(), 0)
    await assertStored(await nodes.leader(), 1)
  })
})
