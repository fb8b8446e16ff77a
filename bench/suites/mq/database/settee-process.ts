/** The application on Settee. Its flags name a server, or embed the control plane. */
import { versionOf } from '@settee/bench'
import { consume, createApp, producer, topic } from 'settee'
import { onMessage, serveApplication } from './application.ts'
import type { Order } from './orders.ts'

const flags = ['--log.level=warn', '--observe.traces=false']
const orders = topic<Order>('orders')
const { context: ctx } = await createApp({ name: 'producer' }).start({
  argv: [...flags, ...process.argv.slice(2)],
})
const url = ctx.controlPlane.urls[0]!
const { send } = producer(ctx)

serveApplication({
  version: await versionOf('@settee/mq'),
  send: (order) => send(orders, order),
  sendAll: (all) => Promise.all(all.map((order) => send(orders, order))),
  async consume() {
    const running = await createApp({ name: 'consumer' })
      .use(consume(orders, onMessage, { concurrency: 256 }))
      .start({ argv: [...flags, `--url=${url}`] })
    return () => running.stop()
  },
  async isEmpty() {
    const response = await fetch(new URL('/api/v1/mq/lag', url))
    const [group] = (await response.json()) as { lag: number; deadCount: number }[]
    return group?.lag === 0 && group.deadCount === 0
  },
})
