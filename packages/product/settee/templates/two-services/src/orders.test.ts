/** `npm test`: runs both services and an in-memory control plane in one process. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { testApp } from 'settee/testing'
import { ordersContract } from './contracts.ts'

process.env['DATA_DIR'] = mkdtempSync(join(tmpdir(), 'orders-test-'))
const { orders } = await import('./orders.ts')
const { inventory } = await import('./inventory.ts')

test('an order that cannot be filled is rolled back', async () => {
  await using tested = await testApp(orders, { nondeterminism: 'fail' })
  await tested.add(inventory)
  const shop = tested.client(ordersContract)
  const lines = [{ sku: 'tea', quantity: 2 }]
  assert.deepEqual(await shop.place({ orderId: 'a', lines }), { pieces: 2 })
  const tooMuch = [...lines, { sku: 'cup', quantity: 50 }]
  await assert.rejects(shop.place({ orderId: 'b', lines: tooMuch }), { code: 'SHOP_OUT_OF_STOCK' })
  // The same order id works again, because the failed attempt left no rows.
  assert.deepEqual(await shop.place({ orderId: 'b', lines }), { pieces: 2 })
})
