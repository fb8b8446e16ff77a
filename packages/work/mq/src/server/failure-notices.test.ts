import assert from 'node:assert/strict'
import { it } from 'node:test'
import { idsOf, startBroker } from '../../test/support/broker-fixture.ts'
import { defaultOwnTerms, maxFailureCalls, unknownBodyReason } from '../protocol/engine.ts'

const reacting = { own: { ...defaultOwnTerms, hasOnFailure: true } }

async function startWithDeadLetter() {
  const fixture = await startBroker()
  await fixture.send('a')
  await fixture.settle(await fixture.take(reacting), 'dead')
  return fixture
}

it('a dead letter is delivered for onFailure across restarts, until that is acknowledged', async () => {
  const fixture = await startWithDeadLetter()
  await fixture.restart()
  assert.equal(idsOf(await fixture.take({ consumer: 'old' })), '')
  assert.equal(idsOf(await fixture.take(reacting)), 'a')
  await fixture.restart()
  await fixture.settle(await fixture.take(reacting), 'ack')
  await fixture.restart()
  assert.equal(idsOf(await fixture.take(reacting)), '')
  assert.equal(fixture.group.leases.dead.size, 1)
})

it('an onFailure that always ends the queue is given up', async () => {
  const fixture = await startWithDeadLetter()
  let callCount = 0
  for (; callCount < 99 && (await fixture.take(reacting)).length > 0; callCount++)
    await fixture.restart()
  assert.deepEqual([callCount, fixture.group.notices.size], [maxFailureCalls, 0])
})

it('a dead letter moves to %DLQ%GROUP only after its onFailure', async () => {
  const fixture = await startWithDeadLetter()
  await fixture.subscribe('repair', '%DLQ%billing')
  await fixture.pass(3000)
  await fixture.settle(await fixture.take(reacting), 'ack')
  assert.equal(fixture.group.leases.dead.size, 1)
  await fixture.pass(3000)
  assert.equal(fixture.group.leases.dead.size, 0)
})

it('a redrive withdraws the failure, and so does a group that has dropped onFailure', async () => {
  const fixture = await startWithDeadLetter()
  await fixture.broker.admin.endDead('orders', 'billing', 'revived')
  const deliveries = await fixture.take(reacting)
  assert.deepEqual(
    deliveries.map(({ failure }) => failure),
    [undefined],
  )
  await fixture.settle(deliveries, 'dead')
  await fixture.pass(301_000)
  await fixture.take({ consumer: 'bob' })
  assert.equal(fixture.group.notices.size, 0)
})

it('onFailure is refused until the format version has risen', async () => {
  const fixture = await startBroker()
  fixture.formatVersion = 5
  await assert.rejects(fixture.ask(reacting), { code: 'SETTEE_BOOT_UPGRADE_PENDING' })
})

it('a rejected body is offered to each consumer once, also after a restart, in turns with the others', async () => {
  const fixture = await startBroker()
  const outcome = { kind: 'release', afterMs: 0, reason: unknownBodyReason('no') } as const
  await fixture.send('ab')
  for (const { receipt } of await fixture.take())
    await fixture.broker.settle('orders', 'billing', receipt, outcome)
  assert.equal(idsOf(await fixture.take()), '')
  await fixture.restart()
  await fixture.send('cd')
  let ids = ''
  for (let i = 0; i < 4; i++) ids += idsOf(await fixture.take({ consumer: 'bob', maxCount: 1 }))
  assert.equal(ids, 'acbd')
})
