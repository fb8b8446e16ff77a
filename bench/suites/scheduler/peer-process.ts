/** The worker of the peer whose store is at the URL of the first argument. */
import { reportReady } from '@settee/bench'

const url = process.argv[2]!
let count = 0
if (url.startsWith('redis:')) {
  const { Worker } = await import('bullmq')
  // The peer's guide recommends 100 to 300.
  const options = { connection: { url, enableAutoPipelining: true }, concurrency: 256 }
  await new Worker(
    'call',
    async () => {
      count++
    },
    options,
  ).waitUntilReady()
} else {
  const { PgBoss } = await import('pg-boss')
  const boss = await new PgBoss({
    connectionString: url,
    supervise: false,
    schedule: false,
  }).start()
  // The peer's cheapest mode: batches that complete together, for which a job waits up to 500 ms.
  const options = { batchSize: 1000, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 }
  await boss.work('call', options, async (jobs) => void (count += jobs.length))
}
reportReady(null, { count: () => count })
