/** The example code that the empty list shows. */
export const transactionSnippet: string = `import { at } from '@settee/at/postgres'
import { fromContext } from '@settee/boot'
import { serve } from '@settee/rpc'
import { transactions } from '@settee/tx'

serve(orderContract, fromContext((ctx) => {
  const tx = transactions(ctx)
  const pool = at(tx, new pg.Pool())
  return {
    place: (order) =>
      tx.run({ name: 'purchase' }, async () => {
        await pool.query('INSERT INTO orders VALUES ($1)', [order.id])
        await account.debit(order)
      }),
  }
}))`
