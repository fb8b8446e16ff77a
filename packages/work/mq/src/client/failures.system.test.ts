/**
 * Producers and consumers under failures: a full topic, a slow disk, a stop during a transaction.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineModule } from '@settee/boot'
import { transactions } from '@settee/tx'
import { defineBranch } from '@settee/tx/internal/resource'
import * as v from 'valibot'
import { consume, producer, topic, type Message } from '../index.ts'
import { startQueueFixture } from '../../test/support/client-fixture.ts'

const orders = topic<unknown>('orders')
const mails = topic<unknown>('mails')

test('a full topic blocks neither commits nor the messages of other topics', async (t) => {
  const { send, during, broker, ctx, plane, clock, lines } = await startQueueFixture(t)
  const commit = (work: () => Promise<unknown>) => transactions(ctx).run({ name: 'pay' }, work)
  await during(commit(() => send(orders, 0)))
  plane.context.settings.apply({ 'mq.max-topics': '1' })
  for (let n = 0; n < 8; n++) {
    const startMs = clock.now()
    // The last two wait behind a message that has not failed itself.
    await during(commit(() => send(mails, n, { orderKey: `user-${Math.min(n, 5)}` })))
    assert.ok(clock.now() - startMs < 500, `commit ${n} has waited ${clock.now() - startMs} ms`)
  }
  await during(commit(() => send(orders, 1)))
  assert.equal(broker.topicOf('orders').end, 2)
  assert.doesNotMatch(lines.join(), /are succeeding again/)
})

test('messages of one order key do not overtake each other while the disk is behind', async (t) => {
  const { send, start, until, during, broker } = await startQueueFixture(t)
  await during(send(mails, 'connects'))
  Object.assign(broker.store.limits, { maxUnflushedBytes: 1000 })
  const numbers = Array.from({ length: 200 }, (_, n) => n)
  const filler = (n: number): string => 'x'.repeat(n % 8 === 0 ? 2 ** 20 : 900)
  await during(Promise.all(numbers.map((n) => send(orders, [n, filler(n)], { orderKey: 'ada' }))))
  const seen: unknown[] = []
  await start(
    'mail',
    consume(topic<unknown[]>('orders'), ([n]) => seen.push(n)),
  )
  await until(() => seen.length === numbers.length)
  assert.deepEqual(seen, numbers)
})

test('a transaction for which a stop waits still sends its message', async (t) => {
  const { start, during, pass, broker } = await startQueueFixture(t)
  const app = await start(
    'batch',
    defineModule({
      name: 'job',
      summary: '',
      create(ctx) {
        transactions(ctx)
        producer(ctx)
        return {}
      },
    }),
  )
  const { promise: mayEnd, resolve } = Promise.withResolvers<void>()
  const { send } = producer(app.context)
  await send(orders, 0)
  const committed = transactions(app.context).run({ name: 'pay' }, () =>
    mayEnd.then(() => send(orders, 1)),
  )
  const stopped = app.stop()
  await pass(500)
  resolve()
  await during(Promise.all([committed, stopped]))
  assert.equal(broker.topicOf('orders').end, 2)
})

test('the consumers of an application drain concurrently, and all release their messages in time', async (t) => {
  const { send, start, until, during, lines } = await startQueueFixture(t)
  const held: Message[] = []
  const modules = ['a', 'b', 'c'].map((group) =>
    consume(orders, (_, message) => new Promise(() => held.push(message)), { group }),
  )
  await send(orders, 1)
  const app = await start('mail', ...modules)
  await until(() => held.length === 3)
  await during(app.stop())
  assert.doesNotMatch(lines.join(), /had not stopped/)
  assert.ok(held.every(({ signal }) => signal.aborted))
})

test('for an invalid body, the log and the stored reason name the field but not its value', async (t) => {
  const { send, start, until, broker, lines } = await startQueueFixture(t)
  await send(orders, { card: '4111-s3cret' })
  await start(
    'mail',
    consume(topic('orders', { schema: v.object({ card: v.number() }) }), () => {}),
  )
  const reason = () => broker.state.subscriptionOf('orders', 'mail')?.taskAt(0)?.reason
  await until(reason)
  assert.match(reason()!, /body\.card/)
  assert.doesNotMatch([reason(), ...lines].join(), /s3cret/)
})

test('dead letters of two topics with the same id have different idempotency keys, and name their origin', async (t) => {
  const { send, start, until } = await startQueueFixture(t)
  const dead: Message[] = []
  for (const one of [orders, mails]) await send(one, 1, { id: 'order-42' })
  await start(
    'mail',
    ...[orders, mails].map((one) => consume(one, () => assert.fail(), { maxAttempts: 1 })),
    consume(topic('%DLQ%mail'), (_, message) => dead.push(message)),
  )
  await until(() => dead.length === 2)
  assert.notEqual(dead[0]!.idempotencyKey, dead[1]!.idempotencyKey)
  assert.deepEqual(dead.map(({ originTopic }) => originTopic).toSorted(), ['mails', 'orders'])
})

test('with any settings, the queue keeps space for the snapshot that lets it remove segments', async (t) => {
  const { broker, plane } = await startQueueFixture(t)
  plane.context.settings.apply({ 'mq.min-free': '0' })
  assert.equal(broker.store.limits.minFreeBytes, 2 * broker.store.limits.segmentBytes)
})

test('a rollback waits neither for a full topic nor for a stopped sender', async (t) => {
  const { start, during, ctx, plane, clock, broker } = await startQueueFixture(t)
  const participant = await start('stock')
  const { send } = producer(participant.context)
  const tx = transactions(ctx)
  let cancelCount = 0
  const hold = defineBranch(tx, { name: 'seat', confirm() {}, cancel: () => cancelCount++ })
  await during(send(orders, 0))
  plane.context.settings.apply({ 'mq.max-topics': '1' })
  for (let n = 0; n < 12; n++) await during(tx.run({ name: 'pay' }, () => send(mails, n)))
  for (const [i, meanwhile] of [async () => {}, () => participant.stop()].entries()) {
    let failedMs = 0
    const run = tx.run({ name: 'pay' }, async () => {
      await hold({})
      await send(mails, 'never')
      await meanwhile()
      failedMs = clock.now()
      throw new Error('no money')
    })
    await assert.rejects(during(run))
    assert.deepEqual([cancelCount, clock.now() - failedMs < 1000], [i + 1, true])
  }
  assert.equal(broker.state.topics.has('mails'), false)
})

test('a producer that is created within a request sends nothing in a transaction', async (t) => {
  const { start, during } = await startQueueFixture(t)
  const { context: ctx } = await start('late')
  await assert.rejects(
    during(transactions(ctx).run({ name: 'pay' }, () => producer(ctx).send(orders, 1))),
    { code: 'SETTEE_MQ_UNSUPPORTED', message: /when the application starts/ },
  )
  await during(producer(ctx).send(orders, 2))
})
