/** The audit must detect a cascade that is half undone, and a trigger that has not run. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createDatabases } from '../src/databases.ts'
import { seedSql } from '../src/purchases.ts'
import { auditStock } from '../src/stock-audit.ts'

const steps = {
  deduct: "UPDATE stock SET quantity = 1 WHERE product_id = 'product-1'",
  move: "INSERT INTO stock_movements VALUES ('a', 'product-1', 1)",
  remove: "DELETE FROM carts WHERE cart_id = 'cart-1'",
  checkOut: "INSERT INTO checkouts VALUES ('a', 'cart-1')",
  restoreParent: "INSERT INTO carts VALUES ('cart-1')",
}

for (const [names, ...wrong] of [
  [['deduct', 'move', 'remove', 'checkOut']],
  [['remove'], 'cart-1 (lost)'],
  [['remove', 'restoreParent'], 'cart-1 (cart)'],
  [['remove', 'checkOut'], 'cart-1 (unpaid checkout)'],
  [['deduct', 'move', 'checkOut'], 'cart-1 (cart + checkout + gift wrap + greeting card)'],
  [['move'], 'product-1'],
] as const) {
  test(`after ${names.join(', ')} the audit finds ${wrong[0] ?? 'nothing'}`, async (t) => {
    const databases = await createDatabases('sqlite', createTemporaryFolder(t), seedSql)
    for (const name of names) await databases.query('stock', steps[name])
    const { wrongCarts, unstampedProducts } = await auditStock(databases)
    assert.deepEqual([...wrongCarts, ...unstampedProducts], wrong)
  })
}
