/** Audits the changes that the stock database makes by itself: a cascade and a trigger. */
import type { Databases } from './databases.ts'
import { cartIds, cartOptions } from './purchases.ts'

export interface StockAudit {
  readonly checkoutCount: number
  /** Up to ten carts that are neither complete nor removed by exactly one committed order. */
  readonly wrongCarts: readonly string[]
  readonly soldProductCount: number
  /** Up to ten products that were sold, but whose `updated_at` the trigger has not set. */
  readonly unstampedProducts: readonly string[]
}

export async function auditStock(databases: Databases): Promise<StockAudit> {
  const rows = await databases.query(
    'stock',
    `SELECT cart_id, 'cart' AS item FROM carts
     UNION ALL SELECT cart_id, name FROM cart_options
     UNION ALL SELECT cart_id, CASE WHEN quantity IS NULL THEN 'unpaid checkout' ELSE 'checkout' END
       FROM checkouts LEFT JOIN stock_movements USING (order_id)`,
  )
  const rowsByCart = Map.groupBy(rows, (row) => row['cart_id'])
  const complete = ['cart', ...cartOptions].toSorted().join(' + ')
  const wrongCarts = cartIds.flatMap((id) => {
    const items = rowsByCart.get(id)?.map((row) => String(row['item'])) ?? ['lost']
    const found = items.toSorted().join(' + ')
    return found === complete || found === 'checkout' ? [] : `${id} (${found})`
  })
  const soldProducts = await databases.query(
    'stock',
    'SELECT * FROM stock WHERE product_id IN (SELECT product_id FROM stock_movements)',
  )
  const unstamped = soldProducts.filter((row) => row['updated_at'] === null)
  return {
    checkoutCount: rows.filter((row) => row['item'] === 'checkout').length,
    wrongCarts: wrongCarts.slice(0, 10),
    soldProductCount: soldProducts.length,
    unstampedProducts: unstamped.slice(0, 10).map((row) => String(row['product_id'])),
  }
}
