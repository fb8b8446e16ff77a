/** Takes orders. The global transaction begins and ends in this service. */
import { client, createApp, fromContext, http, serve, transactions, withBusinessKey } from 'settee'
import { inventoryContract, ordersContract, type Order } from './contracts.ts'
import { openDatabase } from './database.ts'

const schema = `
  CREATE TABLE IF NOT EXISTS orders (
    order_id TEXT NOT NULL PRIMARY KEY,
    pieces INTEGER NOT NULL
  )`

export const orders = createApp({ name: 'orders' }).use(
  serve(
    ordersContract,
    fromContext((ctx) => {
      const tx = transactions(ctx)
      const database = openDatabase(ctx, 'orders', schema)
      const inventory = client(ctx, inventoryContract)

      async function place({ orderId, lines }: Order): Promise<{ pieces: number }> {
        const pieces = lines.reduce((sum, { quantity }) => sum + quantity, 0)
        await database.query('INSERT INTO orders VALUES ($1, $2)', [orderId, pieces])
        for (const line of lines) await inventory.reserve({ orderId, ...line })
        return { pieces }
      }

      return {
        place: (order) =>
          // The business key lets `npx settee find order-2` show everything that belongs to the
          // order.
          withBusinessKey(order.orderId, () =>
            // If `place` throws, the changes in this database and in the inventory's are rolled back.
            tx.run({ name: 'place order', timeoutMs: 8000 }, () => place(order)),
          ),
      }
    }),
  ),
)

// The HTTP port answers the probes of kubernetes.yaml. Port 0 is any free port.
if (import.meta.main) await orders.use(http({ port: 0 })).run()
