/** The load of `scheduler --against`: empty jobs, from `enqueue` until the handler has run. */
import { createApp, jobs, schedule } from 'settee'
import type { Load, Operations, Setup, Workload } from '../src/against/load.ts'
import { startApp } from './support/application.ts'
import { createArrivals } from './support/arrivals.ts'
import { inPostgres } from './support/journal.ts'

const bulkSize = 500

const bulks: Workload = {
  title: `jobs in bulks of ${bulkSize}`,
  cases: [{ inFlight: 1, warmUpCount: 100 }],
  itemsPerOperation: bulkSize,
  async start(setup) {
    const { operate } = await startJobs(setup)
    // Release 0.4.0 has no bulk enqueue, but enqueues in the same turn are sent together.
    const enqueueBulk = (bulk: number): Promise<unknown>[] =>
      Array.from({ length: bulkSize }, (_, i) => operate(bulk * bulkSize + i))
    return { operate: (bulk) => Promise.all(enqueueBulk(bulk)) }
  },
}

export const load: Load = {
  workloads: {
    single: {
      title: 'job',
      cases: [
        { inFlight: 64, warmUpCount: 20_000 },
        { inFlight: 1, warmUpCount: 2000 },
      ],
      start: startJobs,
    },
    bulk: bulks,
    'bulk-postgres': inPostgres(bulks),
  },
  usual: ['single', 'bulk'],
}

async function startJobs(setup: Setup): Promise<Operations> {
  const { expect, arrive } = createArrivals()
  const worker = schedule<{ number: number }>('call', { workerConcurrency: 1024 }, (run) =>
    arrive(run.payload.number),
  )
  const argv = [...setup.argv, '--job.concurrency=2048']
  const ctx = await startApp({ ...setup, argv }, createApp({ name: 'bench' }).use(worker))
  const { enqueue } = jobs(ctx)
  return { operate: (number) => expect(number, () => enqueue('call', { number })) }
}
