import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'
import { ack, release } from '@settee/mq/internal/protocol'
import { createHandlers, detailOf, messageWith, QueueMonitor } from '@settee/test-support/queue'
import { readAt } from '@settee/test-support/queue'
import { until } from '@settee/test-support/until'
import { RemotingConsumer, startConsumer } from '../../../test/support/remoting-consumer.ts'
import type { ConsumerOptions } from '../../../test/support/remoting-consumer.ts'
import { inMemory, startRemotingFixture } from '../../../test/support/remoting-fixture.ts'
import { requestCodes } from '../protocol/codes.ts'

async function start(t: TestContext, { onDisk = false } = {}) {
  const fixture = await (onDisk ? startRemotingFixture(t) : startRemotingFixture(t, inMemory))
  let producer = await fixture.connect()
  const { broker, clock } = fixture
  const group = () => broker().subscriptionOf('orders', 'billing')
  return {
    ...fixture,
    group,
    view: () => new QueueMonitor(broker()).groupOf(group()),
    join: async (id: string, options?: ConsumerOptions) =>
      startConsumer(await fixture.connect(), id, options),
    /** Sends one message for each letter. */
    async send(ids: string, queue: number, properties: Record<string, string | number> = {}) {
      for (const id of ids)
        assert.equal((await producer.send(id, properties, { e: queue })).code, 0)
    },
    async restart() {
      await fixture.restart()
      producer = await fixture.connect()
    },
    async statusOf(offset: number) {
      const [message] = await readAt(broker().store, group().topic, [offset], 0)
      return (await detailOf(broker(), message!)).groups[0]!.status
    },
    receive(topic = 'orders', name = 'billing') {
      const request = { topic, group: name, tags: [], maxAttempts: 0, startsAtEnd: false }
      const limits = { maxCount: 100, leaseMs: 600_000, waitMs: 60_000 }
      const receiver = { consumer: 'ts', graceMs: 0 }
      return broker().receive({ ...request, ...limits }, receiver, new AbortController().signal)
    },
    /** Advances the clock in steps, so that every periodic task runs. */
    pass(seconds: number) {
      for (let i = 0; i < seconds; i++) clock.advance(1000)
    },
  }
}

it('a commit acknowledges exactly the messages of its queue below it, also after a restart', async (t) => {
  const f = await start(t, { onDisk: true })
  for (const [i, id] of ['a', 'b', 'c', 'd', 'e', 'f'].entries()) await f.send(id, i % 2)
  const ann = await f.join('ann')
  const pulled = await ann.take(1)
  assert.deepEqual([pulled.ids, pulled.next, pulled.fields.maxOffset], ['bdf', 6, '6'])
  assert.deepEqual(
    pulled.messages.map(({ queueOffset }) => queueOffset),
    [1, 3, 5],
  )
  await ann.commit(1, 4)
  const { lag, readyCount, acknowledgedTotal, consumers } = f.view()
  assert.deepEqual([lag, readyCount, acknowledgedTotal, consumers], [4, 4, 2, ['ann (remoting)']])
  assert.deepEqual([await f.statusOf(2), await f.statusOf(3)], ['ready', 'acknowledged'])
  await f.broker().store.saveSnapshot()
  await f.restart()
  const bob = await f.join('bob')
  assert.deepEqual(
    [f.group().lag, (await bob.take(0)).ids, (await bob.take(1)).ids],
    [4, 'ace', 'f'],
  )
  await bob.commit(0, 6)
  assert.deepEqual([f.group().lag, f.group().cursor], [1, 5])
  await bob.pull(1, 6, { commit: 6 })
  f.pass(1)
  await until(() => f.group().lag === 0)
})

it('a held pull ends with a message of its own queue, or after its time', async (t) => {
  const f = await start(t)
  const ann = await f.join('ann')
  const [first, second] = [0, 1].map((queue) => ann.pull(queue, 0, { waitMs: 15_000 }))
  await ann.members()
  await f.send('a', 1)
  assert.equal((await second!).ids, 'a')
  f.pass(15)
  const { code, next } = await first!
  assert.deepEqual([code, next], [19, 1])
})

it('delayed and half messages appear after the offset that a puller has reached', async (t) => {
  const f = await start(t)
  const ann = await f.join('ann')
  await f.send('d', 2, { DELAY: 2 })
  const half = await ann.client.send('h', { TRAN_MSG: true, PGROUP: 'shop' }, { e: 2, f: 4 })
  await f.send('a', 2)
  const first = await ann.take(2)
  assert.deepEqual([half.code, first.ids], [0, 'a'])
  const held = ann.pull(2, first.next, { waitMs: 15_000 })
  await ann.members()
  f.pass(5)
  assert.equal((await held).ids, 'd')
  const next = ann.pull(2, (await held).next, { waitMs: 15_000 })
  await ann.members()
  await f.broker().endHalf('orders', 'h', true)
  assert.deepEqual([(await next).ids, (await next).next], ['h', 3])
})

it('messages of other protocols keep one queue for each order key, and arrive uncompressed', async (t) => {
  const f = await start(t)
  const body = gzipSync('plain')
  for (const id of 'abc')
    await f.broker().send(messageWith(id, { orderKey: 'k', isGzip: true, body }))
  const ann = await f.join('ann')
  const pulls = await Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map((queue) => ann.take(queue)))
  const found = pulls.filter(({ code }) => code === 0)
  assert.deepEqual(
    found.map(({ ids, messages }) => [ids, messages[0]!.body]),
    [['abc', 'plain']],
  )
})

it('a late commit undoes nothing, but the commit after a seek does', async (t) => {
  const f = await start(t)
  await f.send('abcd', 0)
  const [old, ann] = [await f.join('old'), await f.join('ann')]
  await Promise.all([old.take(0), ann.take(0)])
  await ann.commit(0, 4)
  await old.commit(0, 1)
  await ann.commit(0, 3)
  await ann.commit(0, 5)
  assert.deepEqual([f.group().lag, await ann.readOffset(0)], [0, 4])
  const lite = await f.join('lite', { kind: 'lite' })
  await lite.client.call(requestCodes.firstOffset, { topic: 'orders', queueId: 0 })
  assert.equal((await lite.pull(0, 1)).ids, 'bcd')
  assert.equal(f.group().lag, 0)
  await lite.commit(0, 2)
  assert.deepEqual([f.group().lag, (await ann.take(0)).ids], [2, 'cd'])
})

it('a new group starts with the first message, unless it asks for a time', async (t) => {
  const f = await start(t)
  await f.send('ab', 0)
  f.pass(10)
  const timestamp = f.clock.now()
  await f.send('c', 0)
  await f.send('d', 1)
  assert.equal((await (await f.join('bob', { group: 'audit' })).take(0)).ids, 'abc')
  const ann = await f.join('ann', { from: 'CONSUME_FROM_TIMESTAMP' })
  assert.equal(await ann.readOffset(0), 'code 22')
  const request = { topic: 'orders', queueId: 0, timestamp }
  const { fields } = await ann.client.call(requestCodes.offsetByTime, request)
  assert.equal((await ann.pull(0, Number(fields.offset))).ids, 'c')
  assert.deepEqual([f.group().lag, (await ann.take(1)).ids], [2, 'd'])
  const beyond = await ann.pull(0, 99)
  assert.deepEqual([beyond.code, beyond.next], [21, 2])
})

it('a broadcast consumer reads everything, and leaves no group', async (t) => {
  const f = await start(t)
  await f.send('ab', 0, { TAGS: 'paid' })
  await f.send('c', 0)
  for (const id of ['ann', 'bob']) {
    const consumer = await f.join(id, { kind: 'broadcast', tags: 'paid' })
    assert.equal((await consumer.pull(0, 0)).ids, 'ab')
  }
  f.clock.advance(400_000)
  await (await f.join('eve', { kind: 'broadcast' })).pull(0, 3)
  assert.equal(f.broker().state.subscriptions.size, 0)
  assert.deepEqual(new QueueMonitor(f.broker()).incidents(), [])
})

it('members learn of each other, and a pull without a heartbeat is not served', async (t) => {
  const f = await start(t)
  const bob = await f.join('bob')
  const ann = await f.join('ann')
  // It would take a share of the queues, and not read it.
  await f.join('tom', { topic: 'mails' })
  assert.deepEqual(await bob.members(), ['ann', 'bob'])
  await ann.client.close()
  await until(() => bob.client.requests.length === 4)
  assert.deepEqual([bob.client.requests[3]!.code, await bob.members()], [40, ['bob']])
  const unknown = new RemotingConsumer(await f.connect(), 'eve')
  assert.deepEqual([await unknown.members(), (await unknown.pull(0, 0)).code], [undefined, 24])
})

it('a lock has one holder, survives a restart, and ends with an unlock or after a minute', async (t) => {
  const f = await start(t, { onDisk: true })
  const [ann, bob] = [await f.join('ann'), await f.join('bob')]
  assert.deepEqual([await ann.lock(0, 1, 2, 8), await bob.lock(2, 3)], [[0, 1, 2], [3]])
  await ann.take(0)
  await bob.unlock(0)
  await ann.unlock(2)
  await f.restart()
  const [newBob, newAnn] = [await f.join('bob'), await f.join('ann')]
  assert.deepEqual(await newBob.lock(0, 1, 2, 3), [2, 3])
  f.pass(40)
  assert.deepEqual(await newAnn.lock(0), [0])
  f.pass(21)
  assert.deepEqual(await newBob.lock(0, 1), [1])
})

it('a failed message returns through the retry queue, and ends as an ordinary dead letter', async (t) => {
  const f = await start(t, { onDisk: true })
  await f.send('x', 0, { TAGS: 'paid' })
  await f.broker().admin.subscribe('other', 'billing', {})
  const first = await f.join('ann')
  const [failed] = (await first.take(0)).messages
  // Its physical offset finds the message after a restart too.
  await f.restart()
  const ann = await f.join('ann')
  const topic = ann.retryTopic
  assert.deepEqual([await ann.sendBack(failed!, 0, 2), await ann.sendBack(failed!, 0, 2)], [0, 0])
  assert.equal(f.view().lag, 1)
  await ann.commit(0, 1)
  assert.deepEqual([f.view().lag, f.view().retryingCount, await f.statusOf(0)], [1, 1, 'retrying'])
  let { next } = await ann.take(0, topic)
  for (const [i, delaySeconds] of [10, 30].entries()) {
    f.pass(delaySeconds - 1)
    assert.equal((await ann.pull(0, next, { topic, commit: next })).code, 19)
    f.pass(1)
    const retry = await ann.pull(0, next, { topic })
    const { reconsumeTimes, properties, queueOffset } = retry.messages[0]!
    assert.deepEqual(
      [retry.ids, reconsumeTimes, properties.RETRY_TOPIC, properties.TAGS, queueOffset],
      ['x', i + 1, 'orders', 'paid', next],
    )
    await ann.sendBack(retry.messages[0]!, 0, 2)
    next = retry.next
  }
  await ann.commit(0, next, topic)
  assert.deepEqual([f.view().lag, f.view().deadCount, await f.statusOf(0)], [0, 1, 'dead'])
  await f.broker().admin.endDead('orders', 'billing', 'revived')
  await ann.commit(0, 1)
  const redriven = await ann.pull(0, next, { topic })
  assert.deepEqual([redriven.ids, redriven.messages[0]!.reconsumeTimes], ['x', 0])
  await ann.commit(0, redriven.next, topic)
  assert.deepEqual([f.view().lag, await f.statusOf(0)], [0, 'acknowledged'])
  assert.deepEqual([...f.broker().state.topics.keys()], ['orders', 'other'])
})

it('a commit does not acknowledge a redriven dead letter that it has received before', async (t) => {
  const f = await start(t)
  await f.send('x', 0)
  const [leased] = await f.receive()
  await f.broker().settle('orders', 'billing', leased!.receipt, release)
  f.broker().leave('ts')
  const ann = await f.join('ann')
  await ann.sendBack((await ann.take(0)).messages[0]!, -1)
  await f.broker().admin.endDead('orders', 'billing', 'revived')
  await ann.commit(0, 1)
  assert.deepEqual([f.group().lag, (await ann.take(0, ann.retryTopic)).ids], [1, 'x'])
})

it('names with a namespace work for pulls, retries and the copy that lacks the namespace', async (t) => {
  const f = await start(t)
  const ann = await f.join('ann', { topic: 'eu%orders|v2', group: 'eu%billing' })
  await ann.client.send('x', {}, { b: ann.topic })
  await ann.take(0)
  const copy = { b: '%RETRY%eu%billing', j: 1, l: 16 }
  assert.equal((await ann.client.send('x', { RETRY_TOPIC: 'orders|v2' }, copy)).code, 0)
  f.pass(10)
  const [retry] = (await ann.take(0, ann.retryTopic)).messages
  assert.deepEqual([retry!.topic, retry!.properties.RETRY_TOPIC], [copy.b, ann.topic])
})

it('a retry that its consumer has not committed goes to the next owner of the retry queue', async (t) => {
  const f = await start(t)
  await f.send('x', 0)
  const [ann, bob, eve] = [await f.join('ann'), await f.join('bob'), await f.join('eve')]
  const topic = ann.retryTopic
  await ann.sendBack((await ann.take(0)).messages[0]!, 1)
  await ann.commit(0, 1)
  f.pass(1)
  const lost = await ann.take(0, topic)
  assert.equal((await ann.pull(0, lost.next - 1, { topic })).ids, 'x')
  assert.equal((await bob.take(0, topic)).ids, '')
  // Ann has dropped the queue, and says nothing.
  f.pass(16)
  assert.equal((await bob.take(0, topic)).ids, 'x')
  await bob.leave()
  const last = await eve.take(0, topic)
  assert.deepEqual([last.ids, last.messages[0]!.reconsumeTimes], ['x', 1])
  await ann.commit(0, lost.next, topic)
  assert.equal(f.group().lag, 0)
})

it("an orderly consumer's copy makes the original a dead letter, which %DLQ% consumers get", async (t) => {
  const f = await start(t)
  const ann = await f.join('ann')
  for (const body of ['one', 'two']) await ann.client.send('x', {}, {}, Buffer.from(body))
  await ann.take(0)
  const properties = { RETRY_TOPIC: 'orders', ORIGIN_MESSAGE_ID: 'x' }
  const fields = { b: ann.retryTopic, j: 3, l: 2 }
  assert.equal((await ann.client.send('x', properties, fields, Buffer.from('two'))).code, 0)
  assert.deepEqual([...f.group().leases.dead.keys()], [1])
  const unknown = await ann.client.send('y', { ...properties, ORIGIN_MESSAGE_ID: 'y' }, fields)
  assert.match(unknown.remark, /has not received the message y/)
  const bob = await f.join('bob', { topic: '%DLQ%billing', group: 'repair' })
  await bob.take(0)
  const held = bob.pull(0, 0, { waitMs: 15_000 })
  await bob.members()
  f.pass(1)
  const [{ body, properties: received }] = (await held).messages as [
    { body: string; properties: Record<string, string> },
  ]
  assert.deepEqual([body, received.RETRY_TOPIC], ['two', 'orders'])
})

it('after a replay or a skip the clients must follow, and their old commits undo nothing', async (t) => {
  const f = await start(t, { onDisk: true })
  await f.send('abc', 0)
  await f.send('de', 1)
  const ann = await f.join('ann')
  await ann.take(1)
  await ann.commit(1, 5)
  const { replay, skip } = createHandlers(f.broker(), new QueueMonitor(f.broker()))
  const names = { topic: 'orders', group: 'billing', dryRun: false }
  const context = { describe() {} } as never
  assert.deepEqual(await skip({ ...names, to: '@4', dryRun: true }, context), {
    offset: 4,
    count: 3,
  })
  assert.deepEqual(await replay({ ...names, from: '@4' }, context), { offset: 4, count: 1 })
  await ann.commit(1, 5)
  assert.equal(f.group().lag, 4)
  await f.restart()
  const again = await f.join('ann')
  const moved = await again.pull(1, 5, { commit: 5 })
  assert.deepEqual([moved.code, moved.next, await again.readOffset(1)], [21, 4, 4])
  assert.equal((await again.pull(1, 4)).ids, 'e')
  await again.commit(1, 5)
  assert.equal(f.group().lag, 3)
  await again.take(0)
  const held = again.pull(0, 5, { waitMs: 15_000 })
  await again.members()
  await f.broker().admin.seek('orders', 'billing', 'skipped', 2)
  f.pass(1)
  assert.deepEqual([(await held).code, (await again.pull(0, 5)).next, f.group().lag], [19, 2, 1])
})

it('one protocol at a time has a group, and the next gets exactly the unfinished messages', async (t) => {
  const f = await start(t)
  await f.send('abcd', 0)
  const leased = await f.receive()
  await f.send('e', 0)
  await f.send('fg', 1)
  const ann = await f.join('ann')
  assert.match((await ann.take(0)).remark, /through ts\. .* cannot share a group/)
  for (const [i, { receipt }] of leased.entries())
    await f.broker().settle('orders', 'billing', receipt, i % 2 === 0 ? ack : release)
  f.broker().leave('ts')
  assert.equal((await ann.take(0)).ids, 'bde')
  await ann.commit(0, 2)
  await ann.take(1)
  await ann.commit(1, 6)
  assert.equal(f.group().lag, 3)
  await assert.rejects(f.receive(), { code: 'SETTEE_MQ_REFUSED' })
  await ann.leave()
  const rest = await f.receive()
  assert.deepEqual([rest.map(({ message }) => message.id), f.group().lag], [['d', 'e', 'g'], 3])
})

for (const [name, narrow, wide] of [
  ['tags', { tags: 'paid' }, { tags: 'paid || refunded' }],
  ['an SQL filter', { sql: "kind = 'paid'" }, { sql: "kind IN ('paid', 'refunded')" }],
] as const) {
  const kind = (TAGS: string) => ({ TAGS, kind: TAGS })

  it(`a rollout that widens ${name} loses no message in the queue of an old consumer`, async (t) => {
    const f = await start(t)
    const old = await f.join('old', narrow)
    await old.take(0)
    await old.lock(1)
    const fresh = await f.join('new', wide)
    for (const [queue, ids] of ['abcd', 'wxyz'].entries()) {
      for (const [i, tag] of ['paid', 'refunded', 'other', 'paid'].entries())
        await f.send(ids[i]!, queue, kind(tag))
    }
    const pulled = await old.pull(0, 0)
    await old.commit(0, pulled.next)
    assert.deepEqual([pulled.ids, (await old.take(0, old.retryTopic)).ids], ['ad', ''])
    assert.equal((await fresh.take(0, fresh.retryTopic)).ids, 'b')
    // An orderly consumer must not pass the message.
    const ordered = await old.take(1)
    assert.deepEqual([ordered.ids, ordered.next, (await old.pull(1, 5)).next], ['w', 5, 5])
    await old.commit(1, 5)
    assert.equal((await fresh.take(1)).ids, 'xz')
  })

  it(`after a rollout that narrows ${name}, earlier messages become dead letters`, async (t) => {
    const f = await start(t)
    const old = await f.join('old', wide)
    await old.take(0)
    const fresh = await f.join('new', { ...narrow, kind: 'lite' })
    await f.send('a', 0, kind('refunded'))
    await old.leave()
    await f.send('b', 0, kind('paid'))
    await f.send('c', 0, kind('refunded'))
    assert.equal((await fresh.take(0)).ids, 'b')
    // A pull consumer commits only what it has received.
    await fresh.commit(0, 2)
    assert.deepEqual([[...f.group().leases.dead.keys()], f.group().lag], [[0], 0])
  })
}

it('a bad filter and a bad queue are refused with the reason', async (t) => {
  const f = await start(t)
  const ann = await f.join('ann', { sql: 'a = ' })
  assert.match((await ann.pull(0, 0)).remark, /position 5|character 5/)
  assert.match((await ann.pull(8, 0)).remark, /queueId must be a whole number from 0 to 7/)
  const bob = await f.join('bob', { kind: 'lite' })
  assert.match((await bob.pull(0, 0, { topic: '%RETRY%other' })).remark, /only the group "other"/)
})
