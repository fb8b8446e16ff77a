import assert from 'node:assert/strict'
import { test } from 'node:test'
import { transactions } from '@settee/tx'
import { consume, topic } from '../index.ts'
import { startQueueFixture } from '../../test/support/client-fixture.ts'

const orders = topic<unknown>('orders')

test('an invalid message is rejected before it is sent', async (t) => {
  const { send, broker } = await startQueueFixture(t)
  const refusals = [
    [undefined, {}, 'BAD_OPTION'],
    [() => {}, {}, 'BAD_BODY'],
    ['x'.repeat(4 * 2 ** 20), {}, 'TOO_LARGE'],
    [1, { properties: { note: '€'.repeat(6000) } }, 'TOO_LARGE'],
    [1, { properties: { count: 1 } }, 'BAD_OPTION'],
    [1, { delay: 5 }, 'BAD_OPTION'],
    [1, { delayMs: Number.NaN }, 'BAD_OPTION'],
    [1, { delayMs: '5s' }, 'BAD_OPTION'],
    [1, { deliverAt: new Date('soon') }, 'BAD_OPTION'],
    [1, { delayMs: 5, deliverAt: new Date() }, 'BAD_OPTION'],
    [1, { delayMs: 5, orderKey: 'ada' }, 'BAD_OPTION'],
    [1, { orderKey: 42 }, 'BAD_OPTION'],
    [1, { keys: 'order-42' }, 'BAD_OPTION'],
    [1, { id: '' }, 'BAD_OPTION'],
  ] as const
  for (const [body, options, code] of refusals) {
    await assert.rejects(send(orders, body, options as never), { code: `SETTEE_MQ_${code}` })
  }
  const large = send(topic('orders', { format: 'bytes' }), Buffer.alloc(200e6))
  await assert.rejects(large, { code: 'SETTEE_MQ_TOO_LARGE', message: /limit is 4194304/ })
  assert.equal(broker.state.topics.size, 0)
})

test('concurrent sends keep their order, and the bodies that they had at the call', async (t) => {
  const { send, start, until, during } = await startQueueFixture(t)
  const body = { n: 0 }
  const numbers = Array.from({ length: 6000 }, (_, n) => n)
  await send(topic('first'), 'connects')
  await during(Promise.all(numbers.map((n) => send(orders, Object.assign(body, { n })))))
  const seen: number[] = []
  await start(
    'mail',
    consume(topic<typeof body>('orders'), ({ n }) => seen.push(n), { concurrency: 500 }),
  )
  await until(() => seen.length === numbers.length)
  assert.deepEqual(seen, numbers)
})

test('transactions commit while the queue is full, and their messages follow in order', async (t) => {
  const { send, start, until, pass, broker, ctx, plane } = await startQueueFixture(t)
  const seen: unknown[] = []
  await send(topic('first'), 'connects')
  plane.context.settings.apply({ 'mq.max-topics': '1' })
  await assert.rejects(send(orders, 0), { code: 'SETTEE_MQ_FULL' })
  const numbers = Array.from({ length: 12 }, (_, n) => n)
  for (let n = 0; n < numbers.length; n += 2) {
    await transactions(ctx).run({ name: 'pay' }, async () => {
      await send(orders, n, { orderKey: 'ada' })
      await send(orders, n + 1, { orderKey: 'ada' })
    })
  }
  await pass(3000)
  assert.equal(broker.state.topics.has('orders'), false)
  plane.context.settings.apply({})
  await start(
    'mail',
    consume(orders, (n) => seen.push(n)),
  )
  await until(() => seen.length === numbers.length)
  assert.deepEqual(seen, numbers)
})

test('a message that cannot be sent rolls back its transaction, with the other messages', async (t) => {
  const { send, recall, pass, broker, ctx } = await startQueueFixture(t)
  const tx = transactions(ctx)
  const { recallHandle } = await send(orders, 0, { delayMs: 10 * 365 * 86_400_000 })
  const mistakes = {
    SETTEE_MQ_TOO_LARGE: () => send(orders, 'x'.repeat(45 * 1024)),
    SETTEE_MQ_UNSUPPORTED: () => recall(orders, recallHandle),
    SETTEE_TX_NOT_AWAITED: () => void send(orders, 2),
  }
  for (const [code, mistake] of Object.entries(mistakes)) {
    await assert.rejects(
      tx.run({ name: 'pay' }, () => send(orders, 1).then<unknown>(mistake)),
      { code },
    )
  }
  await tx.run({ name: 'pay' }, () => send(orders, 'x'.repeat(43 * 1024)))
  await pass(2000)
  assert.equal(broker.topicOf('orders').end, 1)
  assert.equal(await recall(orders, recallHandle), true)
})

test('a duplicate send is reported, also inside a transaction', async (t) => {
  const { send, ctx, during, until, broker } = await startQueueFixture(t)
  const isDuplicate = async (id: string, body: number) =>
    (await send(orders, body, { id })).isDuplicate ?? false
  assert.deepEqual([await isDuplicate('a', 1), await isDuplicate('a', 2)], [false, true])
  const results = await during(
    transactions(ctx).run({ name: 'pay' }, async () => [
      await isDuplicate('a', 3),
      await isDuplicate('b', 4),
      await isDuplicate('b', 5),
    ]),
  )
  assert.deepEqual(results, [true, false, true])
  await until(() => broker.topicOf('orders').end === 2)
  await assert.rejects(send(orders, 6, { properties: new Map() as never }), /plain object/)
})
