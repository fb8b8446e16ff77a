/** The load of `tx --against`: global transactions without branches. */
import { createApp, transactions } from 'settee'
import type { Load } from '../src/against/load.ts'
import { startApp } from './support/application.ts'

export const load: Load = {
  workloads: {
    empty: {
      title: 'empty transaction',
      cases: [
        { inFlight: 64, warmUpCount: 30_000 },
        { inFlight: 1, warmUpCount: 2000 },
      ],
      async start(setup) {
        const tx = transactions(await startApp(setup, createApp({ name: 'bench' })))
        return { operate: () => tx.run({ name: 'empty' }, async () => {}) }
      },
    },
  },
}
