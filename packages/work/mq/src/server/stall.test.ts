import assert from 'node:assert/strict'
import { it } from 'node:test'
import { idsOf, startBroker } from '../../test/support/broker-fixture.ts'

it('while the database stalls, sends are refused, and no attempts are used up', async () => {
  const fixture = await startBroker()
  await fixture.send('ab')
  await fixture.take({ maxCount: 1, leaseMs: 1000 })
  fixture.stall = 'the database is away'
  await assert.rejects(fixture.send('c'), { code: 'SETTEE_MQ_BUSY', message: fixture.stall })
  const waiting = fixture.ask({ leaseMs: 5000 })
  assert.equal(await fixture.peek(waiting, 30_000), 'waits')
  assert.equal(fixture.group.totals.delivered, 1)
  fixture.stall = undefined
  assert.match(idsOf(await fixture.peek(waiting, 1000)), /b/)
  assert.equal((await fixture.send('c')).offset, 2)
})

it('a lease that ends before it is durable does not count as an attempt', async () => {
  const fixture = await startBroker()
  await fixture.send('a')
  const terms = { leaseMs: 1000, maxAttempts: 1 }
  let first!: ReturnType<typeof fixture.ask>
  const resume = await fixture.hold('write', () => void (first = fixture.ask(terms)))
  await fixture.pass(3000)
  await resume()
  assert.deepEqual(await first, [])
  const deliveries = await fixture.take(terms)
  assert.deepEqual(
    deliveries.map(({ attempt }) => attempt),
    [1],
  )
})
