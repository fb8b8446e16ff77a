/** Scenarios in which a listener fails. */
import assert from 'node:assert/strict'
import { attemptsOf, bodiesOf, type ConsumerOptions } from './clients.ts'
import type { Fixture, Scenario } from './fixture.ts'

export const retryScenarios: readonly Scenario[] = [
  {
    name: 'a failed message is retried with its id, topic and fields, and holds no other back',
    async play(fixture) {
      const producer = await fixture.startProducer()
      const consumer = await fixture.startPushConsumer({ retryLevel: 1, tags: 'paid' })
      const fields = { body: 'fails', tag: 'paid', flag: 3, properties: { fails: '2' } }
      const { id } = (await producer.sendToQueue(0, [{ ...fields, keys: ['order-42'] }]))[0]!
      await producer.sendToQueue(0, [{ body: 'works', tag: 'paid' }])
      await consumer.waitForAttempts(4)
      const { messages } = consumer
      assert.deepEqual(attemptsOf(messages).toSorted(), [
        'fails#0',
        'fails#1',
        'fails#2',
        'works#0',
      ])
      for (const attempt of messages.filter(({ body }) => body === 'fails'))
        assert.partialDeepStrictEqual(attempt, {
          ...fields,
          id,
          topic: fixture.topic,
          keys: 'order-42',
        })
      await fixture.waitForLag(0)
    },
  },
  {
    name: 'the first retry comes after 10 s by default',
    isLong: true,
    async play(fixture) {
      const consumer = await fixture.startPushConsumer()
      await (await fixture.startProducer()).send({ body: 'fails', properties: { fails: '1' } })
      const [first, second] = await consumer.waitFor(2)
      const pauseMs = second!.receivedAt - first!.receivedAt
      assert.ok(pauseMs >= 10_000, `retried after ${pauseMs} ms`)
    },
  },
  {
    name: 'a message becomes a dead letter after its last retry',
    async play(fixture) {
      const attempts = await failForEver(fixture, { retryLevel: 1, maxRetries: 2 }, 3)
      assert.deepEqual(attempts, ['poison#0', 'poison#1', 'poison#2'])
    },
  },
  {
    name: 'a negative delay level makes a dead letter at once',
    async play(fixture) {
      assert.deepEqual(await failForEver(fixture, { retryLevel: -1 }, 1), ['poison#0'])
    },
  },
  {
    name: 'an orderly consumer retries in place, before the next message',
    async play(fixture) {
      const producer = await fixture.startProducer()
      await producer.sendToQueue(0, [{ body: 'a', properties: { fails: '2' } }, { body: 'b' }])
      const consumer = await fixture.startPushConsumer({ isOrderly: true, maxRetries: 5 })
      assert.deepEqual(await consumer.waitForAttempts(4), ['a#0', 'a#1', 'a#2', 'b#0'])
    },
  },
  {
    name: 'an orderly consumer continues after a dead letter',
    feature: 'Java API',
    async play(fixture) {
      const producer = await fixture.startProducer()
      const poison = { body: 'poison', properties: { fails: '100' } }
      const [receipt] = await producer.sendToQueue(0, [poison, { body: 'next' }])
      const consumer = await fixture.startPushConsumer({ isOrderly: true, maxRetries: 1 })
      const attempts = attemptsOf(await consumer.waitForBodies(['next']))
      // The client makes further attempts while its dead letter is not confirmed within 3 s.
      assert.deepEqual(attempts.slice(0, 2), ['poison#0', 'poison#1'])
      await expectDeadLetter(fixture, receipt!.id)
    },
  },
]

/** Returns the attempts of a message that ends as a dead letter. */
async function failForEver(
  fixture: Fixture,
  options: ConsumerOptions,
  attemptCount: number,
): Promise<string[]> {
  const producer = await fixture.startProducer()
  const consumer = await fixture.startPushConsumer(options)
  const { id } = await producer.send({ body: 'poison', properties: { fails: '100' } })
  await consumer.waitForAttempts(attemptCount)
  await expectDeadLetter(fixture, id)
  await consumer.take()
  return attemptsOf(consumer.messages)
}

async function expectDeadLetter(fixture: Fixture, id: string): Promise<void> {
  const topic = `%DLQ%${fixture.group}`
  await fixture.server.addTopic(topic)
  const options = { topics: [topic], group: `${fixture.group}-dead`, neverFails: true }
  const letters = await (await fixture.startPushConsumer(options)).waitFor(1)
  assert.deepEqual(new Set(bodiesOf(letters)), new Set(['poison']))
  assert.partialDeepStrictEqual(letters[0], { id, properties: { RETRY_TOPIC: fixture.topic } })
}
