import assert from 'node:assert/strict'
import { test } from 'node:test'
import { idsOf, startBroker, type BrokerFixture } from '../../test/support/broker-fixture.ts'
import { renderTopic } from '../cli/render.ts'
import { wholeQueue } from '../core/attributes.ts'
import { groupOptionsOf, groupOptionsPrefix } from '../core/operator-options.ts'
import { topicOptionsName, topicOptionsOf } from '../core/operator-options.ts'
import { siteGroupPrefix } from '../core/position.ts'
import { createHandlers } from './handlers.ts'
import { describeRemedy } from './leftover-incidents.ts'
import { closedDelayMs, incidentDelayMs, QueueMonitor } from './queue-monitor.ts'

const call = { describe() {} } as never
const [topic, group] = ['orders', 'billing']
const paused = { isPaused: true, mayBroadcast: true, policy: { maxAttempts: 3 } }

function operate(fixture: BrokerFixture) {
  const monitor = new QueueMonitor(fixture.broker)
  const handlers = createHandlers(fixture.broker, monitor)
  return {
    handlers,
    show: async () => renderTopic(await handlers.topic({ topic }, call)),
    incidents: async () => {
      await monitor.sample()
      return monitor
        .incidents()
        .map(({ kind, values }) => `${kind} ${values.group ?? values.topic}`)
    },
  }
}

test('a pause shows at once, is an incident when messages wait, and ends without other changes', async () => {
  const f = await startBroker()
  const { handlers, show, incidents } = operate(f)
  await f.subscribe()
  f.broker.store.setAttribute(wholeQueue, groupOptionsPrefix + group, JSON.stringify(paused))
  assert.match(await show(), /settee\smq\sresume\sbilling/)
  await f.pass(incidentDelayMs)
  assert.deepEqual(await incidents(), [])
  await f.send('a')
  assert.deepEqual(await incidents(), [])
  await f.pass(incidentDelayMs)
  const asked = f.ask()
  await f.idle()
  assert.deepEqual(await incidents(), ['paused billing'])
  await assert.rejects(async () => handlers.resume({ group: 'biling' }, call), /does not exist/)
  assert.deepEqual(await handlers.resume({ group }, call), { isChanged: true })
  assert.equal(idsOf(await asked), 'a')
  assert.deepEqual(await incidents(), [])
  await f.restart()
  assert.deepEqual(groupOptionsOf(f.broker.state, group), { ...paused, isPaused: false })
})

test("a closed topic shows whom it stops, which is not a gateway's group", async () => {
  const f = await startBroker()
  const { handlers, show, incidents } = operate(f)
  await f.subscribe()
  f.broker.appendSubscription(topic, `${siteGroupPrefix}east`, {}, false)
  const options = { isOrdered: true, messageType: 'FIFO' }
  for (const [perm, text, groups] of [
    [4, /closed to producers;/, []],
    [2, /closed to consumers;/, [group]],
    [0, /closed to producers and consumers;/, [group]],
  ] as const) {
    f.broker.store.setAttribute(
      f.group.topic.id,
      topicOptionsName,
      JSON.stringify({ ...options, perm }),
    )
    assert.match(await show(), text)
    const views = await handlers.lag({}, call)
    assert.deepEqual(
      views.filter((one) => one.pausedBy).map((one) => one.group),
      groups,
    )
  }
  assert.deepEqual(await incidents(), [])
  await f.pass(closedDelayMs)
  assert.deepEqual(await incidents(), ['closed orders'])
  await handlers.open({ topic }, call)
  assert.deepEqual(await incidents(), [])
  assert.doesNotMatch(await show(), /closed/)
  assert.deepEqual(topicOptionsOf(f.broker.state, topic), { ...options, perm: 6 })
})

test('the advice for a backlog is safe to paste, and names a pause instead of a removal', async () => {
  const f = await startBroker()
  await f.subscribe('billing|test')
  await f.send('a')
  const advise = (): string => describeRemedy(f.broker, f.broker.topicOf(topic))
  assert.match(advise(), /`settee mq unsubscribe orders 'billing\|test'`/)
  f.broker.store.setAttribute(
    wholeQueue,
    `${groupOptionsPrefix}billing|test`,
    JSON.stringify(paused),
  )
  assert.match(advise(), /`settee mq resume 'billing\|test'`$/)
})
