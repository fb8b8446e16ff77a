/** Takes orders. The global transaction begins and ends in this service. */
import {
  client,
  createApp,
  fromContext,
  producer,
  serve,
  transactions,
  withBusinessKey,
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

export const orderSchema = `
  CREATE TABLE orders (
    order_id VARCHAR(64) NOT NULL PRIMARY KEY,
    user_id VARCHAR(64) NOT NULL,
    product_id VARCHAR(64) NOT NULL,
    quantity INTEGER NOT NULL,
    amount INTEGER NOT NULL,
    xid VARCHAR(128) NOT NULL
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
      const database = openDatabase(ctx, { respectGlobalLocks: true })
      const stock = client(ctx, stockContract)
      const account = client(ctx, accountContract)
      const points = awardsPoints ? applicationClient(ctx, 'points') : undefined
      const { send } = producer(ctx)

      async function purchase({ orderId, userId, productId, quantity, paymentDelayMs }: Purchase) {
        ctx.log.info(`user "${userId}" orders ${quantity} of "${productId}"`, { userId, productId })
        const { price } = await stock.deduct({ orderId, productId, quantity })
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
      }
    }),
  ),
)

if (import.meta.main) await order.run()
