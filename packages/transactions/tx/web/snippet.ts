/** The example code that the empty list shows. It is a complete program. */
export const transactionSnippet: string = `import { DatabaseSync } from 'node:sqlite'
import { createApp, defineContract, fromContext, method, serve, transactions } from 'settee'
import { at } from 'settee/at/sqlite'

const contract = defineContract('shop.Order', { place: method<{ id: string }, void>() })
const database = new DatabaseSync('orders.sqlite')
database.exec('CREATE TABLE IF NOT EXISTS orders (id TEXT PRIMARY KEY)')

const orders = serve(contract, fromContext((ctx) => {
  const tx = transactions(ctx)
  const pool = at(tx, database)
  return {
    place: ({ id }) =>
      tx.run({ name: 'purchase' }, async () => {
        await pool.query('INSERT INTO orders VALUES (?)', [id])
      }),
  }
}))
await createApp({ name: 'order' }).use(orders).run()`
