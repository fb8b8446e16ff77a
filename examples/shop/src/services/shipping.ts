/** Ships each order. A message may be delivered twice, but the barrier runs its work only once. */
import { barrier, consume, createApp, fromContext, orchestrate, sagas } from 'settee'
import { orders } from '../contracts.ts'
import { openDatabase } from '../database.ts'
import { printLabel } from '../printer.ts'
import { delivery } from './delivery.ts'
import { invoiceBook } from './invoices.ts'
import { itemReturn, orderReturn } from './returns.ts'
import { settlement } from './settlement.ts'

/**
 * No primary key, so the audit would detect a duplicate. `batch` is the job run that settles the
 * row.
 */
export const shippingSchema = `
  CREATE TABLE shipments (
    order_id VARCHAR(64) NOT NULL,
    user_id VARCHAR(64) NOT NULL,
    seller_id INTEGER NOT NULL,
    amount INTEGER NOT NULL,
    batch VARCHAR(255)
  )`

export const shipping = createApp({ name: 'shipping' })
  .use(settlement)
  .use(orchestrate(delivery))
  .use(orchestrate(orderReturn))
  .use(orchestrate(itemReturn))
  .use(orchestrate(invoiceBook))
  .use(
    consume(
      orders,
      fromContext((ctx) => {
        const once = barrier(openDatabase(ctx))
        const { start } = sagas(ctx)
        return async ({ orderId, userId, sellerId, amount }, message) => {
          await once(message, {
            sql: 'INSERT INTO shipments VALUES ($1, $2, $3, $4, NULL)',
            values: [orderId, userId, sellerId, amount],
          })
          // Starting a saga is idempotent per id.
          await start(delivery, undefined, { id: orderId })
          await printLabel(message.signal)
        }
      }),
    ),
  )

if (import.meta.main) await shipping.run()
