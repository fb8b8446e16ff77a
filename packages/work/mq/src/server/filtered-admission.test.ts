import assert from 'node:assert/strict'
import { it } from 'node:test'
import { idsOf, startBroker, type BrokerFixture } from '../../test/support/broker-fixture.ts'

const europe = { consumer: 'europe', filter: "region = 'eu'" }
const asia = { consumer: 'asia', filter: "region = 'asia'" }
const paid = { consumer: 'paid', tags: ['paid'] }
const all = { consumer: 'all' }

function inRegion(value: string) {
  return { properties: [{ name: 'region', value }] }
}

type Version = Parameters<BrokerFixture['take']>[0]

async function startWith(...versions: readonly Version[]): Promise<BrokerFixture> {
  const fixture = await startBroker({ maxCachedPages: 1 })
  for (const one of versions) await fixture.take(one)
  return fixture
}

/** A receive ends without messages when it was given only those of another version. */
async function drain(fixture: BrokerFixture, version: Version): Promise<string> {
  let ids = ''
  for (let i = 0; i < 3; i++) {
    const deliveries = await fixture.take(version)
    assert.ok(deliveries.every(({ attempt }) => attempt === 1))
    ids += idsOf(deliveries)
    await fixture.settle(deliveries, 'ack')
  }
  return ids
}

it('a message that does not match is never leased, and does not block its order key', async () => {
  const fixture = await startWith(europe)
  await fixture.send('123456789', { ...inRegion('us'), orderKey: 'ada' })
  await fixture.send('e', { ...inRegion('eu'), orderKey: 'ada' })
  await fixture.send('n')
  assert.equal(await drain(fixture, europe), 'e')
  assert.deepEqual([fixture.group.lag, fixture.group.totals.delivered], [0, 1])
})

it('matches beyond the limits on tasks and bytes stay in the topic until there is room', async () => {
  for (const limits of [{ maxTasks: 2 }, { maxReceiveBytes: 1 }]) {
    const fixture = await startBroker(limits)
    await fixture.send('abc', inRegion('eu'))
    assert.equal(await drain(fixture, europe), 'abc')
  }
})

it('a damaged message becomes a dead letter, and a failed read skips nothing', async () => {
  const fixture = await startWith(europe)
  await fixture.send('ab', inRegion('eu'))
  await fixture.damage(0)
  fixture.fail('read')
  assert.deepEqual([await fixture.take(europe), fixture.group.cursor], [[], 0])
  fixture.clearFaults()
  await fixture.pass(15_000)
  assert.deepEqual(
    [await drain(fixture, europe), [...fixture.group.leases.dead.keys()]],
    ['b', [0]],
  )
})

it('a replay while messages are being read is not undone', async () => {
  const fixture = await startWith(europe)
  await fixture.send('a', inRegion('eu'))
  await drain(fixture, europe)
  await fixture.send('b', inRegion('eu'))
  let receive!: ReturnType<typeof fixture.ask>
  const resume = await fixture.hold('read', () => (receive = fixture.ask(europe)))
  await fixture.broker.admin.seek('orders', 'billing', 'replayed', 0)
  await resume()
  assert.equal(idsOf(await receive), 'ab')
})

it('the filter survives a restart, from the log and from a snapshot', async () => {
  const fixture = await startWith(europe)
  for (let i = 0; i < 2; i++) {
    await fixture.restart()
    assert.deepEqual(fixture.group.policy.filters, [europe.filter])
    await fixture.broker.store.saveSnapshot()
  }
})

it('a bad filter is refused before the group is created or changed', async () => {
  const fixture = await startBroker()
  const refusal = { code: 'SETTEE_MQ_BAD_FILTER', message: /position 8/ }
  await assert.rejects(fixture.take({ filter: 'region ! 1' }), refusal)
  assert.equal(fixture.broker.state.subscriptions.size, 0)
  await fixture.take(europe)
  await assert.rejects(fixture.take({ filter: 'region ! 1' }), refusal)
  assert.deepEqual(fixture.group.policy.filters, [europe.filter])
})

const changes = [
  ['a filter to another', asia, europe, 'a', 'e'],
  ['tags to a filter', paid, europe, 'p', 'e'],
  ['a filter to tags', europe, paid, 'e', 'p'],
  ['a filter to all messages', europe, all, 'e', 'anp'],
] as const

async function sendOneOfEach(fixture: BrokerFixture, suffix = ''): Promise<void> {
  const fields = { a: inRegion('asia'), e: inRegion('eu'), n: {}, p: { tag: 'paid' } }
  for (const [id, one] of Object.entries(fields))
    await fixture.send('x', { ...one, id: id + suffix })
}

for (const [name, old, next, oldIds, nextIds] of changes) {
  it(`from ${name}: each version gets its messages, also over a restart`, async () => {
    const fixture = await startWith(old, next)
    fixture.broker.leave(next.consumer)
    await sendOneOfEach(fixture)
    assert.equal(await drain(fixture, old), oldIds)
    await fixture.restart()
    assert.deepEqual([await drain(fixture, old), await drain(fixture, next)], ['', nextIds])
    assert.deepEqual([fixture.group.lag, fixture.group.leases.dead.size], [0, 0])
  })
}

for (const [name, old, next, oldIds, nextIds] of changes.slice(0, 3)) {
  it(`from ${name}: what the old version leaves unfinished becomes a dead letter`, async () => {
    const fixture = await startWith(old, next)
    await sendOneOfEach(fixture)
    fixture.broker.leave(old.consumer)
    await sendOneOfEach(fixture, '2')
    assert.equal(await drain(fixture, next), `${nextIds}${nextIds}2`)
    const { leases, lag, policy } = fixture.group
    assert.deepEqual([[...leases.dead.keys()], lag], [['aenp'.indexOf(oldIds)], 0])
    assert.deepEqual(policy.filters ?? policy.tags, 'filter' in next ? [next.filter] : next.tags)
  })
}

it('a message that waits for one version also goes to a later version that selects it', async () => {
  const fixture = await startWith(europe, asia)
  await fixture.send('a', inRegion('asia'))
  assert.equal(await drain(fixture, europe), '')
  assert.equal(await drain(fixture, { consumer: 'third', filter: 'region IS NOT NULL' }), 'a')
})

it("an operator's tags replace the filter, and a target needs them", async () => {
  const fixture = await startWith(europe)
  const subscribe = (policy: object) => fixture.broker.admin.subscribe('orders', 'billing', policy)
  await subscribe({ maxAttempts: 3 })
  assert.deepEqual(fixture.group.policy.filters, [europe.filter])
  await assert.rejects(subscribe({ target: 'rpc:shop.Mail/thank' }), /cannot have a filter/)
  await subscribe({ tags: [] })
  assert.equal(fixture.group.policy.filters, undefined)
})
