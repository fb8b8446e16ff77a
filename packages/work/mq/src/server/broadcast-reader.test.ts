import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startBroker, type BrokerFixture } from '../../test/support/broker-fixture.ts'
import type { BroadcastBatch, BroadcastRequest } from '../protocol/broadcast.ts'

const origin = { offset: 0, previousAt: 0 }

function read(fixture: BrokerFixture, change: Partial<BroadcastRequest>): Promise<BroadcastBatch> {
  const names = { topic: 'orders', group: 'cache', tags: [], filter: '' }
  return fixture.broker.broadcasts.read(
    { ...names, from: 'position', position: origin, waitMs: 60_000, ...change },
    new AbortController().signal,
  )
}

function idsOf({ items }: BroadcastBatch): string {
  return items.map(({ message }) => message.id).join('')
}

it('a position stays valid over a power loss, and no message is read before it is on disk', async () => {
  const fixture = await startBroker({ maxCachedPages: 1 })
  await fixture.send('old')
  const { position } = await read(fixture, { from: 'now' })
  const batch = read(fixture, { position })
  const flush = await fixture.hold('sync', () => fixture.send('a'))
  assert.equal(await fixture.peek(batch), 'waits')
  await flush()
  assert.equal(idsOf(await batch), 'a')
  await fixture.send('123456789')
  await fixture.restart()
  assert.equal(idsOf(await read(fixture, { position: (await batch).position })), '123456789')
})

it('more instances than concurrent reads all get the message', async () => {
  const fixture = await startBroker({ maxReadingBytes: 1 })
  const batches = Promise.all([1, 2, 3].map(() => read(fixture, {})))
  await fixture.send('a')
  assert.deepEqual((await batches).map(idsOf), ['a', 'a', 'a'])
})

it('an absent instance keeps no message on disk, and later learns how many it has missed', async () => {
  const fixture = await startBroker({ retentionMs: 1000 })
  const { position } = await read(fixture, { from: 'now' })
  await fixture.send('12345')
  await fixture.fill(3)
  await fixture.pass(5000)
  await fixture.send('a')
  const batch = await read(fixture, { position })
  assert.deepEqual([idsOf(batch), batch.missedCount], ['a', 5])
  const fromOldest = await read(fixture, await read(fixture, { from: 'oldest' }))
  assert.deepEqual([idsOf(fromOldest), fromOldest.missedCount], ['a', 0])
})

it('a damaged message is counted as missed, and a failed read skips nothing', async () => {
  const fixture = await startBroker()
  await fixture.subscribe()
  await fixture.send('ab')
  fixture.fail('read')
  await assert.rejects(read(fixture, {}), /EIO/)
  fixture.clearFaults()
  await fixture.damage(0)
  const batch = await read(fixture, {})
  assert.deepEqual([idsOf(batch), batch.missedCount], ['b', 1])
})

it('after a restore, the position is found by time, whether the topic is shorter or longer', async () => {
  const lost = await startBroker()
  await lost.send('o')
  await lost.pass(1000)
  await lost.send('12')
  const { position } = await read(lost, { from: 'now' })
  for (const ids of ['a', 'abcdef']) {
    const restored = await startBroker()
    await restored.send('o')
    await restored.pass(2000)
    await restored.send(ids)
    const reset = await read(restored, { position })
    assert.deepEqual([reset.isReset, idsOf(await read(restored, reset))], [true, ids])
  }
})
