import assert from 'node:assert/strict'
import { test } from 'node:test'
import { transactions } from '@settee/tx'
import { consume, topic } from '../index.ts'
import { QueueMonitor } from '../admin/queue-monitor.ts'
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
    SETTEE_MQ_TOO_LARGE: () => send(orders, 'x'.repeat(4 * 2 ** 20)),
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

test('a transaction sends messages of 4 MiB, also while the queue refuses them', async (t) => {
  const { send, start, until, during, plane, ctx } = await startQueueFixture(t)
  await during(send(topic('other'), 0))
  plane.context.settings.apply({ 'mq.max-topics': '1' })
  const bodies = ['a', '"', 'c'].map((text) => text.padEnd(4 * 2 ** 20 - 3, 'x'))
  await during(
    transactions(ctx).run({ name: 'pay' }, () =>
      Promise.all(bodies.map((body) => send(orders, body, { orderKey: 'ada' }))),
    ),
  )
  plane.context.settings.apply({})
  const seen: unknown[] = []
  await start(
    'mail',
    consume(orders, (body) => seen.push(body)),
  )
  await until(() => seen.length === bodies.length)
  assert.ok(bodies.every((body, index) => body === seen[index]))
})

test('a duplicate send is reported, also inside a transaction', async (t) => {
  const { send, ctx, during, until, broker } = await startQueueFixture(t)
  const isDuplicate = async (id: string, body: number) =>
    (await send(orders, body, { id })).isDuplicate ?? false
  assert.deepEqual([await isDuplicate('a', 1), await isDuplicate('a', 1)], [false, true])
  const results = await during(
    transactions(ctx).run({ name: 'pay' }, async () => [
      await isDuplicate('a', 1),
      await isDuplicate('b', 4),
      await isDuplicate('b', 4),
    ]),
  )
  assert.deepEqual(results, [true, false, true])
  await until(() => broker.topicOf('orders').end === 2)
  await assert.rejects(send(orders, 6, { properties: new Map() as never }), /plain object/)
})

test('an id with other content is refused, and rolls a transaction back', async (t) => {
  const { send, ctx, during, pass, broker } = await startQueueFixture(t)
  const conflict = { code: 'SETTEE_ID_CONFLICT', message: /"[ab]" .* topic "orders"/ }
  await send(orders, { status: 'paid', cents: 5 }, { id: 'a' })
  assert.ok((await send(orders, { cents: 5, status: 'paid' }, { id: 'a' })).isDuplicate)
  await assert.rejects(send(orders, { status: 'refunded', cents: 5 }, { id: 'a' }), conflict)
  for (const other of [{ tag: 'x' }, { orderKey: 'x' }, { properties: { x: 'y' } }])
    await assert.rejects(
      send(orders, { status: 'paid', cents: 5 }, { id: 'a', ...other }),
      conflict,
    )
  for (const id of ['a', 'b']) {
    const work = () => send(orders, 1, { id: 'b' }).then(() => send(orders, 2, { id }))
    await assert.rejects(during(transactions(ctx).run({ name: 'pay' }, work)), conflict)
  }
  await pass(2000)
  assert.equal(broker.topicOf('orders').end, 1)
})

test('a repeated handler sends each of its messages once, also equal and delayed ones', async (t) => {
  const { send, start, until, pass, broker } = await startQueueFixture(t)
  const refunds = topic<unknown>('refunds')
  const handles = new Set<string>()
  let attempts = 0
  const handle = async (): Promise<void> => {
    await send(refunds, { cents: 5, at: Date.now() })
    await send(refunds, { cents: 5, at: Date.now() })
    handles.add((await send(refunds, 'remind', { delayMs: 60_000 })).recallHandle)
    if (++attempts < 3) throw new Error('the mail server does not answer')
  }
  await start('returns', consume(orders, handle))
  await send(orders, 1)
  await until(() => attempts === 3)
  await pass(1000)
  assert.deepEqual(
    [broker.topicOf('refunds').end, broker.state.delayed.size, handles.size],
    [2, 1, 1],
  )
  await send(orders, 1)
  await until(() => broker.topicOf('refunds').end === 4)
})

test('each instance of a broadcast consumer sends its own messages', async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  for (const _ of [1, 2])
    await start(
      'cache',
      consume(orders, () => send(topic('evicted'), 'done'), { broadcast: true }),
    )
  await send(orders, 1)
  await until(() => broker.state.topics.get('evicted')?.end === 2)
})

test('a mistake in a handler makes its message a dead letter at once', async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  const monitor = new QueueMonitor(broker)
  let id = 'taken'
  await send(topic('refunds'), 'first', { id })
  const handle = () =>
    send(topic('refunds'), 'second', { id }).catch((cause: unknown) => {
      throw new Error('the refund failed', { cause })
    })
  await start('returns', consume(orders, handle))
  await send(orders, 1)
  await until(() => broker.state.subscriptionOf('orders', 'returns')?.totals.failed === 1)
  assert.match(
    monitor.incidents()[0]!.message,
    /1 dead letter .* \(SETTEE_ID_CONFLICT: the id "taken"/,
  )
  id = 'free'
  await broker.admin.endDead('orders', 'returns', 'revived')
  await until(() => broker.subscriptionOf('orders', 'returns').lag === 0)
  assert.deepEqual([broker.topicOf('refunds').end, monitor.incidents()], [2, []])
})
