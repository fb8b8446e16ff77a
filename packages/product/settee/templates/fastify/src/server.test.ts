/** Tests the application with a real PostgreSQL and an in-memory control plane. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { eq } from 'drizzle-orm'
import { resourceOf } from 'settee'
import { startPostgres, testApp } from 'settee/testing'
import { app } from './app.ts'
import { database } from './db/database.ts'
import { orders, products, shipments } from './db/schema.ts'
import { buildServer } from './server.ts'

const postgres = await startPostgres()
process.env['DATABASE_URL'] = postgres.url
const tested = await testApp(app, { nondeterminism: 'fail' })
const server = await buildServer({ context: tested.app.context })
const db = resourceOf(tested.app.context, database)

after(async () => {
  await server.close()
  await tested.stop().finally(() => postgres.stop())
})

function placeOrder(body: object) {
  return server.inject({ method: 'POST', url: '/orders', body })
}

async function stockOf(sku: string): Promise<number | undefined> {
  const [product] = await db.select().from(products).where(eq(products.sku, sku))
  return product?.stock
}

test('a declined payment restores the stock and removes the order', async () => {
  const response = await placeOrder({ sku: 'cup', quantity: 2, card: 'expired' })
  assert.equal(response.statusCode, 402)
  assert.equal(response.json().error.code, 'SHOP_PAYMENT_DECLINED')
  assert.equal(await stockOf('cup'), 20)
  assert.equal(await db.$count(orders, eq(orders.sku, 'cup')), 0)
})

test('a paid order is stored and shipped', async () => {
  const response = await placeOrder({ sku: 'tea', quantity: 2, card: 'valid' })
  assert.equal(response.statusCode, 201)
  const { id } = response.json()
  assert.equal(await stockOf('tea'), 98)
  assert.deepEqual(await db.select().from(orders), [{ id, sku: 'tea', quantity: 2 }])

  // The test controls the clock. The declined order is not shipped.
  await tested.advance(5000)
  assert.deepEqual(await db.select({ id: shipments.orderId }).from(shipments), [{ id }])
})

test('an order above the stock, or with a negative quantity, is refused', async () => {
  const response = await placeOrder({ sku: 'cup', quantity: 21, card: 'valid' })
  assert.equal(response.statusCode, 409)
  assert.equal(response.json().error.code, 'SHOP_OUT_OF_STOCK')
  assert.equal((await placeOrder({ sku: 'cup', quantity: -1, card: 'valid' })).statusCode, 400)
  assert.equal(await stockOf('cup'), 20)
})

test('the application reports that it is ready', async () => {
  assert.equal((await server.inject('/actuator/readiness')).statusCode, 200)
})
