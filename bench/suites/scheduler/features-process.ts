/** The worker of `features`: BullMQ's if the first argument is the URL of a Redis, and else Settee's. */
import { reportReady } from '@settee/bench'

const argv = process.argv.slice(2)
/** The rate is counted, but never reached. */
const perSecond = 1_000_000
const result = { url: 'https://files.example.com/invoices/20270101.pdf' }

if (argv[0]!.startsWith('redis:')) {
  const { Worker } = await import('bullmq')
  // The peer's guide recommends 100 to 300.
  const options = { connection: { url: argv[0]!, enableAutoPipelining: true }, concurrency: 256 }
  const workers = [
    new Worker('plain', async () => {}, options),
    new Worker('limited', async () => {}, {
      ...options,
      limiter: { max: perSecond, duration: 1000 },
    }),
    new Worker('awaited', async () => result, options),
  ]
  await Promise.all(workers.map((one) => one.waitUntilReady()))
} else {
  const { createApp, defineLimit, schedule } = await import('settee')
  await createApp({ name: 'bench' })
    .use(schedule('plain', {}, () => {}))
    .use(schedule('limited', { limit: defineLimit('api', { perSecond }) }, () => {}))
    .use(schedule('awaited', {}, () => result))
    .start({ argv })
}
reportReady(null, {})
