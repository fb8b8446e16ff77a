/** Thanks the buyer. A log line stands in for the email. After a crash, it may be sent twice. */
import { consume, createApp, fromContext } from 'settee'
import { orders } from '../contracts.ts'

export const mail = createApp({ name: 'mail' }).use(
  consume(
    orders,
    fromContext(
      (ctx) => (order) =>
        ctx.log.info(`mail to "${order.userId}": thank you for "${order.orderId}"`),
    ),
  ),
)

if (import.meta.main) await mail.run()
