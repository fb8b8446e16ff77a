/** Scenarios for offsets, pull consumers, broadcast and rebalancing. */
import assert from 'node:assert/strict'
import { bodiesOf, numbered, type Consumer, type Producer } from './clients.ts'
import type { Fixture, Scenario } from './fixture.ts'

export const consumerScenarios: readonly Scenario[] = [
  {
    name: 'two consumers share the queues, and one takes all when the other stops',
    play: (fixture) => rebalance(fixture, false),
  },
  {
    name: 'orderly consumers hand their queues over without disorder',
    // A client that renews its locks while it stops leaves them behind for 60 s.
    isLong: true,
    play: (fixture) => rebalance(fixture, true),
  },
  {
    name: 'a restarted consumer continues after the committed offsets',
    async play(fixture) {
      const producer = await fixture.startProducer()
      const first = await fixture.startPushConsumer()
      await first.waitForBodies(await sendToAllQueues(producer, 'old'))
      await fixture.waitForLag(0)
      await first.close()
      const bodies = await sendToAllQueues(producer, 'new')
      await fixture.waitForLag(bodies.length)
      const second = await fixture.startPushConsumer()
      assert.deepEqual(new Set(bodiesOf(await second.waitForBodies(bodies))), new Set(bodies))
    },
  },
  {
    name: 'a message that was not finished goes to the next consumer',
    async play(fixture) {
      const producer = await fixture.startProducer()
      const first = await fixture.startPushConsumer()
      await producer.sendToQueue(0, [{ body: 'held', properties: { holds: 'yes' } }])
      await first.waitFor(1)
      await producer.sendToQueue(0, [{ body: 'later' }])
      await first.waitFor(2)
      await first.close()
      await (await fixture.startPushConsumer({ neverFails: true })).waitForBodies(['held'])
    },
  },
  {
    name: 'each group gets every message of its topics',
    async play(fixture) {
      const topics = [fixture.topic, `${fixture.topic}-refunds`]
      await fixture.server.addTopic(topics[1]!)
      const producer = await fixture.startProducer()
      for (const topic of topics) await producer.send({ topic, body: topic })
      for (const name of ['mail', 'audit']) {
        const consumer = await fixture.startPushConsumer({
          topics,
          group: `${fixture.group}-${name}`,
        })
        for (const { topic, body } of await consumer.waitForBodies(topics))
          assert.equal(topic, body)
      }
    },
  },
  {
    name: 'by default, a new group gets the earlier messages of a young topic',
    async play(fixture) {
      const bodies = await sendToAllQueues(await fixture.startProducer(), 'early')
      await (await fixture.startPushConsumer({ from: 'last' })).waitForBodies(bodies)
    },
  },
  {
    name: 'a pull consumer with assigned queues seeks to an offset',
    async play(fixture) {
      const receipts = await (await fixture.startProducer()).sendToQueue(1, numbered(6))
      const consumer = await fixture.startPullConsumer({ isAssigned: true })
      assert.deepEqual(bodiesOf(await consumer.waitFor(6)), bodiesOf(numbered(6)))
      await consumer.seek(receipts[3]!.queueId, 'offset', receipts[3]!.offset)
      assert.deepEqual(bodiesOf(await consumer.waitFor(3)), ['3', '4', '5'])
    },
  },
  {
    name: 'a pull consumer seeks to the start, a time and the end',
    feature: 'Java API',
    async play(fixture) {
      const producer = await fixture.startProducer()
      const { queueId } = (await producer.sendToQueue(2, numbered(2, 'early')))[0]!
      const consumer = await fixture.startPullConsumer()
      const betweenMs = (await consumer.waitFor(2))[1]!.storedAt + 1
      await fixture.until('the next millisecond', () => Date.now() > betweenMs)
      await producer.sendToQueue(2, [{ body: 'late' }])
      await consumer.waitFor(3)
      await consumer.seek(queueId, 'first')
      assert.deepEqual(bodiesOf(await consumer.waitFor(3)), ['early0', 'early1', 'late'])
      await consumer.seek(queueId, 'time', betweenMs)
      assert.deepEqual(bodiesOf(await consumer.waitFor(1)), ['late'])
      await consumer.seek(queueId, 'first')
      await consumer.seek(queueId, 'end')
      await producer.sendToQueue(2, [{ body: 'last' }])
      assert.deepEqual(bodiesOf(await consumer.waitFor(1)), ['last'])
    },
  },
  {
    name: 'a pull consumer continues after its last commit',
    feature: 'Java API',
    async play(fixture) {
      const producer = await fixture.startProducer()
      await producer.sendToQueue(0, numbered(3, 'committed'))
      const first = await fixture.startPullConsumer()
      await first.waitFor(3)
      await first.ask('commit')
      await producer.sendToQueue(0, numbered(2, 'open'))
      await first.waitFor(5)
      await fixture.waitForLag(2)
      await first.close()
      const second = await fixture.startPullConsumer()
      assert.deepEqual(bodiesOf(await second.waitFor(2)), ['open0', 'open1'])
    },
  },
  {
    name: 'broadcast gives every message to every consumer',
    async play(fixture) {
      const producer = await fixture.startProducer()
      const start = () => fixture.startPushConsumer({ isBroadcast: true })
      const early = await start()
      const bodies = await sendToAllQueues(producer, 'all')
      await early.waitForBodies(bodies)
      await (await start()).waitForBodies(bodies)
    },
  },
  {
    name: 'a broadcast consumer that starts at the end gets only new messages',
    async play(fixture) {
      const producer = await fixture.startProducer()
      await producer.sendToQueue(0, [{ body: 'old' }])
      // RocketMQ indexes a message after it has responded.
      await (await fixture.startPushConsumer({ group: `${fixture.group}-other` })).waitFor(1)
      const consumer = await fixture.startPushConsumer({ isBroadcast: true, from: 'last' })
      while (!bodiesOf(consumer.messages).includes('new')) {
        await producer.sendToQueue(0, [{ body: 'new' }])
        await consumer.take()
      }
      assert.deepEqual(new Set(bodiesOf(consumer.messages)), new Set(['new']))
    },
  },
  {
    name: 'a namespace separates topics with the same name',
    feature: 'namespaces',
    async play(fixture) {
      for (const namespace of ['east', 'west']) {
        await fixture.server.addTopic(`${namespace}%${fixture.topic}`)
        await (await fixture.startProducer({ namespace })).sendToQueue(0, [{ body: namespace }])
      }
      const consumer = await fixture.startPushConsumer({ namespace: 'west', isOrderly: true })
      assert.deepEqual(bodiesOf(await consumer.waitFor(1)), ['west'])
    },
  },
]

/** Neither server has more than 16 queues in a topic. Returns the bodies. */
export async function sendToAllQueues(producer: Producer, prefix: string): Promise<string[]> {
  const messages = numbered(16, prefix)
  for (const [queue, message] of messages.entries()) await producer.sendToQueue(queue, [message])
  return bodiesOf(messages)
}

/** Sends rounds of messages to all queues, while a second consumer joins and the first one stops. */
async function rebalance(fixture: Fixture, isOrderly: boolean): Promise<void> {
  const producer = await fixture.startProducer()
  const consumers = [await fixture.startPushConsumer({ isOrderly })]
  const sent: string[] = []
  const sendRound = async (): Promise<string[]> => {
    const bodies = await sendToAllQueues(producer, `${sent.length}:`)
    sent.push(...bodies)
    const running = consumers.filter(({ isClosed }) => !isClosed)
    do await Promise.all(running.map((consumer) => consumer.take()))
    while (countOf(consumers, bodies) < bodies.length)
    return bodies
  }
  await sendRound()
  consumers.push(await fixture.startPushConsumer({ isOrderly }))
  const isSharedEqually = (bodies: string[]): boolean =>
    consumers.every((consumer) => countOf([consumer], bodies) === bodies.length / 2)
  while (!isSharedEqually(await sendRound()));
  await consumers[0]!.close()
  await sendRound()
  if (!isOrderly) return
  // A new owner may repeat messages, but it must not start a message before an earlier one.
  const all = consumers.flatMap(({ messages }) => messages)
  for (const messages of Map.groupBy(all, ({ queueId }) => queueId).values()) {
    const byTime = messages.toSorted((a, b) => a.receivedAt - b.receivedAt)
    const positions = [...new Set(bodiesOf(byTime))].map((body) => sent.indexOf(body))
    assert.deepEqual(
      positions,
      positions.toSorted((a, b) => a - b),
    )
  }
}

/** How many of the bodies have reached at least one of the consumers. */
function countOf(consumers: readonly Consumer[], bodies: readonly string[]): number {
  const received = new Set(consumers.flatMap(({ messages }) => bodiesOf(messages)))
  return received.intersection(new Set(bodies)).size
}
