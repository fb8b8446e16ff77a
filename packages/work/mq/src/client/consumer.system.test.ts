import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineModule } from '@settee/boot'
import {
  currentBusinessKey,
  currentContext,
  openGuard,
  SetteeError,
  withBusinessKey,
} from '@settee/kit'
import { transactions } from '@settee/tx'
import * as v from 'valibot'
import { consume, topic, type ConsumeOptions, type Message } from '../index.ts'
import { startQueueFixture } from '../../test/support/client-fixture.ts'

const orders = topic<unknown>('orders')

/** A consumer whose handlers finish when the test releases them. */
function holder(options?: ConsumeOptions) {
  const held: { message: Message; end: () => void }[] = []
  const module = consume(
    orders,
    (_, message) => new Promise<void>((end) => held.push({ message, end })),
    options,
  )
  return { held, module }
}

test('a consumer holds no more messages than its concurrency, however long its handlers take', async (t) => {
  const { send, start, until, pass, broker } = await startQueueFixture(t)
  const [first, second] = [holder({ concurrency: 2 }), holder()]
  for (const n of [1, 2, 3]) await send(orders, n)
  await start('mail', first.module)
  await until(() => first.held.length === 2)
  await start('mail', second.module)
  await pass(70_000)
  assert.deepEqual([first.held.length, second.held.length], [2, 1])
  for (const { end } of [...first.held, ...second.held]) end()
  await until(() => broker.subscriptionOf('orders', 'mail').lag === 0)
})

test('a hanging handler is aborted, its attempts count, and its late result is ignored', async (t) => {
  const { send, start, until, pass, broker } = await startQueueFixture(t)
  const { held, module } = holder({ timeoutMs: 2000, maxAttempts: 2, concurrency: 1 })
  await send(orders, 1)
  await start('mail', module)
  await until(() => held.length === 2)
  assert.equal((held[0]!.message.signal.reason as SetteeError).code, 'SETTEE_MQ_TIMEOUT')
  held[0]!.end()
  await pass(5000)
  assert.match(
    broker.subscriptionOf('orders', 'mail').leases.dead.get(0)!.reason,
    /timeoutMs of 2000/,
  )
})

test('the signal of a handler aborts when its lease is lost', async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  const { held, module } = holder()
  await send(orders, 1)
  await start('mail', module)
  await until(() => held.length === 1)
  await broker.admin.seek('orders', 'mail', 'skipped', 1)
  const { signal } = held[0]!.message
  await until(() => signal.aborted)
  assert.equal((signal.reason as SetteeError).code, 'SETTEE_MQ_LEASE_LOST')
})

test('a stop waits for handlers, and releases unfinished messages without counting an attempt', async (t) => {
  const { send, start, until, during, pass } = await startQueueFixture(t)
  const [first, second] = [holder(), holder()]
  await send(orders, 1)
  const stuck = await send(orders, 2)
  const app = await start('mail', first.module)
  await until(() => first.held.length === 2)
  const stopped = app.stop()
  await pass(3000)
  const late = await send(orders, 3)
  first.held[0]!.end()
  await during(stopped)
  assert.deepEqual(
    first.held.map(({ message }) => message.signal.aborted),
    [false, true],
  )
  await start('mail', second.module)
  await until(() => second.held.length === 2)
  assert.deepEqual(
    second.held.map(({ message }) => [message.id, message.attempt]),
    [
      [stuck.id, 1],
      [late.id, 1],
    ],
  )
})

test('an idle consumer stops without waiting for a timer, even if the queue is unreachable', async (t) => {
  const { start, until, during, broker, plane, lines } = await startQueueFixture(t)
  const apps = [
    await start('a', holder().module),
    await start(
      'b',
      consume(orders, () => {}),
    ),
  ]
  await until(() => broker.state.subscriptions.size === 2)
  await apps[0]!.stop()
  await during(plane.stop())
  await until(() => lines.some((line) => line.startsWith('the queue cannot be reached')))
  await apps[1]!.stop()
})

test('an invalid body is not sent, and an unreadable one becomes a dead letter at once, which its key may pass', async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  const strict = topic('orders', { schema: v.object({ cents: v.bigint() }) })
  await assert.rejects(send(strict, { cents: 1 as never }), { code: 'SETTEE_MQ_BAD_BODY' })
  await send(topic('orders', { format: 'bytes' }), Buffer.of(34, 0xff, 34), { orderKey: 'ada' })
  await send(strict, { cents: 5n }, { orderKey: 'ada' })
  const seen: unknown[] = []
  await start(
    'mail',
    consume(strict, (body) => seen.push(body), { onDeadLetter: 'continue' }),
  )
  await until(() => seen.length > 0)
  assert.deepEqual(seen, [{ cents: 5n }])
  const [unreadable] = broker.subscriptionOf('orders', 'mail').leases.dead.values()
  assert.match(`${unreadable!.attempt} ${unreadable!.reason}`, /^1 .*cannot be read as json/)
})

test("a dead letter has the root cause, and none of a statement's values", async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  const cause = new Error('Failed query: insert into t values ($1)\nparams: 4111', {
    cause: new Error('duplicate key'),
  })
  let hasRun = false
  const store = (): never => {
    hasRun = true
    throw new Error('not stored', { cause })
  }
  await start('mail', consume(orders, store, { maxAttempts: 1 }))
  await send(orders, 1)
  const deadLetters = () => [...broker.subscriptionOf('orders', 'mail').leases.dead.values()]
  await until(() => hasRun && deadLetters().length > 0)
  assert.equal(deadLetters()[0]!.reason, 'not stored: duplicate key')
})

test('a handler has the business key of its own message, and no transaction', async (t) => {
  const { send, start, until, ctx } = await startQueueFixture(t)
  const seen: unknown[] = []
  const module = consume(orders, () => seen.push([currentBusinessKey(), currentContext().xid]))
  await withBusinessKey('order-1', () =>
    transactions(ctx).run({ name: 'pay' }, () => send(orders, 1)),
  )
  await send(orders, 2)
  await withBusinessKey('of the start', () => start('mail', module))
  await until(() => seen.length === 2)
  assert.deepEqual(seen, [
    ['order-1', undefined],
    [undefined, undefined],
  ])
})

test('a message that a rate limit rejects does not use up an attempt', async (t) => {
  const { send, start, until } = await startQueueFixture(t)
  let refusalCount = 0
  const around: typeof openGuard.around = (_resource, _direction, handle) => (request, call) =>
    refusalCount++ < 3
      ? Promise.reject(new SetteeError('SETTEE_GUARD_REFUSED', false, ''))
      : handle(request, call)
  const guard = Object.assign(openGuard.bind(undefined), { around })
  const { held, module } = holder({ maxAttempts: 1 })
  await send(orders, 1)
  await start(
    'mail',
    defineModule({ name: 'guard', summary: '', create: () => ({ guard }) }),
    module,
  )
  await until(() => held.length === 1)
  assert.deepEqual([refusalCount, held[0]!.message.attempt], [4, 1])
})

test('a new version with other tags gets them while the old one runs', async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  const [old, next] = [holder({ tags: ['paid'] }), holder({ tags: ['paid', 'refunded'] })]
  await start('mail', old.module)
  await until(() => broker.state.subscriptions.size === 1)
  await start('mail', next.module)
  await until(() => broker.subscriptionOf('orders', 'mail').policy.tags.length === 2)
  await send(orders, 1, { tag: 'refunded' })
  await until(() => next.held.length === 1)
  assert.equal(old.held.length, 0)
  next.held[0]!.end()
})

test('a handler past its timeout keeps its order key from all processes, and is an incident', async (t) => {
  const { send, start, until, pass, plane } = await startQueueFixture(t)
  const first = holder({ timeoutMs: 2000, concurrency: 1 })
  const second = holder()
  const kinds = () =>
    plane.context.modules
      .flatMap(({ instance }) => instance.incidents?.() ?? [])
      .map((one) => one.kind)
  await send(orders, 1, { orderKey: 'ada', id: 'a1' })
  await send(orders, 2, { orderKey: 'ada', id: 'a2' })
  await send(orders, 3, { orderKey: 'bob', id: 'b1' })
  await start('mail', first.module)
  await until(() => first.held.length === 2)
  assert.deepEqual([first.held[0]!.message.signal.aborted, first.held[1]!.message.id], [true, 'b1'])
  first.held[1]!.end()
  await start('mail', second.module)
  await until(() => kinds().includes('overdue'))
  assert.deepEqual([first.held.length, second.held.length], [2, 0])
  first.held[0]!.end()
  const later = () => [...first.held.slice(2), ...second.held]
  await until(() => later().length === 1)
  assert.deepEqual([later()[0]!.message.id, later()[0]!.message.attempt], ['a1', 2])
  later()[0]!.end()
  await pass(200)
  assert.equal(kinds().includes('overdue'), false)
})

test('after a lost lease, the next message of an order key waits for the handler that still runs', async (t) => {
  const { send, start, until, pass, broker } = await startQueueFixture(t)
  const { held, module } = holder()
  for (const n of [1, 2]) await send(orders, n, { orderKey: 'ada' })
  await start('mail', module)
  await until(() => held.length === 1)
  await broker.admin.seek('orders', 'mail', 'skipped', 1)
  await until(() => held[0]!.message.signal.aborted)
  await pass(3000)
  assert.deepEqual(
    [held.length, broker.subscriptionOf('orders', 'mail').leases.leased.size],
    [1, 1],
  )
  held[0]!.end()
  await until(() => held.length === 2)
  held[1]!.end()
})

test('mistakes that would silently lose messages are errors', async (t) => {
  const { send, start, until, lines, broker } = await startQueueFixture(t)
  await assert.rejects(start('mail', holder().module, holder().module), /consumed twice/)
  await assert.rejects(start('shop.mail', holder().module), /pass consume\(\) a \{ group \}/)
  await assert.rejects(send('orders' as never, 1), /pass topic\('orders'\)/)
  await assert.rejects(send(topic('a'), 1, { delayMs: '1d' as never }), /number of milliseconds/)
  for (const options of [
    { tags: 'paid' },
    { tags: ['*'] },
    { from: 'new' },
    { retries: 3 },
    { concurrency: 0 },
  ]) {
    assert.throws(() => holder(options as never), { code: 'SETTEE_MQ_BAD_OPTION' })
  }
  await send(orders, 1)
  await start(
    'mail',
    consume(orders, (_ctx) => () => {}),
  )
  await until(() => lines.some((line) => line.includes('fromContext((ctx) => handler)')))
  assert.equal(broker.subscriptionOf('orders', 'mail').lag, 1)
})

test('a renamed application waits beside its former self, and then handles each message once', async (t) => {
  const { send, start, until, during, pass, lines } = await startQueueFixture(t)
  const keys: string[] = []
  const version = (options = {}) =>
    consume(orders, (_, one) => keys.push(one.idempotencyKey), options)
  const former = await start('billing', version())
  await send(orders, 1, { id: 'first' })
  await until(() => keys.length === 1)
  await start('books', version())
  await until(() => lines.some((line) => /"books" is on hold.*group: 'billing'/.test(line)))
  await during(former.stop())
  await send(orders, 2, { id: 'second' })
  await pass(5000)
  await start('books', version({ group: 'billing' }))
  await until(() => keys.length === 2)
  assert.deepEqual(keys, ['orders/billing/first', 'orders/billing/second'])
})
