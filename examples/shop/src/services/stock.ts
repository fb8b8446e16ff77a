/** Manages the stock. Its database writes join the caller's global transaction automatically. */
import { randomUUID } from 'node:crypto'
import { createApp, defineSettings, fromContext, serve, settingsOf } from 'settee'
import { stockContract, type Deduction } from '../contracts.ts'
import { openDatabase } from '../database.ts'
import type { Queries } from '../queries.ts'
import { shopError } from '../errors.ts'

/** Each restock has a random key, so the audit would detect one that was booked twice. */
export const stockSchema = `
  CREATE TABLE stock (
    product_id VARCHAR(64) NOT NULL PRIMARY KEY,
    price INTEGER NOT NULL,
    quantity INTEGER NOT NULL
  );
  CREATE TABLE stock_movements (
    order_id VARCHAR(64) NOT NULL PRIMARY KEY,
    product_id VARCHAR(64) NOT NULL,
    quantity INTEGER NOT NULL
  );
  CREATE TABLE restocks (
    restock_id VARCHAR(64) NOT NULL PRIMARY KEY,
    order_id VARCHAR(64) NOT NULL,
    quantity INTEGER NOT NULL
  )`

const shop = defineSettings('shop', {
  sale: { type: 'boolean', default: false, summary: 'Reduces all prices by 10 %.' },
})

export const stock = createApp({ name: 'stock' })
  .use(shop)
  .use(
    serve(
      stockContract,
      fromContext((ctx) => {
        const database = openDatabase(ctx, { respectGlobalLocks: true })
        const settings = settingsOf(ctx, shop)

        async function quote(from: Queries, productId: string) {
          const { rows } = await from.query('SELECT price FROM stock WHERE product_id = $1', [
            productId,
          ])
          if (rows[0] === undefined)
            throw shopError('SHOP_OUT_OF_STOCK', `product "${productId}" does not exist`)
          const price = Number(rows[0]['price'])
          return { price: settings.sale ? Math.round(price * 0.9) : price }
        }

        const deduct = ({ orderId, productId, quantity }: Deduction) =>
          database.transaction(async (local) => {
            const { rowCount } = await local.query(
              'UPDATE stock SET quantity = quantity - $1 WHERE product_id = $2 AND quantity >= $1',
              [quantity, productId],
            )
            if (rowCount !== 1) {
              throw shopError(
                'SHOP_OUT_OF_STOCK',
                `fewer than ${quantity} of "${productId}" are in stock`,
              )
            }
            await local.query('INSERT INTO stock_movements VALUES ($1, $2, $3)', [
              orderId,
              productId,
              quantity,
            ])
            return quote(local, productId)
          })

        const restock = ({ orderId, productId, quantity }: Deduction) =>
          database.transaction(async (local) => {
            await local.query('UPDATE stock SET quantity = quantity + $1 WHERE product_id = $2', [
              quantity,
              productId,
            ])
            await local.query('INSERT INTO restocks VALUES ($1, $2, $3)', [
              randomUUID(),
              orderId,
              quantity,
            ])
          })

        // Quotes and purchases share one rate limit per product. The rule is in
        // deploy/settings/stock.json.
        return {
          quote: (request) =>
            ctx.guard('product', () => quote(database, request.productId), { request }),
          deduct: (request) => ctx.guard('product', () => deduct(request), { request }),
          restock,
        }
      }),
    ),
  )

if (import.meta.main) await stock.run()
