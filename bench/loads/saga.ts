/** The load of `saga --against`: sagas of three empty steps, until the caller has the result. */
import { createApp, defineSaga, orchestrate, sagas } from 'settee'
import type { Load } from '../src/against/load.ts'
import { startApp } from './support/application.ts'

export const load: Load = {
  workloads: {
    steps: {
      title: 'saga of three steps',
      cases: [
        { inFlight: 64, warmUpCount: 10_000 },
        { inFlight: 1, warmUpCount: 600 },
      ],
      async start(setup) {
        const three = defineSaga<number>('three')
          .step('first', { run: ({ input }) => input + 1, compensate: () => {} })
          .step('second', { run: ({ first }) => first + 1, compensate: () => {} })
          .step('third', { kind: 'pivot', run: ({ second }) => second + 1 })
        const app = createApp({ name: 'bench' }).use(orchestrate(three))
        const { start, result } = sagas(await startApp(setup, app))
        return { operate: async (number) => result(three, (await start(three, number)).id) }
      },
    },
  },
}
