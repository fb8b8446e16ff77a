/** Tests the application with a real PostgreSQL and an in-memory control plane. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { INestApplication } from '@nestjs/common'
import { Test } from '@nestjs/testing'
import { SetteeTestingModule } from 'settee/nestjs/testing'
import { startPostgres, type TemporaryPostgres } from 'settee/testing'
import { DataSource } from 'typeorm'
import { AppModule } from './app.module'
import { migrate } from './database/migrate'
import { Order } from './orders/order.entity'
import { Product } from './orders/product.entity'
import { Shipment } from './shipping/shipment.entity'

let postgres: TemporaryPostgres
let app: INestApplication
let source: DataSource

before(async () => {
  postgres = await startPostgres()
  process.env.DATABASE_URL = postgres.url
  await migrate()
  const imports = [AppModule, SetteeTestingModule.forRoot({ nondeterminism: 'fail' })]
  app = (await Test.createTestingModule({ imports }).compile()).createNestApplication()
  await app.listen(0, '127.0.0.1')
  source = app.get(DataSource)
})

after(async () => {
  await app?.close()
  await postgres?.stop()
})

async function placeOrder(order: object) {
  const response = await fetch(`${await app.getUrl()}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(order),
  })
  const body = (await response.json()) as { id?: string; error?: { code: string } }
  return { status: response.status, body }
}

async function stockOf(sku: string): Promise<number> {
  return (await source.manager.findOneByOrFail(Product, { sku })).stock
}

test('a declined payment restores the stock and removes the order', async () => {
  const { status, body } = await placeOrder({ sku: 'cup', quantity: 2, card: 'expired' })
  assert.deepEqual([status, body.error?.code], [402, 'SHOP_PAYMENT_DECLINED'])
  assert.equal(await stockOf('cup'), 20)
  assert.equal(await source.manager.countBy(Order, { sku: 'cup' }), 0)
})

test('a paid order is stored and shipped', { timeout: 60_000 }, async ({ signal }) => {
  const { status, body } = await placeOrder({ sku: 'tea', quantity: 2, card: 'valid' })
  assert.equal(status, 201)
  assert.equal(await stockOf('tea'), 98)
  assert.equal((await source.manager.findOneByOrFail(Order, { id: body.id })).quantity, 2)

  while (!(await source.manager.existsBy(Shipment, { orderId: body.id }))) {
    await sleep(20, undefined, { signal })
  }
  assert.equal(await source.manager.count(Shipment), 1, 'the declined order is not shipped')
})

test('an order above the stock, or with a negative quantity, is refused', async () => {
  const { status, body } = await placeOrder({ sku: 'cup', quantity: 21, card: 'valid' })
  assert.deepEqual([status, body.error?.code], [409, 'SHOP_OUT_OF_STOCK'])
  assert.equal((await placeOrder({ sku: 'cup', quantity: -1, card: 'valid' })).status, 400)
  assert.equal(await stockOf('cup'), 20)
})

test('more concurrent orders than the pool has connections all succeed', async () => {
  const order = { sku: 'cup', quantity: 1, card: 'valid' }
  const responses = await Promise.all(Array.from({ length: 12 }, () => placeOrder(order)))
  assert.deepEqual(new Set(responses.map(({ status }) => status)), new Set([201]))
  assert.equal(await stockOf('cup'), 8)
})

test('the application reports that it is ready', async () => {
  assert.equal((await fetch(`${await app.getUrl()}/actuator/readiness`)).status, 200)
})

test('the migrations match the entities', async () => {
  assert.deepEqual((await source.driver.createSchemaBuilder().log()).upQueries, [])
})
