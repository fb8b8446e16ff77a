/** Manages the stock. Its database writes join the caller's global transaction automatically. */
import { createApp, fromContext, http, serve } from 'settee'
import { inventoryContract, shopError } from './contracts.ts'
import { openDatabase } from './database.ts'

const schema = `
  CREATE TABLE IF NOT EXISTS stock (
    sku TEXT NOT NULL PRIMARY KEY,
    quantity INTEGER NOT NULL
  );
  CREATE TABLE IF NOT EXISTS reservations (
    order_id TEXT NOT NULL,
    sku TEXT NOT NULL,
    quantity INTEGER NOT NULL,
    PRIMARY KEY (order_id, sku)
  );
  INSERT OR IGNORE INTO stock VALUES ('tea', 1000), ('cup', 20)`

export const inventory = createApp({ name: 'inventory' }).use(
  serve(
    inventoryContract,
    fromContext((ctx) => {
      const database = openDatabase(ctx, 'inventory', schema)
      return {
        reserve: ({ orderId, sku, quantity }) =>
          // This local transaction becomes one branch of the global transaction.
          database.transaction(async (local) => {
            const { rowCount } = await local.query(
              'UPDATE stock SET quantity = quantity - $1 WHERE sku = $2 AND quantity >= $1',
              [quantity, sku],
            )
            const { rows } = await local.query<{ quantity: number }>(
              'SELECT quantity FROM stock WHERE sku = $1',
              [sku],
            )
            const left = rows[0]?.quantity ?? 0
            if (rowCount !== 1) {
              throw shopError(
                'SHOP_OUT_OF_STOCK',
                `not enough "${sku}": ${quantity} ordered, ${left} left`,
              )
            }
            await local.query('INSERT INTO reservations VALUES ($1, $2, $3)', [
              orderId,
              sku,
              quantity,
            ])
            return { left }
          }),
      }
    }),
  ),
)

// The HTTP port answers the probes of kubernetes.yaml. Port 0 is any free port.
if (import.meta.main) await inventory.use(http({ port: 0 })).run()
