import { consume, fromContext, resourceOf, topic } from 'settee'
import { database } from './database.ts'

export const orderPaid = topic<{ readonly orderId: string }>('order-paid')

export const receipts = consume(
  orderPaid,
  fromContext((ctx) => {
    const { once } = resourceOf(ctx, database)
    return ({ orderId }, message) =>
      once(message, (db) => db.query('INSERT INTO receipts VALUES ($1)', [orderId]))
  }),
  { group: 'receipts' },
)
