/** Where the servers differ on purpose. docs/java/rocketmq-differences.md lists each. */
import assert from 'node:assert/strict'
import { bodiesOf } from './clients.ts'
import type { Fixture, Scenario, Server } from './fixture.ts'
import type { Feature } from './peers.ts'

interface Difference {
  readonly subject: string
  readonly feature?: Feature
  readonly expected: Readonly<Record<Server['name'], unknown>>
  observe(fixture: Fixture): Promise<unknown>
}

const known: readonly Difference[] = [
  {
    subject: 'the offsets of a queue',
    expected: { RocketMQ: [0, 1], Settee: [0, 2] },
    async observe(fixture) {
      const producer = await fixture.startProducer()
      for (const queue of [0, 1, 0]) await producer.sendToQueue(queue, [{ body: `${queue}` }])
      const messages = await (await fixture.startPushConsumer({ isOrderly: true })).waitFor(3)
      return messages.filter(({ body }) => body === '0').map(({ offset }) => offset)
    },
  },
  {
    subject: 'the number of queues for one sharding key',
    expected: { RocketMQ: 2, Settee: 1 },
    async observe(fixture) {
      const producer = await fixture.startProducer()
      for (const queue of [0, 1])
        await producer.sendToQueue(queue, [{ body: 'a', shardingKey: 'ada' }])
      const messages = await (await fixture.startPushConsumer()).waitFor(2)
      return new Set(messages.map(({ queueId }) => queueId)).size
    },
  },
  {
    subject: 'a new group that starts at a time, on a young topic',
    feature: 'Java API',
    expected: { RocketMQ: ['early', 'late'], Settee: ['late'] },
    async observe(fixture) {
      const producer = await fixture.startProducer()
      await producer.sendToQueue(0, [{ body: 'early' }])
      const startMs = 1000 * (Math.ceil(Date.now() / 1000) + 1)
      await fixture.until('the start time has passed', () => Date.now() > startMs)
      await producer.sendToQueue(0, [{ body: 'late' }])
      const from = new Date(startMs).toISOString().replaceAll(/\D/g, '').slice(0, 14)
      const consumer = await fixture.startPushConsumer({ from, isOrderly: true })
      return bodiesOf(await consumer.waitForBodies(['late']))
    },
  },
]

export const differences: readonly Scenario[] = known.map((difference) => ({
  name: `differs: ${difference.subject}`,
  feature: difference.feature,
  isLong: true,
  async play(fixture) {
    assert.deepEqual(await difference.observe(fixture), difference.expected[fixture.server.name])
  },
}))
