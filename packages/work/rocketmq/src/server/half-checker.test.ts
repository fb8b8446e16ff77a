import assert from 'node:assert/strict'
import { test } from 'node:test'
import { producerGroupHeader } from '@settee/mq/internal/protocol'
import { full, messageWith, startBroker, type BrokerFixture } from '@settee/test-support/queue'
import { HalfChecker } from './half-checker.ts'

const sendHalf = ({ broker }: BrokerFixture, id: string, group = 'coupons') =>
  broker.send(messageWith(id, { trace: [{ name: producerGroupHeader, value: group }] }), 1)

/** Returns a function that lets a second pass, and lists the ids that were checked in it. */
function startChecker(fixture: BrokerFixture, everyMs: number, isAnswering = false) {
  const producers = new Map(['coupons', 'payments'].map((group) => [group, {}]))
  const ids: string[] = []
  const checker: HalfChecker<object> = new HalfChecker(fixture.broker, {
    everyMs,
    createChooser: () => (half) => producers.get(half.group ?? ''),
    send(producer, { id }) {
      if (isAnswering) checker.onAnswer(fixture.broker.state.halves.get(`1  ${id}`), producer)
      return ids.push(id) > 0
    },
    onError: assert.ifError,
  })
  return async (): Promise<string[]> => {
    await fixture.pass(1000)
    checker.tick()
    await fixture.idle()
    return ids.splice(0)
  }
}

test('a producer group that fills the limit stops only itself, also after a restart', async () => {
  const fixture = await startBroker({ maxHalves: 10 })
  for (const id of '0123456789') await sendHalf(fixture, id)
  for (const source of ['memory', 'log', 'snapshot']) {
    if (source === 'snapshot') await fixture.broker.store.saveSnapshot()
    if (source !== 'memory') await fixture.restart()
    await assert.rejects(sendHalf(fixture, 'x'), { ...full, message: /"coupons" has 10/ })
    await sendHalf(fixture, source, 'payments')
  }
  await fixture.send('g', {}, 1)
})

test('the group of a message from an earlier snapshot is read before its first check', async () => {
  const fixture = await startBroker()
  await sendHalf(fixture, 'a')
  const { halves } = fixture.broker.state
  for (const [name, half] of Array.from(halves)) halves.set(name, { ...half, group: undefined })
  const round = startChecker(fixture, 30_000)
  assert.deepEqual([await round(), await round()], [[], ['a']])
  assert.deepEqual([...halves.counts.entries()], [['producer group "coupons"', 1]])
})

test('a backlog of checks neither floods its producer nor delays new messages', async () => {
  const fixture = await startBroker({ segmentBytes: 2 ** 20 })
  await Promise.all(Array.from({ length: 600 }, (_, i) => sendHalf(fixture, `old${i}`)))
  const silent = startChecker(fixture, 30_000)
  assert.deepEqual([(await silent()).length, (await silent()).length], [256, 10])
  await Promise.all([sendHalf(fixture, 'new'), sendHalf(fixture, 'other', 'payments')])
  assert.deepEqual((await silent()).filter((id) => !id.startsWith('old')).toSorted(), [
    'new',
    'other',
  ])
  for (const everyMs of [1000, 30_000]) {
    const round = startChecker(fixture, everyMs, true)
    assert.equal(new Set([await round(), await round(), await round()].flat()).size, 602)
  }
})

test('a message is given up only with a limit of checks, and only after real checks', async () => {
  const fixture = await startBroker()
  await Promise.all([sendHalf(fixture, 'a'), sendHalf(fixture, 'b', 'absent')])
  const round = startChecker(fixture, 1000)
  for (let i = 0; i < 20; i++) assert.deepEqual(await round(), ['a'])
  fixture.limits.maxChecks = 21
  assert.deepEqual([await round(), fixture.broker.state.halves.size, await round()], [['a'], 2, []])
  assert.match(fixture.lines.join('\n'), /half message a of producer group "coupons"/)
  await fixture.restart()
  const { state, leftovers } = fixture.broker
  assert.deepEqual([[...state.halves.keys()], state.topics.get('orders')!.end], [['1  b'], 0])
  assert.partialDeepStrictEqual(leftovers.reports.list(), [{ kind: 'givenUp', count: 1 }])
})
