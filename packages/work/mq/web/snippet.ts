/** The example code that the empty list shows. It is a complete program. */
export const queueSnippet: string = `import { consume, createApp, producer, topic } from 'settee'

const orders = topic<{ id: string }>('orders')
const ship = consume(orders, (order) => console.log('shipping', order.id))
const app = await createApp({ name: 'shop' }).use(ship).start()
await producer(app.context).send(orders, { id: 'order-1' })`
