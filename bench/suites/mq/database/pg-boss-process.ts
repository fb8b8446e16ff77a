/** The application on pg-boss, which fetches and completes its jobs in batches. */
import { versionOf } from '@settee/bench'
import { PgBoss } from 'pg-boss'
import { onMessage, serveApplication } from './application.ts'
import type { Order } from './orders.ts'

const boss = await new PgBoss({
  connectionString: process.argv[2]!,
  supervise: false,
  schedule: false,
}).start()
await boss.createQueue('orders')

serveApplication({
  version: await versionOf('pg-boss'),
  send: (order) => boss.send('orders', order),
  sendAll: (all) =>
    boss.insert(
      'orders',
      all.map((data) => ({ data })),
    ),
  async consume() {
    // Polling costs less than notifications.
    const options = { batchSize: 1000, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 }
    await boss.work<Order>('orders', options, async (jobs) => {
      for (const { data } of jobs) onMessage(data)
    })
    return () => boss.offWork('orders')
  },
  async isEmpty() {
    // Its supervisor would delete them after a week. The other systems also delete during the run.
    await boss.getDb().executeSql("DELETE FROM pgboss.job WHERE state = 'completed'")
    return (await boss.getDb().executeSql('SELECT 1 FROM pgboss.job LIMIT 1')).rows.length === 0
  },
})
