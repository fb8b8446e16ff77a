import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { startGroupFixture } from '../../../test/support/remoting-group.ts'
import { requestCodes } from '../protocol/codes.ts'

const queue = { consumerGroup: 'billing', topic: 'orders', queueId: 0 }

/** Ann has finished a, b and c in queue 0, and d in queue 1. */
async function start(t: TestContext) {
  const f = await startGroupFixture(t)
  await f.send('abc')
  await f.send('d', 1)
  const ann = await f.join('ann')
  for (const id of [0, 1]) await ann.commit(id, (await ann.take(id)).next)
  return { f, ann }
}

for (const hasHeartbeat of [true, false]) {
  for (const how of ['call', 'oneWay'] as const) {
    it(`a script sets a stopped group back, twice (heartbeat: ${hasHeartbeat}, ${how})`, async (t) => {
      const { f, ann } = await start(t)
      await ann.leave()
      const script = await (hasHeartbeat ? f.join : f.dial)('script', { kind: 'lite' })
      for (const id of ['bob', 'eve']) {
        await script.client[how](requestCodes.writeOffset, { ...queue, commitOffset: 1 })
        await until(() => f.group().lag === 2)
        const consumer = await f.join(id)
        assert.deepEqual([(await consumer.take(0)).ids, (await consumer.take(1)).ids], ['bc', ''])
        await consumer.commit(0, 4)
        await consumer.leave()
      }
      assert.deepEqual(f.logLines, [])
    })
  }
}

it('a commit that does not count is refused, and logged if it is one-way', async (t) => {
  const { f, ann } = await start(t)
  const stale = await f.connect()
  stale.oneWay(requestCodes.writeOffset, { ...queue, commitOffset: 1 })
  await until(() => f.logLines.some((line) => line.startsWith('refused one-way request 15')))
  for (const offset of [-1, 1, 5]) assert.equal(await ann.commit(0, offset), 1)
  assert.equal(await ann.commit(0, 3), 0, 'only a message of another queue lies between')
  assert.equal(await ann.commit(0, 0, 'unknown'), 17)
  assert.equal(await (await f.dial('new', { group: 'audit' })).commit(0, 5), 1)
  const { topics, subscriptions } = f.broker().state
  assert.deepEqual([f.group().lag, topics.size, subscriptions.size], [0, 1, 1])
  await f.broker().admin.seek('orders', 'billing', 'replayed', 1)
  assert.deepEqual([await ann.commit(0, 4), await ann.commit(0, 1)], [1, 0])
})

it('a pull consumer that only watches the group does not set it back', async (t) => {
  const { f, ann } = await start(t)
  const monitor = await f.join('monitor', { kind: 'lite' })
  const commitOffset = await monitor.readOffset(0)
  await f.send('e')
  await ann.commit(0, (await ann.pull(0, 4)).next)
  monitor.client.oneWay(requestCodes.writeOffset, { ...queue, commitOffset })
  assert.equal(await monitor.readOffset(0), 5)
})

it('a push consumer resets itself to a time', async (t) => {
  const { ann } = await start(t)
  const { fields } = await ann.client.call(requestCodes.offsetByTime, { ...queue, timestamp: 0 })
  await ann.pull(0, 4, { commit: 4 })
  for (const commitOffset of [4, fields.offset!])
    ann.client.oneWay(requestCodes.writeOffset, { ...queue, commitOffset })
  assert.equal((await ann.take(0)).ids, 'abc')
})

it('the upper boundary of a time is a message of the queue', async (t) => {
  const { f, ann } = await start(t)
  const search = { ...queue, timestamp: f.clock.now(), boundaryType: 'UPPER' }
  f.pass(1)
  await f.send('e')
  assert.equal((await ann.client.call(requestCodes.offsetByTime, search)).fields.offset, '2')
})

it('a tool can ask for an offset without creating the group', async (t) => {
  const { f, ann } = await start(t)
  const request = { ...queue, consumerGroup: 'audit', setZeroIfNotFound: false }
  const { code } = await ann.client.call(requestCodes.readOffset, request)
  assert.deepEqual([code, f.broker().state.subscriptions.size], [22, 1])
})

it('a client that reconnects during a replay goes on where it was', async (t) => {
  const { f, ann } = await start(t)
  await f.broker().admin.seek('orders', 'billing', 'replayed', 0)
  await ann.pull(0, 0, { maxCount: 2 })
  await ann.client.close()
  const again = await f.join('ann')
  assert.deepEqual([await again.commit(0, 2), (await again.pull(0, 2)).ids], [0, 'c'])
})

it('a script can set a group back, but not forward, while a replay is unfinished', async (t) => {
  const { f, ann } = await start(t)
  await f.broker().admin.seek('orders', 'billing', 'replayed', 2)
  assert.equal((await ann.take(0)).ids, 'c')
  await ann.leave()
  const script = await f.join('script', { kind: 'lite' })
  assert.deepEqual([await script.commit(0, 1), await script.commit(0, 3)], [0, 1])
  assert.equal((await (await f.join('bob')).take(0)).ids, 'bc')
})

it('a consumer may repeat a commit that has covered messages with other tags', async (t) => {
  const f = await startGroupFixture(t)
  await f.send('a', 0, { TAGS: 'paid' })
  await f.send('x', 0, { TAGS: 'other' })
  const ann = await f.join('ann', { tags: 'paid' })
  const { next } = await ann.take(0)
  assert.equal(await ann.commit(0, 1), 0)
  await f.send('b', 0, { TAGS: 'paid' })
  assert.equal((await ann.pull(0, next)).ids, 'b')
  assert.deepEqual([await ann.commit(0, 1), f.group().lag, f.logLines], [0, 1, []])
})

it('a connector without heartbeats keeps its tags, and goes back to its checkpoint', async (t) => {
  const f = await startGroupFixture(t)
  await f.send('ab', 0, { TAGS: 'paid' })
  await f.send('x', 0, { TAGS: 'other' })
  const dial = () => f.dial('flink', { kind: 'lite', tags: 'paid' })
  const first = await dial()
  await first.commit(0, (await first.pull(0, 0, { maxCount: 2 })).next)
  assert.deepEqual(f.group().policy.tags, ['paid'])
  const restored = await dial()
  assert.equal((await restored.pull(0, 1)).ids, 'b')
  assert.deepEqual([await restored.commit(0, 1), await restored.readOffset(0)], [0, 1])
  const reconnected = await dial()
  await reconnected.pull(0, 3)
  for (let i = 0; i < 2; i++) await reconnected.commit(0, 2)
  assert.deepEqual([f.group().lag, f.group().leases.size], [0, 0])
})

it("the heartbeat of a DefaultMQPullConsumer does not widen its group's tags", async (t) => {
  const f = await startGroupFixture(t)
  await (await f.join('ann', { tags: 'paid' })).take(0)
  await f.join('script', { kind: 'lite' })
  assert.deepEqual(f.group().policy.tags, ['paid'])
})

it('a pull waits for the heartbeat that has its filter', async (t) => {
  const client = await (await startGroupFixture(t)).connect()
  const subscriptionDataSet = [{ topic: 'orders', subString: 'paid', subVersion: 5 }]
  const consumerDataSet = [{ groupName: 'billing', subscriptionDataSet }]
  await client.call(requestCodes.heartbeat, {}, { clientID: 'ann', consumerDataSet })
  const pull = (subVersion: number) =>
    client.call(requestCodes.pull, { ...queue, queueOffset: 0, maxMsgNums: 1, subVersion })
  assert.deepEqual([(await pull(6)).code, (await pull(5)).code], [25, 19])
})

it('a restart does not renew a lock that has expired', async (t) => {
  const f = await startGroupFixture(t, { onDisk: true })
  const ann = await f.join('ann')
  await ann.take(0)
  await ann.lock(0)
  f.pass(61)
  await f.restart()
  assert.deepEqual(await (await f.join('bob')).lock(0), [0])
})

it('a reset right after a change of tags makes no dead letters of finished messages', async (t) => {
  const { f, ann } = await start(t)
  await ann.leave()
  const bob = await f.join('bob', { tags: 'paid' })
  await f.broker().admin.seek('orders', 'billing', 'replayed', 0)
  assert.equal((await bob.take(0)).ids, '')
  assert.deepEqual([f.group().policy.tags, f.group().leases.dead.size], [['paid'], 0])
})
