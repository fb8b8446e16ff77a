import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import type { Envelope } from '@settee/mq/internal/protocol'
import { until } from '@settee/test-support/until'
import { startConsumer } from '../../../test/support/remoting-consumer.ts'
import { endOf, inMemory, sendFields } from '../../../test/support/remoting-fixture.ts'
import {
  startRemotingFixture,
  type RemotingClient,
} from '../../../test/support/remoting-fixture.ts'
import { requestCodes } from '../protocol/codes.ts'
import { IdAges } from './id-ages.ts'

const half = { TRAN_MSG: true, PGROUP: 'shop' }

async function start(t: TestContext, ...options: string[]) {
  const fixture = await startRemotingFixture(t, ...options)
  const close = async (client: RemotingClient): Promise<void> => {
    await client.close()
    await until(() => fixture.readMetric('settee_mq_remoting_connections') === 0)
  }
  return {
    ...fixture,
    close,
    /** Barriers tell messages apart by these ids. */
    async countIds(): Promise<number> {
      const topic = fixture.broker().topicOf('orders')
      const offsets = Array.from({ length: topic.end }, (_, offset) => offset)
      await fixture.broker().store.durable()
      const messages = (await fixture.broker().store.messagesAt(topic, offsets)) as Envelope[]
      return new Set(messages.map(({ id }) => id)).size
    },
    /** The connection closes while the send waits for the disk. */
    async loseResponse(...send: Parameters<RemotingClient['send']>): Promise<void> {
      const client = await fixture.connect()
      const flush = Promise.withResolvers<void>()
      const slowDisk = t.mock.method(fixture.broker().store, 'durable', () => flush.promise)
      const lost = assert.rejects(client.send(...send))
      await until(() => slowDisk.mock.callCount() > 0)
      await close(client)
      slowDisk.mock.restore()
      flush.resolve()
      await lost
    },
  }
}

test('each send of one message object is stored under an id of its own', async (t) => {
  const f = await start(t)
  const [ada, bob] = [await f.connect(), await f.connect()]
  await ada.send('A')
  await bob.send('A')
  for (const body of ['on', 'off', 'on']) await ada.send('A', {}, {}, Buffer.from(body))
  for (let i = 0; i < 5; i++)
    ada.oneWay(requestCodes.send, sendFields({ UNIQ_KEY: 'A' }), Buffer.from('A'))
  const queues = Array.from({ length: 400 }, (_, i) => String(i % 8))
  const responses = await Promise.all(queues.map((e) => ada.send('A', {}, { e })))
  assert.deepEqual(
    responses.map(({ fields }) => fields.queueId),
    queues,
  )
  await ada.send('B')
  assert.equal(await f.countIds(), 411)
  await f.restart()
  const again = await f.connect()
  await again.send('A')
  await again.send('B', {}, { g: 1e12 + 1 })
  assert.equal(await f.countIds(), 413)
  const consumer = await startConsumer(again, 'ann', { sql: "UNIQ_KEY = 'B'" })
  assert.equal((await consumer.pull(0, 400)).ids, 'BB')
})

test('equal half messages and equal delayed messages end separately', async (t) => {
  const f = await start(t, inMemory)
  const client = await f.connect()
  const halves = await Promise.all([0, 1, 2].map(() => client.send('A', half)))
  for (const [i, outcome] of [8, 12, 8].entries())
    await client.call(requestCodes.endTransaction, endOf(halves[i]!, outcome))
  assert.equal(await f.countIds(), 2)
  const { recallHandle = '' } = (await client.send('B', { DELAY: 1 })).fields
  for (let i = 0; i < 2; i++) {
    await client.call(requestCodes.recall, { topic: 'orders', recallHandle })
    await client.send('B', { DELAY: 1 })
  }
  assert.equal(f.broker().state.delayed.size, 2)
})

test('a send without a response stands for one repetition, if that comes soon', async (t) => {
  const f = await start(t, inMemory)
  for (const id of ['A', 'changed', 'late']) await f.loseResponse(id, { a: 1, b: 2 })
  await f.loseResponse('H', half)
  const client = await f.connect()
  const later = { e: 1, g: 1e12 + 5 }
  const repeat = async (id: string, b = 2): Promise<string> => {
    const { fields } = await client.send(id, { b, a: 1 }, later)
    return `${fields.queueId}@${fields.queueOffset}`
  }
  assert.deepEqual([await repeat('A'), await repeat('A')], ['0@0', '1@3'])
  assert.deepEqual([await repeat('changed', 3), await repeat('changed')], ['1@4', '1@5'])
  assert.equal((await client.send('H', half, later)).fields.transactionId, 'H')
  f.clock.advance(11_000)
  assert.equal(await repeat('late'), '1@6')
})

test('each of two equal messages becomes a dead letter of an orderly consumer', async (t) => {
  const f = await start(t, inMemory)
  const client = await f.connect()
  for (let i = 0; i < 2; i++) await client.send('A')
  await (await startConsumer(client, 'ann')).take(0)
  for (let i = 0; i < 2; i++)
    await client.send('A', { RETRY_TOPIC: 'orders' }, { b: '%RETRY%billing', j: 2, l: 1 })
  assert.equal(f.broker().subscriptionOf('orders', 'billing').leases.dead.size, 2)
})

test('an id is old if it was generated long before its send, in any time zone and month', () => {
  const ages = new IdAges()
  const [hour, day] = [3_600_000, 86_400_000]
  const [may, june] = [Date.UTC(2026, 4) - 8 * hour, Date.UTC(2026, 5) - 8 * hour]
  const isOld = (month: number, sinceMs: number, ageMs: number): boolean => {
    const id = `${'A'.repeat(20)}${sinceMs.toString(16).padStart(8, '0')}0001`
    return ages.isOld(id, month + sinceMs + ageMs)
  }
  assert.deepEqual(
    [0, hour, 900, day].map((age) => isOld(may, 30 * day, age)),
    [false, true, false, true],
  )
  assert.deepEqual(
    [isOld(june, hour, 0), isOld(may, 30 * day, 2 * day), isOld(june, 2 * day, 0)],
    [false, true, false],
  )
  assert.equal(ages.isOld('z'.repeat(32), june), false)
})
