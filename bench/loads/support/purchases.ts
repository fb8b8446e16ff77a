/** The purchases that the benchmark `shop` makes, with peers and with `--against`. */
import type { Shop, ShopOptions } from '@settee/example-shop/shop'

/** So many products and users exist that purchases rarely wait for each other's locks. */
export const rowCount = 1000
const firstRow = 1000

export const shopOptions: Omit<ShopOptions, 'db' | 'onProgress'> = {
  isCalm: true,
  purchaseTimeoutMs: 30_000,
  ports: { http: 0, tx: 0, registry: 0, observe: 0 },
}

export async function addRows({ databases }: Shop): Promise<void> {
  const rows = `FROM generate_series(${firstRow}, ${firstRow + rowCount - 1}) AS i`
  await databases.query('stock', `INSERT INTO stock SELECT 'product-' || i, 100, 1e6 ${rows}`)
  await databases.query('account', `INSERT INTO accounts SELECT 'user-' || i, 1e8 ${rows}`)
}

export function buy({ orders }: Shop, purchase: number): Promise<unknown> {
  const row = firstRow + (purchase % rowCount)
  const ids = { orderId: `order-${purchase}`, userId: `user-${row}`, productId: `product-${row}` }
  return orders.purchase({ ...ids, quantity: 1, paymentDelayMs: 0 })
}
