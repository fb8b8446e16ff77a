/** Scenarios for every kind of send. */
import assert from 'node:assert/strict'
import { bodiesOf, numbered, type Received, type TestMessage } from './clients.ts'
import type { Fixture, Scenario } from './fixture.ts'

export const producerScenarios: readonly Scenario[] = [
  {
    name: 'a synchronous send keeps its id, tag, keys, flag and properties',
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture)
      const properties = { region: '华东 = east', 'order.note': 'a,b;c' }
      const body = '{"order":"订单 42 🙂"}'
      const beforeMs = Date.now()
      const receipt = await producer.send({
        body,
        tag: 'paid',
        keys: ['order-42', 'ada'],
        flag: -7,
        properties,
      })
      assert.equal(receipt.status, 'SEND_OK')
      const [message] = await consumer.waitFor(1)
      const { id, queueId, offset } = receipt
      const fields = { id, queueId, offset, body, topic: fixture.topic, properties, retryCount: 0 }
      assert.partialDeepStrictEqual(message, {
        ...fields,
        tag: 'paid',
        keys: 'order-42 ada',
        flag: -7,
      })
      for (const time of [message!.bornAt, message!.storedAt])
        assert.ok(time >= beforeMs && time <= message!.receivedAt, `the time ${time}`)
    },
  },
  {
    name: 'a message object that is sent twice arrives twice',
    feature: 'Java API',
    isLong: true,
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture, { isOrderly: true })
      await producer.send({ body: 'twice' }, 'twice')
      await producer.sendToQueue(0, [{ body: 'last' }])
      assert.deepEqual(bodiesOf(await consumer.waitForBodies(['last'])), ['twice', 'twice', 'last'])
    },
  },
  {
    name: 'an odd tag and 200 properties with line breaks arrive unchanged',
    isLong: true,
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture)
      const pairs = numbered(200, 'name').map(({ body }) => [body, 'a\n\tb'] as const)
      const sent = { body: 'many', tag: 'order|paid ', properties: Object.fromEntries(pairs) }
      await producer.send(sent)
      assert.partialDeepStrictEqual(await consumer.waitFor(1), [sent])
    },
  },
  {
    name: 'asynchronous and one-way sends arrive',
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture)
      await producer.send({ body: 'first' })
      const [asynchronous, oneWay] = [numbered(20, 'async'), numbered(20, 'one-way')]
      const receipts = await Promise.all(asynchronous.map((one) => producer.send(one, 'async')))
      for (const message of oneWay) await producer.send(message, 'oneWay')
      const messages = await consumer.waitForBodies(bodiesOf([...asynchronous, ...oneWay]))
      const idsByBody = new Map(messages.map(({ body, id }) => [body, id]))
      assert.deepEqual(
        receipts.map(({ status, id }) => [status, id]),
        asynchronous.map(({ body }) => ['SEND_OK', idsByBody.get(body)]),
      )
    },
  },
  {
    name: 'a batch arrives in order in one queue, and each message keeps its own fields',
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture, { isOrderly: true })
      const batch = numbered(40).map(({ body }, i) => {
        return { body, flag: i, tag: `tag${i}`, properties: { line: body } }
      })
      const { status, queueId } = await producer.sendBatch(batch)
      assert.equal(status, 'SEND_OK')
      const messages = await consumer.waitFor(batch.length)
      assert.deepEqual(bodiesOf(messages), bodiesOf(batch))
      for (const [i, message] of messages.entries())
        assert.partialDeepStrictEqual(message, { ...batch[i], queueId })
      assert.equal(new Set(messages.map(({ id }) => id)).size, batch.length)
    },
  },
  {
    name: 'a body of 3 MiB is compressed with zlib',
    play: (fixture) => sendCompressed(fixture, 'ZLIB', 3 * 2 ** 20),
  },
  {
    name: 'bodies are compressed with LZ4 and zstd',
    feature: 'codecs',
    async play(fixture) {
      await sendCompressed(fixture, 'LZ4', 200_000)
      await sendCompressed(fixture, 'ZSTD', 200_000)
    },
  },
  {
    name: 'a selector keeps the order of each queue for an orderly consumer',
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture, { isOrderly: true })
      const lists = [0, 1, 2, 3].map((queue) => numbered(25, `${queue}:`))
      // The Java client 4.4.0 can fail concurrent sends before it has the route of the topic.
      await producer.sendToQueue(0, lists[0]!.slice(0, 1))
      const receipts = await Promise.all(
        lists.map((list, i) => producer.sendToQueue(i, list.slice(i === 0 ? 1 : 0))),
      )
      const byQueue = Map.groupBy(await consumer.waitFor(100), ({ queueId }) => queueId)
      for (const [i, list] of lists.entries())
        assert.deepEqual(bodiesOf(byQueue.get(receipts[i]![0]!.queueId)!), bodiesOf(list))
    },
  },
  {
    name: 'a delay level holds a message back',
    play: (fixture) => sendDelayed(fixture, 5000, () => ({ delayLevel: 2 })),
  },
  {
    name: 'a delivery time holds a message back',
    feature: 'timers',
    play: (fixture) => sendDelayed(fixture, 4000, (nowMs) => ({ deliverAt: nowMs + 5000 })),
  },
  {
    name: 'a delay in ms holds a message back',
    feature: 'Java 5 API',
    isLong: true,
    play: (fixture) => sendDelayed(fixture, 4000, () => ({ delayMs: 5000 })),
  },
  {
    name: 'a recalled message is not delivered',
    feature: 'Java 5 API',
    isLong: true,
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture, { isOrderly: true })
      const deliverAt = Date.now() + 60_000
      const [recalled] = await producer.sendToQueue(0, [
        { body: 'recalled', deliverAt },
        { body: 'kept', deliverAt: deliverAt + 3000 },
      ])
      await producer.ask('recall', { topic: fixture.topic, handle: recalled!.recallHandle })
      assert.deepEqual(bodiesOf(await consumer.waitFor(1)), ['kept'])
    },
  },
  {
    name: 'a transaction delivers its message only after a commit, also one found by a check',
    async play(fixture) {
      const [producer, consumer] = await startPair(fixture)
      const send = (body: string, properties: Record<string, string>) =>
        producer.send({ body, tag: 'paid', properties }, 'transaction')
      await send('rolled back', { outcome: 'rollback' })
      await send('rolled back by a check', { checked: 'rollback' })
      await send('undecided', {})
      const committed = await send('committed', { outcome: 'commit' })
      const checked = await send('committed by a check', { checked: 'commit' })
      const messages = await consumer.waitForBodies(['committed', 'committed by a check'])
      assert.deepEqual(
        new Set(messages.map(({ id, body, tag }) => `${id} ${body} ${tag}`)),
        new Set([`${committed.id} committed paid`, `${checked.id} committed by a check paid`]),
      )
    },
  },
  {
    name: 'another producer of the group decides a transaction whose sender has stopped',
    async play(fixture) {
      const consumer = await fixture.startPushConsumer()
      const sender = await fixture.startProducer({ isUndecided: true })
      await sender.send({ body: 'orphan', properties: { checked: 'commit' } }, 'transaction')
      await sender.close()
      const successor = await fixture.startProducer()
      // A producer connects to a broker at its first send.
      await successor.send({ body: 'own', properties: { outcome: 'commit' } }, 'transaction')
      await consumer.waitForBodies(['orphan', 'own'])
    },
  },
  {
    name: 'a send creates its topic',
    async play(fixture) {
      const topic = `${fixture.topic}-new`
      await (await fixture.startProducer()).send({ topic, body: 'first' })
      // RocketMQ reports a new topic to its name server after it has responded.
      await fixture.server.addTopic(topic)
      await (await fixture.startPushConsumer({ topics: [topic] })).waitForBodies(['first'])
    },
  },
]

async function startPair(fixture: Fixture, options: { isOrderly?: boolean } = {}) {
  return Promise.all([fixture.startProducer(), fixture.startPushConsumer(options)])
}

async function sendCompressed(
  fixture: Fixture,
  compression: 'ZLIB' | 'LZ4' | 'ZSTD',
  sizeBytes: number,
): Promise<void> {
  const producer = await fixture.startProducer({ compression })
  const consumer = await fixture.startPushConsumer({ group: `${fixture.group}-${compression}` })
  const body = `${compression} 0123456789`.padEnd(16)
  const { id } = await producer.send({ body, repeat: sizeBytes / 16 })
  const find = (): Received | undefined => consumer.messages.find((message) => message.id === id)
  while (find() === undefined) await consumer.take()
  assert.ok(find()!.body === body.repeat(sizeBytes / 16), 'the body is unchanged')
}

/** @param minDelayMs RocketMQ rounds the time of a timer down to a whole second. */
async function sendDelayed(
  fixture: Fixture,
  minDelayMs: number,
  chooseDelay: (nowMs: number) => Partial<TestMessage>,
): Promise<void> {
  const [producer, consumer] = await startPair(fixture)
  await producer.send({ body: 'before' })
  await consumer.waitFor(1)
  const sentAt = Date.now()
  const { id } = await producer.send({ body: 'delayed', tag: 'due', ...chooseDelay(sentAt) })
  // The consumer moves past the place at which the delayed message was sent.
  for (let queue = 0; queue < 8; queue++) await producer.sendToQueue(queue, [{ body: 'after' }])
  const messages = await consumer.waitForBodies(['delayed'])
  const delayed = messages.find(({ body }) => body === 'delayed')!
  assert.partialDeepStrictEqual(delayed, { id, tag: 'due', topic: fixture.topic })
  const delayMs = delayed.receivedAt - sentAt
  assert.ok(delayMs >= minDelayMs, `arrived after ${delayMs} ms`)
}
