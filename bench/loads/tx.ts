/** The load of `tx --against`: global transactions without branches. */
import { createApp, transactions } from 'settee'
import type { Load, Workload } from '../src/against/load.ts'
import { startApp } from './support/application.ts'
import { inPostgres } from './support/journal.ts'

const empty: Workload = {
  title: 'empty transaction',
  cases: [
    { inFlight: 64, warmUpCount: 30_000 },
    { inFlight: 1, warmUpCount: 2000 },
  ],
  async start(setup) {
    const tx = transactions(await startApp(setup, createApp({ name: 'bench' })))
    return { operate: () => tx.run({ name: 'empty' }, async () => {}) }
  },
}

export const load: Load = {
  workloads: { empty, 'empty-postgres': inPostgres(empty) },
  usual: ['empty'],
}
