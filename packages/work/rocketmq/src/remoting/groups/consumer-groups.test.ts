import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defaultQueueCount, maxReasonLength } from '@settee/mq/internal/protocol'
import { backlogBytesOf, full, messageWith, startBroker } from '@settee/test-support/queue'
import type { BrokerFixture } from '@settee/test-support/queue'
import { placeMessage, retryTopicOf } from '../queues.ts'
import { ConsumerGroups } from './consumer-groups.ts'
import { Member, PullFilter } from './member.ts'
import { settleTask } from './tasks.ts'

const filter = new PullFilter({ tags: [] })
const access = { requireGroup() {}, requireSubscription() {} }

/** A push consumer of the group `billing`. Make a new one after a restart. */
function join({ broker }: BrokerFixture) {
  const groups = new ConsumerGroups(broker, () => {})
  const member = new Member({ id: 'ann', address: '', access }, 'billing')
  const filters = new Map([['orders', filter]])
  groups.announce(member, { isBroadcast: false, isPush: true, startsAtTime: false, filters })
  const terms = { topic: 'orders', maxBytes: Infinity, waitMs: 0, followsSeek: false, filter }
  return {
    groups,
    member,
    readOffset: (queue: number) => groups.readOffset(member, 'orders', queue),
    commit: (queue: number, offset: number) => groups.commit(member, 'orders', queue, offset),
    async pull(queue: number, offset: number, maxCount = 32): Promise<number[]> {
      const request = { ...terms, queue, offset, maxCount, commitOffset: undefined }
      return (await groups.pull(member, request)).messages.map((one) => one.offset)
    },
    /** Pulls, and returns the status and the next offset. */
    async locate(queue: number, offset: number): Promise<[string, number]> {
      const request = { ...terms, queue, offset, maxCount: 1, commitOffset: undefined }
      const { status, next } = await groups.pull(member, request)
      return [status, next]
    },
  }
}

async function sendAll({ broker }: BrokerFixture, queues: readonly number[], bodyBytes = 1) {
  const sends = queues.map((queueId, i) => {
    const message = messageWith(`m${i}`, { body: Buffer.alloc(bodyBytes) })
    const placement = { queueId, queueCount: 8, flag: 0, shardingKey: '', isOrderedTopic: false }
    return broker.send(placeMessage(message, placement))
  })
  await Promise.all(sends)
}

/** Makes the first message a retry that is due. */
async function startWithRetry() {
  const f = await startBroker()
  await f.subscribe()
  await sendAll(f, [0])
  const ann = join(f)
  await ann.groups.sendBack(ann.member, 'orders', { offset: 0, delayLevel: 1, maxRetries: 16 })
  await f.pass(1000)
  return { f, ann, task: f.group.taskAt(0)! }
}

/** Fills the disk, and then the reserve of the last segment up to `position`. */
async function fillReserve(f: BrokerFixture, position: number): Promise<void> {
  f.fail('create')
  await assert.rejects(f.fill(Infinity), full)
  const { store } = f.broker
  while (store.journal.last.position < position) store.append('tick', {})
}

it('a stuck queue keeps only its own messages, and holds back no commit of another', async () => {
  const f = await startBroker({ maxTasks: 2, maxCachedPages: 2 })
  await f.subscribe()
  await sendAll(
    f,
    Array.from({ length: 60 }, (_, i) => Number(i % 30 !== 1)),
    2000,
  )
  await join(f).commit(1, 60)
  assert.deepEqual([f.group.lag, f.group.cursor], [2, 1])
  f.limits.retentionMs = 1
  await f.fill(f.broker.store.journal.last.segment + 1)
  await f.pass(3000)
  await f.restart()
  const stored = await f.broker.store.entriesAt(f.group.topic, [0, 1, 2, 30, 31, 32])
  assert.deepEqual(stored.map(Boolean), [false, true, false, false, true, false])
  const ann = join(f)
  assert.deepEqual([f.group.lag, await ann.readOffset(1), await ann.pull(0, 0)], [2, 60, [1, 31]])
  await ann.commit(0, 2)
  assert.deepEqual([f.group.lag, f.group.cursor], [1, 31])
})

it('the backlog does not count what a queue has committed ahead of the cursor', async () => {
  const f = await startBroker()
  await f.subscribe()
  await sendAll(f, [0, ...Array.from({ length: 11 }, () => 1)], 1000)
  await join(f).commit(1, 11)
  assert.equal(Math.floor(backlogBytesOf(f.group.topic, 1) / 1000), 2)
})

it('a new group of a topic that has lost its first message starts where its client pulls', async () => {
  const f = await startBroker({ retentionMs: 1 })
  await f.fill(4, 'orders')
  await f.pass(3000)
  const ann = join(f)
  const { end } = f.broker.topicOf('orders')
  assert.equal(await ann.readOffset(0), undefined)
  await f.send('a')
  assert.deepEqual([await ann.pull(end % defaultQueueCount, end), f.group.lag], [[end], 1])
})

it('with evenly used queues a client can hold 250 messages within its span of 2000 offsets', async () => {
  const f = await startBroker({ pageLength: 256, segmentBytes: 2 ** 20 })
  await sendAll(
    f,
    Array.from({ length: 2000 }, (_, i) => i),
  )
  const offsets = await join(f).pull(3, 0, 1000)
  assert.equal(offsets.length, 250)
  assert.ok(offsets.at(-1)! - offsets[0]! <= 2000)
})

it('small pulls of a backlog share one read, and a waiting pull needs none', async () => {
  const f = await startBroker({ pageLength: 64 })
  await sendAll(
    f,
    Array.from({ length: 20 }, () => 0),
  )
  const ann = join(f)
  await ann.pull(0, 0, 1)
  await f.idle()
  f.fail('read')
  for (let offset = 1; offset < 20; offset++)
    assert.deepEqual(await ann.pull(0, offset, 1), [offset])
  const terms = { topic: 'orders', maxCount: 1, maxBytes: 1, followsSeek: false, filter }
  const request = { ...terms, queue: 4, offset: 20, waitMs: 15_000, commitOffset: undefined }
  const held = ann.groups.pull(ann.member, request)
  await f.idle()
  await f.send('a')
  assert.equal((await held).messages[0]!.message.id, 'a')
})

it('a damaged message becomes a dead letter, and a disk error passes no message', async () => {
  const f = await startBroker()
  await f.subscribe()
  await sendAll(f, [0, 0, 0])
  await f.damage(1)
  const ann = join(f)
  f.fail('read')
  await assert.rejects(ann.pull(0, 0), { code: 'EIO' })
  f.clearFaults()
  assert.deepEqual([await ann.pull(0, 0), [...f.group.leases.dead.keys()]], [[0, 2], [1]])
})

it('a commit that cannot be stored fails, also if another request has tried to store it', async () => {
  const f = await startBroker({ maxCachedPages: 1 })
  await f.subscribe()
  await sendAll(f, [0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1])
  await f.idle()
  const ann = join(f)
  f.fail('read')
  const results = await Promise.allSettled([ann.commit(0, 12), ann.commit(1, 12)])
  assert.deepEqual(
    results.map(({ status }) => status),
    ['rejected', 'rejected'],
  )
  f.clearFaults()
  assert.deepEqual([await ann.readOffset(1), f.group.lag], [12, 0])
})

it('at the limit of tasks a send-back is refused, so that the client keeps the message', async () => {
  const f = await startBroker({ maxTasks: 1, maxTotalTasks: 1 })
  await f.subscribe()
  await sendAll(f, [0, 0])
  const { groups, member } = join(f)
  const sendBack = (offset: number) =>
    groups.sendBack(member, 'orders', { offset, delayLevel: 0, maxRetries: 16 })
  await sendBack(0)
  await assert.rejects(sendBack(1), { code: 'SETTEE_MQ_FULL' })
})

it('a retry returns if a full disk takes its lease, but not its outcome', async () => {
  const probe = await startBroker()
  await assert.rejects(fillReserve(probe, Infinity), full)
  const { f, ann, task } = await startWithRetry()
  await fillReserve(f, probe.broker.store.journal.last.position - maxReasonLength / 2)
  const outcome = { kind: 'retry', afterMs: 0, reason: 'x'.repeat(maxReasonLength) } as const
  assert.throws(() => settleTask(f.broker.store, f.group, task, ann.member, outcome), full)
  assert.equal(task.phase, 'leased')
  f.clearFaults()
  await f.pass(20_000)
  assert.equal(task.phase, 'ready')
})

it('a retry returns if its consumer leaves while the disk is full', async () => {
  const { f, ann, task } = await startWithRetry()
  const terms = { queue: 0, offset: 0, maxCount: 1, maxBytes: 1, waitMs: 0, followsSeek: false }
  const topic = retryTopicOf('billing')
  await ann.groups.pull(ann.member, { ...terms, topic, filter, commitOffset: undefined })
  await assert.rejects(fillReserve(f, Infinity), full)
  ann.groups.leave(ann.member)
  assert.equal(task.phase, 'leased')
  f.clearFaults()
  await f.pass(20_000)
  assert.equal(task.phase, 'ready')
})

it('a position from before a replay skips nothing, also after another member has followed', async () => {
  const f = await startBroker()
  await f.subscribe()
  await sendAll(f, [0, 0, 0])
  await join(f).commit(0, 3)
  await f.broker.admin.seek('orders', 'billing', 'replayed', 0)
  assert.deepEqual(await join(f).pull(0, 0, 1), [0])
  await f.send('a')
  await f.broker.store.saveSnapshot()
  await f.restart()
  const former = join(f)
  await former.commit(0, 3)
  assert.deepEqual([f.group.lag, await former.locate(0, 3)], [4, ['moved', 0]])
  const owner = join(f)
  await owner.pull(0, 0)
  await owner.commit(0, 3)
  // The queue has caught up, so a client that reconnects goes on where it was.
  assert.deepEqual([f.group.lag, await join(f).locate(0, 4)], [1, ['nothing', 4]])
})

it('during a replay a new owner starts where it was told, although the cursor has moved on', async () => {
  const f = await startBroker()
  await f.subscribe()
  await sendAll(f, [0, 1])
  const [ann, bob] = [join(f), join(f)]
  await f.broker.admin.seek('orders', 'billing', 'replayed', 0)
  assert.equal(await bob.readOffset(1), 0)
  await ann.pull(0, 0)
  await ann.commit(0, 1)
  assert.deepEqual([f.group.cursor, await bob.pull(1, 0)], [1, [1]])
})
