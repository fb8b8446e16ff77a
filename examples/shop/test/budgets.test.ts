// Needs its own process: it sets DATABASE_URL, and counts the frames of all connections.
/**
 * Limits the flushes, round trips and SQL statements of everyday operations, one at a time. The
 * counts omit what a timer does for many operations at once: heartbeats and the AT clean-up.
 */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { client, consume, createApp, defineSaga, defineWorkflow, job, jobs } from 'settee'
import { orchestrate, producer, sagas, schedule, topic, transactions, workflows } from 'settee'
import { callApi } from '../src/call-api.ts'
import { orderContract } from '../src/contracts.ts'
import { openDatabase } from '../src/database.ts'
import { createDatabases } from '../src/databases.ts'
import { openCardBank } from '../src/external/card-bank.ts'
import { openFakeService } from '../src/external/fake-service.ts'
import { seedSql } from '../src/purchases.ts'
import { account } from '../src/services/account.ts'
import { arrived, delivery } from '../src/services/delivery.ts'
import { mail } from '../src/services/mail.ts'
import { order } from '../src/services/order.ts'
import { shipping } from '../src/services/shipping.ts'
import { stock } from '../src/services/stock.ts'
import { StepCounter, type Operation, type Steps } from './support/step-counter.ts'

// prettier-ignore
const budgets = {
  'an empty transaction':       { flushes:  2, roundTrips:  2, statements:  0 },
  'two AT branches':            { flushes:  4, roundTrips:  6, statements:  4 },
  'the same with a trigger':    { flushes:  4, roundTrips: 10, statements: 10 },
  'a job':                      { flushes:  1, roundTrips:  3, statements:  0 },
  'a saga of three steps':      { flushes:  4, roundTrips:  4, statements:  0 },
  'a workflow of three steps':  { flushes:  4, roundTrips:  4, statements:  0 },
  'a message in a transaction': { flushes:  3, roundTrips:  4, statements:  0 },
  'a purchase':                 { flushes: 12, roundTrips: 40, statements: 23 },
} satisfies Record<string, Steps>

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const postgres = stack.adopt(await sharePostgres(), (one) => one.stop())
const databases = await createDatabases(postgres.url, createTemporaryFolder(stack), seedSql)
stack.defer(() => databases.close())
const bookings = new Map<string, true>()
const couriers = await openFakeService(bookings, true, (_verb, id) => bookings.set(id, true) && 204)
process.env['COURIERS_URL'] = stack.use(couriers).url
process.env['BANK_URL'] = stack.use(await openCardBank(true)).url

const counter = await StepCounter.start(stack, postgres.port)
for (const [name, app] of [
  ['stock', stock],
  ['account', account],
  ['order', order],
  ['shipping', shipping],
] as const) {
  process.env['DATABASE_URL'] = counter.countedUrlOf(databases.urlOf(name))
  await counter.startApp(app)
}
await counter.startApp(mail)

const handled = new Set<number>()
const news = topic<number>('news')
const events = topic<number>('events')
const task = job<number>('task')
const step = { run: () => 1, compensate() {} }
const saga = defineSaga('three').step('first', step).step('second', step).step('third', step)
const workflow = defineWorkflow('three', async (flow) => {
  for (const name of ['first', 'second', 'third']) await flow.step(name, () => 1)
})
const { context: ctx } = await counter.startApp(
  createApp({ name: 'buyer' })
    .use(consume(news, (number) => handled.add(number)))
    .use(consume(events, (number) => handled.add(number), { concurrency: 1 }))
    .use(schedule(task, {}, ({ payload }) => void handled.add(payload)))
    .use(orchestrate(saga))
    .use(orchestrate(workflow)),
)
const tx = transactions(ctx)
process.env['DATABASE_URL'] = counter.countedUrlOf(databases.urlOf('stock'))
const database = openDatabase(ctx)
await databases.query('stock', 'CREATE TABLE plain_stock (LIKE stock INCLUDING ALL)')
await databases.query('stock', 'INSERT INTO plain_stock SELECT * FROM stock')
const restock = (table: string) => () =>
  tx.run({ name: 'restock' }, async () => {
    const text = `UPDATE ${table} SET quantity = quantity + 1 WHERE product_id = $1`
    await database.query(text, ['product-1'])
    await database.query(text, ['product-2'])
  })
const [{ enqueue }, { send }, orders] = [jobs(ctx), producer(ctx), client(ctx, orderContract)]

const operations: Record<keyof typeof budgets, Operation> = {
  'an empty transaction': () => tx.run({ name: 'empty' }, async () => {}),
  'two AT branches': restock('plain_stock'),
  'the same with a trigger': restock('stock'),
  async 'a job'(number) {
    await enqueue(task, number)
    await until(() => handled.has(number))
  },
  async 'a saga of three steps'() {
    const { start, result } = sagas(ctx)
    await result(saga, (await start(saga, undefined)).id)
  },
  async 'a workflow of three steps'() {
    const { start, result } = workflows(ctx)
    await result(workflow, (await start(workflow, undefined)).id)
  },
  async 'a message in a transaction'(number) {
    await tx.run({ name: 'announce' }, () => send(news, number))
    await until(() => handled.has(number))
  },
  async 'a purchase'(number) {
    const orderId = `order-${number}`
    const ids = { orderId, userId: 'user-1', productId: 'product-3' }
    await orders.purchase({ ...ids, quantity: 1, paymentDelayMs: 0 })
    await until(() => bookings.has(orderId))
    await counter.waitForConsumers()
    await counter.waitUntilQuiet()
    await sagas(ctx).signal(delivery, orderId, arrived, { name: 'Ada' })
    const sent = `SELECT 1 FROM parcel_scans WHERE order_id = '${orderId}' AND scan = 'sent'`
    await counter.waitUntilQuiet()
    await until(async () => (await databases.query('shipping', sent)).length === 1)
  },
}

for (const [name, budget] of Object.entries(budgets)) {
  test(`${name} stays within its budget, and never waits for the clock`, async (t) => {
    const steps = await counter.count(operations[name as keyof typeof budgets])
    t.diagnostic(`${name}: ${JSON.stringify(steps)}`)
    for (const kind of ['flushes', 'roundTrips', 'statements'] as const) {
      assert.ok(steps[kind] <= budget[kind], `${steps[kind]} ${kind} instead of ${budget[kind]}`)
      assert.equal(steps[kind] > 0, budget[kind] > 0, `no ${kind} were counted`)
    }
  })
}

test('a consumer with one slot never waits for a lingering acknowledgement', async () => {
  const numbers = Array.from({ length: 12 }, (_, i) => -1 - i)
  await Promise.all(
    numbers.map((number) => send(events, number, number < -6 ? { orderKey: 'ada' } : {})),
  )
  await until(() => numbers.every((number) => handled.has(number)))
})

test('the admin API shows an acknowledgement only after its flush', async () => {
  await send(news, 0)
  await counter.waitForConsumers()
  await counter.waitUntilQuiet()
  const flushCount = counter.countFlushes()
  await callApi(counter.url, 'mq/lag')
  assert.equal(counter.countFlushes(), flushCount + 1)
})
