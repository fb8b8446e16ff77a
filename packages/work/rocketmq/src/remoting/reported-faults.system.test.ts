/** Scenarios from public bug reports. A number is that of an issue of apache/rocketmq. */
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { decodeMessages, endOf } from '../../test/support/remoting-fixture.ts'
import { startGroupFixture } from '../../test/support/remoting-group.ts'
import { adminCodes, requestCodes } from './protocol/codes.ts'

const [topic, group] = ['orders', 'billing']
const half = { TRAN_MSG: true, PGROUP: 'shop' }

async function start(t: TestContext) {
  const f = await startGroupFixture(t)
  const client = await f.connect()
  const call: typeof client.call = async (...request) => {
    const response = await client.call(...request)
    assert.equal(response.code, 0, response.remark)
    return response
  }
  return {
    ...f,
    client,
    call,
    setQueues: (writeQueueNums: number) =>
      call(requestCodes.createTopic, { topic, writeQueueNums }),
    reset: (timestamp: number) => call(adminCodes.resetOffsets, { topic, group, timestamp }),
    async find(fields: object) {
      const { body } = await client.call(adminCodes.queryMessages, { topic, ...fields })
      return decodeMessages(body).map((one) => one.body)
    },
    /** A consumer that has finished queue 0. */
    async drain() {
      const consumer = await f.join('ann')
      await consumer.commit(0, (await consumer.take(0)).next)
      return consumer
    },
  }
}

it('a group gets the messages of queues that it learns of late (9307)', async (t) => {
  const f = await start(t)
  await f.setQueues(1)
  await f.send('a')
  await (await f.drain()).leave()
  await f.setQueues(12)
  await f.send('bc', 11)
  await f.send('d')
  const ann = await f.drain()
  assert.deepEqual([f.group().lag, (await ann.take(11)).ids], [2, 'bc'])
})

it('a broadcast starts at its heartbeat, also in a new queue (9281)', async (t) => {
  const f = await start(t)
  await f.send('a')
  const ann = await f.join('ann', { kind: 'broadcast' })
  await f.setQueues(40)
  await f.send('b', 39)
  const { fields } = await ann.client.call(requestCodes.lastOffset, { topic, queueId: 39 })
  assert.equal((await ann.pull(39, Number(fields.offset))).ids, 'b')
})

it('a reset finds the first message of a millisecond, or the end (5445, 5752)', async (t) => {
  const f = await start(t)
  await f.send('a')
  const end = endOf(await f.client.send('b', half), 8)
  f.pass(1)
  await f.call(requestCodes.endTransaction, end)
  await f.send('cde')
  const ann = await f.drain()
  await f.reset(f.clock.now())
  assert.equal((await ann.take(0)).ids, 'bcde')
  await f.reset(f.clock.now() + 1)
  assert.deepEqual([(await ann.take(0)).ids, f.group().lag], ['', 0])
})

it('requests from before a reset do not undo it (4742)', async (t) => {
  const f = await start(t)
  await f.send('abc')
  const ann = await f.drain()
  await f.reset(0)
  assert.equal(await ann.commit(0, 3), 1)
  assert.partialDeepStrictEqual(await ann.pull(0, 3, { commit: 3 }), { code: 21, next: 0 })
  assert.equal((await ann.take(0)).ids, 'abc')
})

it('a pull outside the topic does not lead to its start (1825, 2181, 10176)', async (t) => {
  const f = await start(t)
  await f.send('ab')
  const consumers = [await f.drain(), await f.join('bob', { kind: 'lite' })]
  await f.send('c')
  for (const consumer of consumers)
    for (const offset of [-1, 4])
      assert.partialDeepStrictEqual(await consumer.pull(0, offset), { code: 21, next: 2 })
})

for (const kind of ['push', 'lite', 'broadcast'] as const) {
  for (const first of ['pull', 'commit', 'reconnect']) {
    if (kind === 'broadcast' && first === 'commit') continue
    it(`the offsets of a deleted topic skip nothing in its successor (4774; ${kind}, ${first})`, async (t) => {
      const f = await start(t)
      await f.send('ab')
      if (kind !== 'broadcast') await (await f.drain()).leave()
      let bob = await f.join('bob', { kind })
      await (kind === 'broadcast' ? bob.pull(0, 2) : bob.take(0))
      await f.call(adminCodes.deleteTopic, { topic })
      await f.send('xyz')
      if (first === 'reconnect') bob = await f.join('bob', { kind })
      if (first === 'commit') assert.equal(await bob.commit(0, 2), 1)
      assert.partialDeepStrictEqual(await bob.pull(0, 2), { code: 21, next: 0 })
      if (kind !== 'broadcast') assert.equal(await bob.commit(0, 2), 1)
      assert.equal((await bob.pull(0, 0)).ids, 'xyz')
      if (kind !== 'broadcast') assert.deepEqual([await bob.commit(0, 3), f.group().lag], [0, 0])
    })
  }
}

it('a question for its end does not create a deleted topic (9792)', async (t) => {
  const f = await start(t)
  await f.send('a')
  await f.call(adminCodes.deleteTopic, { topic })
  await f.call(requestCodes.lastOffset, { topic, queueId: 0 })
  assert.equal(f.broker().state.topics.size, 0)
})

it('the running consumer of a deleted group goes on (1416)', async (t) => {
  const f = await start(t)
  await f.send('ab')
  const ann = await f.drain()
  await f.call(adminCodes.deleteGroup, { groupName: group, cleanOffset: true })
  await f.send('c')
  assert.equal((await ann.pull(0, 2, { commit: 2 })).ids, 'c')
  assert.deepEqual([await ann.commit(0, 3), f.group().lag], [0, 0])
})

it('the last failure makes a dead letter at once, also in order (2724, 6163)', async (t) => {
  const f = await start(t)
  await f.send('ab')
  const ann = await f.join('ann')
  await ann.sendBack((await ann.take(0)).messages[0]!, 18, 0)
  await ann.lock(0)
  await ann.client.send('b', { RETRY_TOPIC: topic, DELAY: 4 }, { b: ann.retryTopic, j: 1, l: 1 })
  const { dead, open } = f.group().leases
  assert.deepEqual([dead.size, open.size], [2, 0])
})

it('a half message with a delay level is refused (1540)', async (t) => {
  const f = await start(t)
  assert.equal((await f.client.send('a', { ...half, DELAY: 2 })).code, 13)
})

it('messages with one id are all delivered and found (6919, 2735)', async (t) => {
  const f = await start(t)
  for (const body of 'xy') await (await f.connect()).send('a', {}, {}, Buffer.from(body))
  assert.equal((await (await f.join('ann')).take(0)).ids, 'aa')
  assert.deepEqual(await f.find({ key: 'a', _UNIQUE_KEY_QUERY: true }), ['x', 'y'])
})

it('a query tells keys with one Java hash apart, and needs no index type (3613, 10291)', async (t) => {
  const f = await start(t)
  await f.client.send('a', { KEYS: 'Aa' }, { b: 'AaTopic' })
  await f.client.send('b', { KEYS: 'BB' }, { b: 'BBTopic' })
  assert.deepEqual(await f.find({ topic: 'AaTopic', key: 'BB' }), [])
  assert.deepEqual(await f.find({ topic: 'AaTopic', key: 'Aa' }), ['a'])
})
