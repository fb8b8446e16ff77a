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
    quantity INTEGER NOT NULL,
    updated_at TIMESTAMP(3) NULL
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
  );
  CREATE TABLE carts (
    cart_id VARCHAR(64) NOT NULL PRIMARY KEY
  );
  CREATE TABLE cart_options (
    cart_id VARCHAR(64) NOT NULL,
    name VARCHAR(64) NOT NULL,
    PRIMARY KEY (cart_id, name),
    FOREIGN KEY (cart_id) REFERENCES carts (cart_id) ON DELETE CASCADE
  );
  CREATE TABLE checkouts (
    order_id VARCHAR(64) NOT NULL PRIMARY KEY,
    cart_id VARCHAR(64) NOT NULL
  )`

/** The trigger that sets `stock.updated_at`, in each SQL dialect. */
export const stockTriggers = {
  sqlite: `
    CREATE TRIGGER set_updated_at AFTER UPDATE ON stock BEGIN
      UPDATE stock SET updated_at = datetime('subsec') WHERE product_id = NEW.product_id;
    END`,
  postgres: `
    CREATE FUNCTION set_updated_at() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN NEW.updated_at = now(); RETURN NEW; END';
    CREATE TRIGGER set_updated_at BEFORE UPDATE ON stock
      FOR EACH ROW EXECUTE FUNCTION set_updated_at()`,
  mysql: `
    CREATE TRIGGER set_updated_at BEFORE UPDATE ON stock
      FOR EACH ROW SET NEW.updated_at = NOW(3)`,
} as const

const shop = defineSettings('shop', {
  sale: { type: 'boolean', default: false, summary: 'Reduces all prices by 10 %.' },
})

export const stock = createApp({ name: 'stock' })
  .use(shop)
  .use(
    serve(
      stockContract,
      fromContext((ctx) => {
        const database = openDatabase(ctx)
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

        const deduct = ({ orderId, productId, quantity, cartId }: Deduction) =>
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
            if (cartId) await checkOut(local, cartId, orderId)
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

/** The database deletes the cart's options too, and a global rollback restores them. */
async function checkOut(local: Queries, cartId: string, orderId: string): Promise<void> {
  const { rowCount } = await local.query('DELETE FROM carts WHERE cart_id = $1', [cartId])
  if (rowCount === 1) await local.query('INSERT INTO checkouts VALUES ($1, $2)', [orderId, cartId])
}

if (import.meta.main) await stock.run()
