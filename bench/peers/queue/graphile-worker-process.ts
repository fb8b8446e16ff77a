/** The application on graphile-worker, with the batching that its page on performance describes. */
import { Logger, makeWorkerUtils, run } from 'graphile-worker'
import manifest from './package.json' with { type: 'json' }
import { onMessage, serveApplication } from '../../suites/mq/database/application.ts'
import type { Order } from '../../suites/mq/database/orders.ts'

const connectionString = process.argv[2]!
// The default logger prints a line for each job.
const logger = new Logger(() => (level, message) => {
  if (level === 'error') console.error(message)
})
const producer = await makeWorkerUtils({ connectionString, logger })
await producer.migrate()

serveApplication({
  version: manifest.dependencies['graphile-worker'],
  send: (order) => producer.addJob('orders', order),
  sendAll: (all) => producer.addJobs(all.map((payload) => ({ identifier: 'orders', payload }))),
  async consume() {
    // A delay that ignores notifications makes the fetches as large as those of pg-boss.
    const refetchDelay = { durationMs: 500, threshold: 499 }
    const worker = {
      connectionString,
      concurrentJobs: 24,
      maxPoolSize: 25,
      localQueue: { size: 500, refetchDelay },
      completeJobBatchDelay: 250,
      failJobBatchDelay: 250,
    }
    const taskList = { orders: (order: unknown) => onMessage(order as Order) }
    const runner = await run({ logger, noHandleSignals: true, taskList, preset: { worker } })
    return () => runner.stop()
  },
  async isEmpty() {
    const sql = 'SELECT 1 FROM graphile_worker.jobs LIMIT 1'
    return (await producer.withPgClient((client) => client.query(sql))).rowCount === 0
  },
})
