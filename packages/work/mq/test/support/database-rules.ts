/** What the queue must do on a real PostgreSQL or MySQL, beyond the tests for both stores. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createApp, incidentsOf, type RunningApp } from '@settee/boot'
import { tablesOf } from '@settee/boot/internal/tables'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { until } from '@settee/test-support/until'
import { blockSchema, BlockTable } from '../../src/database/block-table.ts'
import { brokerOf, mq } from '../../src/module.ts'
import { messageWith } from './core/state.ts'

const app = createApp({ name: 'settee' }).use(cluster).use(mq)
const inDatabase = { 'mq.store': 'database' }
const mebibyte = 2 ** 20
const bodyOf = (id: string): Buffer => Buffer.alloc(3 * mebibyte, `\0ÿ${id}`)

function send({ context }: RunningApp, id: string, topic = 'orders') {
  return brokerOf(context).send(messageWith(id, { topic, body: bodyOf(id) }))
}

async function assertStored({ context }: RunningApp, ids: readonly string[]): Promise<void> {
  const broker = brokerOf(context)
  const topic = broker.topicOf('orders')
  assert.equal(topic.end, ids.length)
  for (const [offset, id] of ids.entries()) {
    const [message] = await broker.store.messagesAt(topic, [offset])
    if (message instanceof Error) throw message
    assert.ok(bodyOf(id).equals(message!.body), id)
  }
}

async function measureTable({ context }: RunningApp): Promise<number> {
  const tables = tablesOf(context)!
  const text = 'SELECT SUM(OCTET_LENGTH(bytes)) AS size FROM settee_mq_block WHERE cluster = ?'
  return Number((await tables.query('read', text, [tables.cluster])).rows[0]!['size'])
}

export function testDatabaseRules(url: string): void {
  it('retention deletes rows, and a node without folder or option finds what is left', async () => {
    await using nodes = new TestCluster(url, app)
    const first = await nodes.start(0, { ...inDatabase, 'cluster.checkpoint-size': '8MiB' })
    await brokerOf(first.context).admin.subscribe('orders', 'billing', {})
    await send(first, 'old')
    for (let i = 0; i < 12; i++) await send(first, `f${i}`, 'filler')
    await until(async () => (await measureTable(first)) > 32 * mebibyte)
    const second = await nodes.start(1, { 'mq.retention': '1ms' })
    await first.stop()
    await nodes.leader()
    await until(async () => (await measureTable(second)) < 16 * mebibyte)
    await send(second, 'new')
    assert.deepEqual(
      second.context.modules
        .flatMap((one) => incidentsOf(one))
        .filter(({ kind }) => kind !== 'unsubscribed'),
      [],
    )
    await second.stop()
    const third = await nodes.start(2)
    await assertStored(third, ['old', 'new'])
    assert.equal((await send(third, 'old')).isDuplicate, true)
    assert.deepEqual(nodes.failures, [])
  })

  it('an option that would hide the messages is refused, also on a follower', async () => {
    await using folders = new TestCluster(url, app)
    const leader = await folders.start(0, { 'mq.min-free': '0' })
    await until(() => leader.listeners.some(({ name }) => name === 'mq'))
    // A follower applies a batch when another one follows it.
    await new Promise((resolve) => leader.context.journal.confirm!(resolve))
    await assert.rejects(folders.start(1, inDatabase), /settee mq move/)
    await using nodes = new TestCluster(url, app)
    await nodes.start(0, inDatabase)
    await assert.rejects(nodes.start(1, { 'mq.store': 'folder' }), /in the journal's database/)
    await assert.rejects(app.start({ argv: ['--mq.store=database'] }), /PostgreSQL or MySQL/)
  })

  it('a late write does not replace a newer block, and a follower changes none', async () => {
    await using nodes = new TestCluster(url, createApp({ name: 'settee' }).use(cluster))
    const tableOf = async (index: number) => {
      const tables = tablesOf((await nodes.start(index)).context)!
      await tables.prepare(blockSchema)
      return new BlockTable(tables)
    }
    const [table, ofFollower] = [await tableOf(0), await tableOf(1)]
    const id = Number.MAX_SAFE_INTEGER
    const blocksOf = (...texts: string[]) => new Map(texts.map((one, i) => [i, Buffer.from(one)]))
    await table.write(id - 1, 1, blocksOf('other'))
    await table.write(id, 7, blocksOf('new', 'new'))
    await table.write(id, 6, blocksOf('old', 'old', 'old'))
    await table.write(id, 8, blocksOf('newer'))
    await table.remove(id - 1)
    const notLeader = { code: 'SETTEE_JOURNAL_NOT_LEADER' }
    await assert.rejects(ofFollower.write(id, 9, blocksOf('wrong')), notLeader)
    await assert.rejects(ofFollower.remove(id), notLeader)
    assert.deepEqual(await table.read(id, 0, 9, true), blocksOf('newer', 'new', 'old'))
    assert.deepEqual(await table.listBlocks(id, 7, 1), [1])
    assert.deepEqual(await table.listFiles(), [id])
  })
}
