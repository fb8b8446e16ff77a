/** Takes orders and returns. Their global transactions begin and end in this service. */
import {
  client,
  createApp,
  fromContext,
  producer,
  serve,
  transactions,
  withBusinessKey,
  workflows,
  type Workflows,
} from 'settee'
import { applicationClient } from 'settee/runtime'
import {
  accountContract,
  orderContract,
  orders,
  sellerOf,
  stockContract,
  type Purchase,
} from '../contracts.ts'
import { openDatabase } from '../database.ts'
import { shopError } from '../errors.ts'
import type { Database } from '../queries.ts'
import { orderReturn } from './returns.ts'

export const orderSchema = `
  CREATE TABLE orders (
    order_id VARCHAR(64) NOT NULL PRIMARY KEY,
    user_id VARCHAR(64) NOT NULL,
    product_id VARCHAR(64) NOT NULL,
    quantity INTEGER NOT NULL,
    amount INTEGER NOT NULL,
    xid VARCHAR(128) NOT NULL
  );
  CREATE TABLE order_returns (
    order_id VARCHAR(64) NOT NULL PRIMARY KEY
  )`

/** The transaction timeout in ms. A purchase that takes longer is rolled back. */
const timeoutMs = Number(process.env['PURCHASE_TIMEOUT_MS'] ?? 4000)

/** Whether the shop runs with `--python`. */
const awardsPoints = process.env['AWARDS_POINTS'] === 'true'

export const order = createApp({ name: 'order' }).use(
  serve(
    orderContract,
    fromContext((ctx) => {
      const tx = transactions(ctx)
      const database = openDatabase(ctx)
      const stock = client(ctx, stockContract)
      const account = client(ctx, accountContract)
      const points = awardsPoints ? applicationClient(ctx, 'points') : undefined
      const { send } = producer(ctx)
      const { start } = workflows(ctx)

      async function purchase(request: Purchase) {
        const { orderId, userId, productId, quantity, cartId, paymentDelayMs } = request
        ctx.log.info(`user "${userId}" orders ${quantity} of "${productId}"`, { userId, productId })
        const { price } = await stock.deduct({ orderId, productId, quantity, cartId })
        const amount = price * quantity
        await database.query('INSERT INTO orders VALUES ($1, $2, $3, $4, $5, $6)', [
          orderId,
          userId,
          productId,
          quantity,
          amount,
          // With the xid, an operator can look up the order's transaction in the console.
          tx.currentXid(),
        ])
        // The message is delivered only if the transaction commits, so it is discarded if the
        // payment below fails.
        await send(orders, { orderId, userId, sellerId: sellerOf(productId), amount })
        // This route is the try of a TCC action, so the points count only if the payment succeeds.
        await points?.invoke({
          path: '/points/reserve',
          body: JSON.stringify({ orderId, userId, amount }),
          timeoutMs: 10_000,
        })
        await account.debit({ orderId, userId, amount, delayMs: paymentDelayMs })
        ctx.log.info(`user "${userId}" paid ${amount} cents`, { userId, amount })
        return { amount }
      }
      return {
        purchase: (request) =>
          // The business key lets `settee find` show everything that belongs to the order.
          withBusinessKey(request.orderId, () =>
            tx.run({ name: 'purchase', timeoutMs }, () => purchase(request)),
          ),
        announceReturn: ({ orderId }) =>
          withBusinessKey(orderId, () =>
            tx.run({ name: 'return' }, () => announceReturn(start, database, orderId)),
          ),
      }
    }),
  ),
)

/** Runs in a global transaction, so the workflow starts if and only if the row is committed. */
async function announceReturn(
  start: Workflows['start'],
  database: Database,
  orderId: string,
): Promise<{ itemCount: number }> {
  const { rows } = await database.query('SELECT * FROM orders WHERE order_id = $1', [orderId])
  const [row] = rows
  if (row === undefined) throw shopError('SHOP_NO_ORDER', `order "${orderId}" does not exist`)
  const itemCount = Number(row['quantity'])
  const item = {
    orderId,
    userId: String(row['user_id']),
    productId: String(row['product_id']),
    price: Number(row['amount']) / itemCount,
  }
  await database.query('INSERT INTO order_returns VALUES ($1)', [orderId])
  await start(orderReturn, { item, itemCount }, { id: orderId })
  return { itemCount }
}

if (import.meta.main) await order.run()
