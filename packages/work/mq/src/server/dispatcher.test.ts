import assert from 'node:assert/strict'
import { it } from 'node:test'
import { getEventListeners } from 'node:events'
import { idsOf, startBroker } from '../../test/support/broker-fixture.ts'

it('a receive ends by its time, its signal or a message, and leaves nothing behind', async () => {
  const fixture = await startBroker({ maxReceives: 2 })
  const { signal } = new AbortController()
  const [first, second] = [
    fixture.ask({ waitMs: 30, signal }),
    fixture.ask({ consumer: 'bob', signal }),
  ]
  await assert.rejects(fixture.take(), { code: 'SETTEE_MQ_BUSY' })
  assert.deepEqual([...fixture.broker.consumersOf(fixture.group)], ['ann', 'bob'])
  assert.deepEqual([await fixture.peek(first, 29), await fixture.peek(first, 1)], ['waits', []])
  assert.deepEqual(await fixture.take(), [])
  await fixture.send('a')
  assert.deepEqual(
    [idsOf(await fixture.peek(second)), [...fixture.broker.consumersOf(fixture.group)]],
    ['a', ['bob']],
  )
  assert.deepEqual([fixture.clock.pendingCount, getEventListeners(signal, 'abort')], [1, []])
})

it('a cancelled receive uses no attempt', async () => {
  const fixture = await startBroker()
  await fixture.send('a')
  const [early, late] = [new AbortController(), new AbortController()]
  const asked = [fixture.ask({ signal: early.signal })]
  early.abort()
  const flush = await fixture.hold('sync', () => asked.push(fixture.ask({ signal: late.signal })))
  late.abort()
  await flush()
  assert.deepEqual(await fixture.peek(Promise.all(asked)), [[], []])
  assert.deepEqual([(await fixture.take())[0]!.attempt, fixture.group.totals.delivered], [1, 2])
})

it('a message that is leased again, skipped or loses its group during its read is not delivered', async () => {
  for (const how of ['expired', 'skipped', 'unsubscribed'] as const) {
    const fixture = await startBroker()
    await fixture.send('a')
    const slow = fixture.ask({ leaseMs: 10 })
    const resume = await fixture.hold('read', () => slow)
    if (how === 'expired') await fixture.peek(fixture.ask(), 10)
    else if (how === 'skipped') await fixture.broker.admin.seek('orders', 'billing', how, 1)
    else await fixture.broker.admin.unsubscribe('orders', 'billing')
    await resume()
    assert.deepEqual(await slow, [])
  }
})

it('a response is limited by count and bytes, but one message always fits', async () => {
  const fixture = await startBroker()
  await fixture.send('abcdef')
  assert.equal(idsOf(await fixture.take({ maxCount: 1 })), 'a')
  fixture.limits.maxReceiveBytes = 2 * fixture.group.totals.deliveredBytes
  assert.equal(idsOf(await fixture.take()), 'bc')
  fixture.limits.maxReceiveBytes = 1
  assert.equal(idsOf(await fixture.take()), 'd')
})

it('nothing is leased while too many bytes are being read, and leasing resumes immediately afterwards', async () => {
  const fixture = await startBroker()
  await fixture.send('a')
  const resume = await fixture.hold('read', () => fixture.ask({ group: 'other' }))
  const asked = fixture.ask()
  fixture.limits.maxReadingBytes = fixture.group.topic.totalBytes
  await fixture.idle()
  assert.equal(fixture.group.totals.delivered, 0)
  await resume()
  assert.equal(idsOf(await fixture.peek(asked)), 'a')
})

it('tasks are limited per group and in total, but each group keeps its share', async () => {
  const fixture = await startBroker({ maxTasks: 5, maxTotalTasks: 8, maxSubscriptions: 4 })
  await fixture.send('abcdefg')
  const taken = [
    await fixture.take(),
    await fixture.take({ group: 'b' }),
    await fixture.take({ group: 'c' }),
    await fixture.take({ group: 'd' }),
    await fixture.take({ group: 'e' }),
  ]
  assert.deepEqual(taken.map(idsOf), ['abcde', 'abcd', 'abc', 'ab', 'ab'])
  const { lastIndex } = fixture.broker.store.journal.stats()
  const asked = fixture.ask()
  assert.deepEqual(
    [await fixture.peek(asked), fixture.broker.store.journal.stats().lastIndex],
    ['waits', lastIndex],
  )
  await fixture.settle([...taken[0]!, ...taken[0]!], 'ack')
  assert.equal(idsOf(await fixture.peek(asked)), 'fg')
})

it('a filter skips many pages without waiting for a tick, but yields to other work', async () => {
  const fixture = await startBroker({ pageLength: 1 })
  await fixture.send('abcdefghijklmnopqrstuvwxyz0123456789')
  await fixture.send('!', { tag: 'paid' })
  const asked = fixture.ask({ tags: ['paid'] })
  await Promise.resolve()
  assert.equal(fixture.group.cursor, 32)
  assert.equal(idsOf(await fixture.peek(asked)), '!')
})

it('scans twice as far each time that all messages were blocked by their order keys', async () => {
  const fixture = await startBroker({ pageLength: 16 })
  await fixture.send('abcd', { orderKey: 'one' })
  await fixture.send('efghijkl')
  assert.deepEqual([idsOf(await fixture.take({ maxCount: 2 })), fixture.group.cursor], ['ae', 8])
})

it('a reason is truncated with a mark, but not in the middle of a character', async () => {
  const fixture = await startBroker()
  await fixture.send('a')
  const outcome = { kind: 'dead', afterMs: 0, reason: '💶'.repeat(40_000) } as const
  await fixture.broker.settle('orders', 'billing', (await fixture.take())[0]!.receipt, outcome)
  assert.equal(fixture.group.taskAt(0)!.reason, `${'💶'.repeat(149)}\uFFFD…`)
})

it('a damaged message becomes a dead letter that names its file, and its neighbours are delivered', async () => {
  const fixture = await startBroker()
  await fixture.subscribe()
  await fixture.send('abc')
  await fixture.damage(1)
  assert.deepEqual([idsOf(await fixture.take()), fixture.problems], ['ac', ''])
  assert.match(fixture.group.leases.dead.get(1)!.reason, /cannot be read.*segment-0+1\.log/)
})

it('a disk read error for a body or page is reported, and affects neither attempts nor order', async () => {
  for (const maxCachedPages of [9, 1]) {
    const fixture = await startBroker({ maxCachedPages })
    await fixture.send('a', { orderKey: 'one' })
    await fixture.settle(await fixture.take({ maxAttempts: 1 }), 'release')
    await fixture.send('bcdefgh', { orderKey: 'one' })
    fixture.fail('read')
    assert.deepEqual(await fixture.take({ maxCount: 1 }), [])
    assert.equal(fixture.problems, 'messages of orders cannot be read: EIO')
    fixture.clearFaults()
    assert.equal(idsOf(await fixture.peek(fixture.ask(), 10_000)), 'a')
  }
})

it('a damaged page stalls its groups and is reported, until an operator skips it or removes the group', async () => {
  const fixture = await startBroker({ maxCachedPages: 1 })
  await fixture.send('abcdefghijkl')
  await fixture.damage(fixture.broker.topicOf('orders').pageOf(0)!.place!)
  assert.deepEqual([await fixture.take(), await fixture.take({ group: 'other' })], [[], []])
  assert.match(fixture.problems, /^billing cannot go on in orders: .*\nother cannot/)
  await fixture.broker.admin.seek('orders', 'billing', 'skipped', 4)
  await fixture.broker.admin.unsubscribe('orders', 'other')
  assert.deepEqual([fixture.problems, idsOf(await fixture.take())], ['', 'efgh'])
})

it('groups that evict each other’s pages all make progress, and one may be removed meanwhile', async () => {
  const fixture = await startBroker({ maxCachedPages: 1 })
  await fixture.send('abcdefghijkl')
  await fixture.subscribe()
  await fixture.broker.admin.seek('orders', 'billing', 'skipped', 4)
  const asked = Promise.all(
    ['gone', 'other', 'billing'].map((group) => fixture.ask({ group, maxCount: 1 })),
  )
  const resume = await fixture.hold('read', () => asked)
  await fixture.broker.admin.unsubscribe('orders', 'gone')
  await resume()
  assert.deepEqual([(await asked).map(idsOf), fixture.group.cursor], [['', 'a', 'e'], 8])
})
