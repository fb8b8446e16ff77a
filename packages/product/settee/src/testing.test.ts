import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { at } from '@settee/at/sqlite'
import { createApp, fromContext } from '@settee/boot'
import { sleep } from '@settee/kit'
import { client, defineContract, method, serve } from '@settee/rpc'
import { transactions } from '@settee/tx'
import { consume, producer, topic, type Message } from './index.ts'
import { testApp } from './testing.ts'

const stockContract = defineContract('test.Stock', {
  take: method<{ count: number }, { left: number }>(),
})
const orderContract = defineContract('test.Orders', {
  place: method<{ count: number; isPaid: boolean }, { left: number }>({ timeoutMs: 600_000 }),
})

const items = new DatabaseSync(':memory:')
items.exec(
  'CREATE TABLE items (id INTEGER PRIMARY KEY, count INTEGER); INSERT INTO items VALUES (1, 10)',
)
const countItems = (): unknown => items.prepare('SELECT count FROM items').get()!['count']

const stock = createApp({ name: 'stock' }).use(
  serve(
    stockContract,
    fromContext((ctx) => {
      const pool = at(transactions(ctx), items, { resourceId: 'items' })
      return {
        async take({ count }) {
          await pool.query('UPDATE items SET count = count - $1 WHERE id = 1', [count])
          return { left: Number(countItems()) }
        },
      }
    }),
  ),
)

const orders = createApp({ name: 'orders' }).use(
  serve(
    orderContract,
    fromContext((ctx) => {
      const tx = transactions(ctx)
      const stockClient = client(ctx, stockContract)
      return {
        place: ({ count, isPaid }) =>
          tx.run({ name: 'order', timeoutMs: 60_000 }, async () => {
            const taken = await stockClient.take({ count })
            if (!isPaid) await sleep(120_000, ctx.clock)
            return taken
          }),
      }
    }),
  ),
)

test('an application runs in a test with the applications that it calls, on a manual clock', async () => {
  await using tested = await testApp(orders)
  await tested.add(stock)
  const api = tested.client(orderContract)
  assert.deepEqual(await api.place({ count: 3, isPaid: true }), { left: 7 })
  const unpaid = api.place({ count: 4, isPaid: false })
  while (countItems() !== 3) await new Promise(setImmediate)
  const refused = assert.rejects(unpaid, { code: 'SETTEE_TX_ROLLED_BACK' })
  await tested.advance(121_000)
  await refused
  while (countItems() !== 7) await new Promise(setImmediate)
})

test('a clock jump of a month delivers a delayed message, and the retry still waits for its backoff', async () => {
  const monthMs = 30 * 86_400_000
  const reminders = topic<string>('reminders')
  const seen: string[] = []
  const remind = (user: string, { attempt }: Message): void => {
    seen.push(`${user} ${attempt}`)
    if (attempt === 1) throw new Error('no line')
  }
  const mail = createApp({ name: 'mail' }).use(
    consume(reminders, remind, { backoff: { minMs: 10_000 } }),
  )
  await using tested = await testApp(mail)
  const dueAt = tested.clock.now() + monthMs
  await producer(tested.app.context).send(reminders, 'ada', { delayMs: monthMs })
  await tested.jump(monthMs - 1)
  assert.equal(seen.length, 0)
  await tested.jump(1)
  assert.equal(tested.clock.now(), dueAt)
  assert.deepEqual(seen, ['ada 1'])
  await tested.advance(15_000)
  assert.deepEqual(seen, ['ada 1', 'ada 2'])
})

test('a filter and a broadcast get a delayed message as soon as the clock has jumped', async () => {
  const prices = topic<string>('prices')
  const seen: string[] = []
  const filter = "zone = 'eu'"
  const shop = createApp({ name: 'shop' })
    .use(consume(prices, (price) => seen.push(`group ${price}`), { filter }))
    .use(
      consume(prices, (price) => seen.push(`each ${price}`), { group: 'cache', broadcast: true }),
    )
  await using tested = await testApp(shop)
  for (const zone of ['eu', 'us'])
    await producer(tested.app.context).send(prices, zone, {
      delayMs: 3_600_000,
      properties: { zone },
    })
  await tested.jump(3_600_000)
  assert.deepEqual(seen.toSorted(), ['each eu', 'each us', 'group eu'])
})
