/** The TypeScript service. It has a branch in each purchase, and ships the committed orders. */
import type { TestDatabase } from '@settee/interop/databases'
import pg from 'pg'
import { barrier, consume, createApp, defineContract, defineResource, fromContext } from 'settee'
import { method, producer, resourceOf, serveHttp, topic, transactions } from 'settee'
import { at } from 'settee/at/postgres'
import * as v from 'valibot'

const orderSchema = v.object({
  id: v.string(),
  sku: v.string(),
  quantity: v.number(),
  budget: v.number(),
})
export type Order = v.InferOutput<typeof orderSchema>

const stockContract = defineContract('shop.Stock', {
  deduct: method<Order, void>({
    http: 'POST /deductions',
    request: orderSchema,
    timeoutMs: 120_000,
  }),
})

/** @param afterDeduction delays the response, when both services have changed their databases. */
export function createStockService(
  { host, port, user, password, name }: TestDatabase,
  afterDeduction: (order: Order) => Promise<void> | undefined,
) {
  const database = defineResource({
    name: 'database',
    create(ctx) {
      const pool = new pg.Pool({ host, port, user, password, database: name })
      pool.on('error', (error) => ctx.log.warn(error))
      return at(transactions(ctx), pool)
    },
    stop: (pool) => pool.end(),
  })
  const handlers = fromContext((ctx) => {
    const [pool, { send }] = [resourceOf(ctx, database), producer(ctx)]
    return {
      async deduct(order: Order): Promise<void> {
        const { id, sku, quantity } = order
        await pool.transaction(async (local) => {
          await local.query('UPDATE stock SET count = count - $1 WHERE sku = $2', [quantity, sku])
          await local.query('INSERT INTO deductions VALUES ($1, $2, $3)', [id, sku, quantity])
        })
        await send(topic<Order>('deductions'), order)
        await afterDeduction(order)
      },
    }
  })
  const ship = consume(
    topic<Order>('orders'),
    fromContext((ctx) => {
      const once = barrier(resourceOf(ctx, database))
      // The key is the order, because a send that Java repeats may become a second message.
      return ({ id }) => once(id, (db) => db.query('INSERT INTO shipments VALUES ($1)', [id]))
    }),
  )
  return createApp({ name: 'stock' })
    .use(serveHttp(stockContract, handlers, { trustsCaller: true }))
    .use(ship)
}
