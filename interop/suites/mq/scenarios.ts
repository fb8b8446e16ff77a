/** The scenarios that every client runs. The RocketMQ compatibility page refers to these names. */
import assert from 'node:assert/strict'
import { createApp, fromContext } from '@settee/boot'
import { eventually } from '@settee/interop/report'
import {
  consume,
  producer,
  queueSettings,
  topic,
  type Message,
} from '../../../packages/work/mq/src/index.ts'
import { attemptsOf, bodiesOf, inSeconds, times, type Scenarios } from './fixture.ts'

const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`
const full = { tag: '已付', keys: ['order-1', '订单'], properties: { 城市: '杭州' } }
const commits = { properties: { verdict: 'COMMIT' } }
const rollsBack = { properties: { verdict: 'ROLLBACK' } }

export const scenarios: Scenarios = {
  async normal(fixture) {
    const bodies = [' ', 'plain', '余额', '😱']
    const received = await fixture.push(
      bodies.map((body, i) => ({ ...full, body, isAsync: i % 2 === 1 })),
    )
    assert.deepEqual(bodiesOf(received).toSorted(), bodies)
    for (const { tag, keys, properties } of received)
      assert.deepEqual({ tag, keys, properties }, full)
  },

  async 'ordered, with failures'(fixture) {
    await fixture.operate('subscribe', { maxAttempts: 5 })
    const letters = times(30, (i) => ({
      orderKey: `user-${i % 3}`,
      properties: { fails: i % 7 === 0 ? '1' : '0' },
    }))
    const received = await fixture.push(letters)
    for (let user = 0; user < 3; user++) {
      const wanted = times(10, (i) => 3 * i + user).flatMap((i) =>
        i % 7 === 0 ? [`${i}#1`, `${i}#2`] : `${i}#1`,
      )
      assert.deepEqual(
        attemptsOf(received.filter(({ orderKey }) => orderKey === `user-${user}`)),
        wanted,
      )
    }
  },

  async delayed(fixture) {
    const consumer = await fixture.open('push')
    await fixture.send({ deliverAt: inSeconds(-20) })
    await consumer.received(1)
    const deliverAt = inSeconds(2)
    await fixture.send({ deliverAt }, { deliverAt, isAsync: true })
    for (const { at } of await consumer.received(2)) assert.ok(at >= deliverAt)
  },

  async recalled(fixture) {
    const [far] = await fixture.send({ body: 'far', deliverAt: inSeconds(30 * 86_400) })
    const recall = async (handle: string) =>
      (await fixture.producer).ask('recall', { topic: fixture.topic, handle })
    await recall(far!.handle)
    // A message that became due in transit has no recall handle.
    let near = ''
    for (let seconds = 1; !near && seconds < 60; seconds *= 2)
      near = (await fixture.send({ deliverAt: inSeconds(seconds) }))[0]!.handle
    assert.deepEqual(new Set(bodiesOf(await fixture.push([]))), new Set(['0']))
    await assert.rejects(recall(near), /too late/)
  },

  async transactional(fixture) {
    const received = await fixture.push([{ end: 'commit' }, { end: 'rollback' }])
    assert.deepEqual(bodiesOf(received), ['0'])
  },

  async 'check-back'(fixture) {
    const received = await fixture.push(
      times(4, (i) => ({ end: 'never', ...(i % 2 === 0 ? commits : rollsBack) })),
    )
    assert.deepEqual(bodiesOf(received).toSorted(), ['0', '2'])
  },

  async tags(fixture) {
    const received = await fixture.push([{ tag: 'A' }, { tag: 'C' }, {}, { tag: 'B' }], 'A||B')
    assert.deepEqual(bodiesOf(received).toSorted(), ['0', '3'])
  },

  async retry(fixture) {
    const received = await fixture.push([{ properties: { fails: '2' } }, {}])
    assert.deepEqual(attemptsOf(received).toSorted(), ['0#1', '0#2', '0#3', '1#1'])
    const [first, second, third] = received.filter(({ body }) => body === '0').map(({ at }) => at)
    // The retry delays are one and two seconds, minus jitter.
    assert.ok(second! - first! > 790 && third! - second! > 1590)
  },

  async 'dead letter'(fixture) {
    const consumer = await fixture.open('push')
    const deadLetterConsumer = await fixture.open('simple', {
      group: 'undertaker',
      filters: { [`%DLQ%${fixture.group}`]: '*' },
    })
    for (const maxAttempts of [2, 3]) {
      await fixture.operate('subscribe', { maxAttempts })
      const [sent] = await fixture.send({ properties: { fails: '99' } })
      await fixture.operate('finish')
      assert.equal((await consumer.received()).length, maxAttempts)
      assert.equal((await deadLetterConsumer.receive())[0]?.id, sent!.id)
    }
  },

  async renewal(fixture) {
    const consumer = await fixture.open('simple')
    await fixture.send({}, {}, {})
    const [renewed, forgotten, done] = await consumer.receive(3, 10_000)
    await consumer.renew(renewed!, 120_000)
    await consumer.ack([done!])
    const again = await consumer.receive()
    assert.deepEqual(attemptsOf(again), ['1#2'])
    await assert.rejects(consumer.ack([forgotten!]), /40013/)
    await consumer.ack([renewed!, ...again])
    await fixture.operate('finish')
    await consumer.ask('close')
  },

  async 'a large body'(fixture) {
    // The Node client's limit of 4 MiB includes the message's metadata.
    const repeat = 2 ** 20 - 256
    const [received] = await fixture.push([{ body: 'abcd', repeat }])
    assert.ok(received?.body === 'abcd'.repeat(repeat))
  },

  async 'wrong secret'(fixture) {
    const send = async () =>
      (await fixture.open('producer', { secret: 'wrong' })).ask('send', {
        topic: fixture.topic,
        body: 'a',
      })
    // The Python client reports the reason only in its log.
    await assert.rejects(send, /secret key is wrong|failed to fetch topic:/)
  },

  async 'a SQL filter'(fixture) {
    const filter = "TAGS = 'A' AND price BETWEEN 10 AND 20 OR missing = 'x'"
    const consumer = await fixture.open('push', {
      isSql: true,
      filters: { [fixture.topic]: filter },
    })
    const priced = ['9', '20', 'many'].map((price) => ({ tag: 'A', properties: { price } }))
    await fixture.send(...priced, { tag: 'B', properties: { price: '10' } }, { tag: 'A' })
    await fixture.operate('finish')
    assert.deepEqual(bodiesOf(await consumer.received()), ['1'])
  },

  async 'a SQL filter with order'(fixture) {
    const filters = { [fixture.topic]: 'price BETWEEN 1 AND 2' }
    const consumer = await fixture.open('push', { isSql: true, filters })
    await fixture.send(
      ...times(8, (i) => ({ orderKey: 'ada', properties: { price: String(i % 4) } })),
    )
    await fixture.operate('finish')
    assert.deepEqual(bodiesOf(await consumer.received()), ['1', '2', '5', '6'])
  },

  async 'a bad SQL filter is refused with its position'(fixture) {
    const sql = { isSql: true, filters: { [fixture.topic]: 'a != 1' } }
    const receive = async () => (await fixture.open('simple', sql)).receive()
    await assert.rejects(receive, /invalid at position 3/)
  },

  async 'to and from Settee'(fixture) {
    const back = fixture.next()
    const { http } = (await fixture.operate('listeners')) as { http: string }
    const seen = Promise.withResolvers<Message>()
    const doubling = consume(
      topic<{ cents: number }>(fixture.topic),
      fromContext((ctx) => {
        const { send } = producer(ctx)
        return async ({ cents }, message) => {
          await send(topic(back.topic), { cents: 2 * cents }, full)
          seen.resolve(message)
        }
      }),
    )
    const app = await createApp({ name: 'double' })
      .use(queueSettings)
      .use(doubling)
      .start({ env: { SETTEE_URL: http } })
    try {
      const [sent] = await fixture.send({
        body: '{"cents":21}',
        tag: 'paid',
        properties: { traceparent },
      })
      await fixture.operate('finish', { group: 'double' })
      const { id, tag } = await seen.promise
      assert.deepEqual([id, tag], [sent!.id, 'paid'])
      const [answer] = await back.push([])
      assert.partialDeepStrictEqual(answer, { ...full, body: '{"cents":42}' })
      assert.match(answer!.properties['traceparent']!, /^00-a{32}-/)
    } finally {
      await app.stop()
    }
  },
}

/** Each of these scenarios has its own queue. */
export const restartScenarios: Scenarios = {
  async "a service's token as the access key"(fixture) {
    const accessKey = (await fixture.operate('createToken', { service: 'order' })) as string
    await fixture.operate('allowOnly', { service: 'other' })
    const producer = await fixture.open('producer', { accessKey, secret: 'unused' })
    const consumer = await fixture.open('push', { accessKey, secret: 'unused' })
    const send = () => producer.ask('send', { topic: fixture.topic, body: 'a' })
    await assert.rejects(send(), /"order".*send/)
    await fixture.operate('allowOnly', { service: 'order' })
    await send()
    assert.deepEqual(attemptsOf(await consumer.received(1)), ['a#1'])
  },
  async 'kill and restart of the server'(fixture) {
    const other = fixture.next()
    const [push, simple] = await Promise.all([fixture.open('push'), other.open('simple')])
    await fixture.send({ body: 'done' })
    await fixture.operate('finish')
    await fixture.send(
      { body: 'held', orderKey: 'a', properties: { holds: 'yes' } },
      { body: 'next', orderKey: 'a' },
    )
    await push.received(2)
    await other.send({})
    const held = await simple.receive()
    await fixture.send({ body: 'half', end: 'never', ...commits })
    await fixture.queue.restart()
    await push.ask('letGo')
    // The Node clients of a process share one connection. A new client fails to start while that
    // connection is still in its reconnect backoff.
    await eventually('the simple consumer is back', () => succeeds(simple.ack(held)))
    // A producer that does not know the transaction, as after a crash of the application.
    await fixture.open('producer')
    await fixture.operate('finish')
    assert.deepEqual(attemptsOf(await push.received()).toSorted(), ['half#1', 'next#1'])
    assert.partialDeepStrictEqual(await other.operate('finish'), { delivered: 1, acknowledged: 1 })
    await eventually('the producer is back', () => succeeds(fixture.send({ body: 'later' })))
    assert.deepEqual(attemptsOf(await push.received(1)), ['later#1'])
  },
}

function succeeds(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  )
}
