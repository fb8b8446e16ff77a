import assert from 'node:assert/strict'
import { it } from 'node:test'
import { planCommit } from '@settee/test-support/remoting'
import { startBroker, type BrokerFixture } from '../../test/support/broker-fixture.ts'
import { messageWith } from '../../test/support/core/state.ts'
import { orderOf, queueHeader } from '../core/queue-id.ts'
import { KeyFilterBuilder, QueueLayout } from '../core/queue-layout.ts'
import { toCommit } from '../core/queue-progress.ts'
import { progressOf } from '../core/subscription.ts'
import type { Envelope } from '../protocol/message.ts'
import { setQueueCount } from './topic-queues.ts'
import { readTopic } from './topic-reader.ts'

const range = (length: number) => Array.from({ length }, (_, i) => i)
const keyed = (prefix: string, count: number) => range(count).map((i) => ({ orderKey: prefix + i }))
const plain = (count: number) => range(count).map(() => ({}))
const resize = ({ broker }: BrokerFixture, count: number) => setQueueCount(broker, 'orders', count)

let sentCount = 0
async function send({ broker }: BrokerFixture, changes: readonly Partial<Envelope>[]) {
  await Promise.all(changes.map((change) => broker.send(messageWith(`m${sentCount++}`, change))))
}

/** The queue in which a pull finds each message, by offset. */
async function readQueues({ broker }: BrokerFixture): Promise<number[]> {
  const topic = broker.topicOf('orders')
  const queues: number[] = []
  for (const queue of range(topic.queues.count)) {
    for (let offset = 0; offset < topic.end;) {
      const { items, next } = await readTopic(broker.store, topic, { offset, queue, maxCount: 64 })
      for (const item of items) queues[item.offset] = queue
      offset = next
    }
  }
  return queues
}

/** Runs `check` after a replay of the log, and after a start from a snapshot. */
async function afterRestarts(f: BrokerFixture, check: () => unknown) {
  await f.restart()
  await check()
  await f.broker.store.saveSnapshot()
  await f.restart()
  await check()
}

it('a topic with one queue has every kind of message in it', async () => {
  const f = await startBroker()
  await resize(f, 1)
  await send(f, [{}, {}, ...keyed('queue-', 3), { trace: [{ name: queueHeader, value: '200' }] }])
  await afterRestarts(f, async () => assert.deepEqual(await readQueues(f), [0, 0, 0, 0, 0, 0]))
})

it('a dead letter from a topic with more queues stays in its queue when its topic grows', async () => {
  const f = await startBroker()
  const forwarded = { originTopic: 'payments', trace: [{ name: queueHeader, value: '11' }] }
  await send(f, [forwarded])
  assert.deepEqual(await readQueues(f), [3])
  await resize(f, 16)
  await send(f, [forwarded])
  await afterRestarts(f, async () => assert.deepEqual(await readQueues(f), [3, 11]))
})

it('when a topic grows, stored messages and their keys stay, and others use all queues', async () => {
  const f = await startBroker()
  await resize(f, 2)
  await send(f, [...keyed('a', 20), ...plain(4)])
  await resize(f, 3)
  await send(f, keyed('b', 20))
  const before = await readQueues(f)
  await resize(f, 7)
  await send(f, [...keyed('a', 20), ...keyed('b', 20), ...keyed('c', 40), ...plain(7)])
  await afterRestarts(f, async () => {
    const after = await readQueues(f)
    assert.deepEqual(after.splice(0, 44), before)
    assert.deepEqual(after.splice(0, 40), before.toSpliced(20, 4))
    assert.deepEqual(new Set(after.splice(0, 40)), new Set(range(7)))
    assert.deepEqual(new Set(after), new Set(range(7)))
  })
})

it('a key that arrives while the index is read from the disk keeps its queue too', async () => {
  const f = await startBroker({ maxCachedPages: 1 })
  await resize(f, 1)
  await send(f, keyed('a', 20))
  await f.pass(1000)
  const growing = resize(f, 16)
  assert.equal(f.broker.topicOf('orders').queues.count, 1)
  await Promise.all([growing, send(f, keyed('b', 20))])
  await send(f, [...keyed('a', 20), ...keyed('b', 20)])
  assert.deepEqual(new Set(await readQueues(f)), new Set([0]))
})

it('the filter keeps all of 50,000 keys, and few others', () => {
  const queues = new QueueLayout()
  const filter = new KeyFilterBuilder(queues)
  const select = (key: string) => queues.select(orderOf(key), undefined, 0)
  const keys = [...range(50_000).map((i) => `order-${i}`), 'queue-9']
  const before = keys.map(select)
  for (const key of keys) filter.add(orderOf(key))
  queues.resize(256, keys.length, filter.finish())
  assert.deepEqual(keys.map(select), before)
  assert.ok(range(1000).filter((i) => select(`new-${i}`) >= 8).length > 900)
  assert.deepEqual(
    range(256).filter((i) => select(`queue-${i}`) !== i),
    [9],
  )
})

it('offsets, locks and moves of 256 queues survive, and a commit stores only its own queue', async () => {
  const f = await startBroker()
  await f.subscribe()
  await resize(f, 256)
  await send(f, plain(256))
  const { store, admin } = f.broker
  const { id } = f.group
  const lockHolders = range(256).map((queue) => `client-${queue}`)
  const commit = toCommit({ ...progressOf(f.group), lockHolders })
  store.append('admitted', { id, cursor: 0, work: [], commit })
  await admin.seek('orders', 'billing', 'skipped', 1)
  const step = planCommit(f.group, { queue: 255, offset: 256, consumer: 'ann' }, 1)
  assert.ok(store.append('admitted', { id, work: [], ...step }).sizeBytes < 100)
  await store.durable()
  await afterRestarts(f, () => {
    assert.deepEqual([f.group.progress, f.group.lag], [step.commit.progress, 254])
    assert.equal(f.group.progress!.movedQueues[255], true)
  })
})

it('only a topic that has never had a message can shrink', async () => {
  const f = await startBroker()
  await resize(f, 16)
  await resize(f, 4)
  await send(f, [{ delayMs: 60_000 }])
  await resize(f, 4)
  await assert.rejects(resize(f, 3), { code: 'SETTEE_MQ_REFUSED', message: /has 4 queues/ })
})

it('a refused number creates no topic', async () => {
  const f = await startBroker()
  for (const count of [0, 257, 1.5])
    await assert.rejects(resize(f, count), { code: 'SETTEE_MQ_BAD_OPTION' })
  assert.equal(f.broker.state.topics.size, 0)
  await setQueueCount(f.broker, 'orders', 8)
  assert.equal(f.broker.topicOf('orders').queues.isDefault, true)
})
