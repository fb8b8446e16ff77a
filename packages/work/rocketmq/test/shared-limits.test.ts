/** Whoever fills a shared limit is refused, others are not, and what ends is free again. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { processLogger, Secret, systemClock, systemRandom } from '@settee/kit'
import { FrameEngine, full, importMessages, messageWith } from '@settee/test-support/queue'
import { noPosition, startBroker } from '@settee/test-support/queue'
import { until } from '@settee/test-support/until'
import { HeldPulls } from '../src/remoting/groups/held-pulls.ts'
import { QueueLocks } from '../src/remoting/groups/queue-locks.ts'
import { visit } from './support/pulling-consumer.ts'
import { inMemory, startRemotingFixture } from './support/remoting-fixture.ts'

const busy = { code: 'SETTEE_MQ_BUSY' }

test('groups share the limit on locks, and a group without locks uses none', async () => {
  const f = await startBroker({ maxSubscriptions: 2 })
  await visit(f)
  const locks = new QueueLocks(f.broker)
  for (const topic of 'abcda') assert.ok(locks.lock('cache', topic, 0, 'ann'))
  assert.throws(() => locks.lock('cache', 'e', 0, 'ann'), full)
  assert.ok(locks.lock('mail', 'e', 0, 'bob'))
  await f.pass(60_000)
  locks.review()
  assert.ok(locks.lock('cache', 'e', 0, 'ann'))
})

test('families of topics share the limit on transfers', async () => {
  const { broker } = await startBroker({ maxSubscriptions: 1 })
  const copy = (topic: string, expected = noPosition) => {
    const items = [{ next: expected.next + 1, mark: topic, message: undefined }]
    return importMessages(broker, { topic, source: `east/${topic}`, expected, items, marks: [] })
  }
  const position = await copy('day-1')
  await copy('day-2')
  await assert.rejects(copy('day-3'), full)
  assert.deepEqual([(await copy('orders')).next, (await copy('day-1', position)).next], [1, 2])
})

test('groups share the limit on waiting pulls', async () => {
  const { broker } = await startBroker({ maxReceives: 2 })
  const pulls = new HeldPulls(broker)
  const hold = (group: string) =>
    pulls.hold(broker.openTopic('orders'), { group, queue: 0, isDue: () => true })
  for (let round = 0; round < 2; round++) {
    const held = ['cache', 'cache', 'billing'].map(hold)
    assert.throws(() => hold('cache'), busy)
    pulls.review()
    await Promise.all(held)
  }
})

test('groups share the limit on waiting broadcast consumers', async () => {
  const f = await startBroker({ maxReceives: 2 })
  const terms = { topic: 'orders', tags: [], filter: '', from: 'position', waitMs: 1000 } as const
  const position = { offset: 0, previousAt: 0 }
  const read = (group: string) =>
    f.broker.broadcasts.read({ ...terms, group, position }, new AbortController().signal)
  for (let round = 0; round < 2; round++) {
    const held = ['cache', 'cache', 'billing'].map(read)
    await assert.rejects(read('cache'), busy)
    await f.pass(1000)
    await Promise.all(held)
  }
})

test('addresses share the limit on Bolt clients', async (t) => {
  const fixture = await startRemotingFixture(t, inMemory, '--mq.max-clients=2')
  const clients = fixture.broker().store.liveCounts.get('mq clients')!
  const connect = async (client: string, timeoutMs = 30_000): Promise<FrameEngine> => {
    const address = async () => fixture.addressOf('mq')
    const tools = { clock: systemClock, random: systemRandom, log: processLogger }
    const engine = new FrameEngine({ address, client, token: new Secret(''), timeoutMs, ...tools })
    t.after(() => engine.close())
    try {
      await engine.send(messageWith(client))
    } catch (error) {
      // A refused client keeps reconnecting, and would take the next free place.
      await engine.close()
      throw error
    }
    return engine
  }
  for (let i = 0; i < 2; i++) clients.add('another address')
  const first = await connect('ann')
  assert.match(clients.findRefusal('127.0.0.1')!, /--mq.max-clients/)
  await assert.rejects(connect('bob', 300))
  await first.close()
  await until(() => clients.tally.total === 2)
  await connect('eve')
})
