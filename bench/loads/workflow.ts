/** The load of `workflow --against`: workflows of three empty steps, until the caller has the result. */
import assert from 'node:assert/strict'
import { createApp, defineWorkflow, orchestrate, workflows } from 'settee'
import type { Load } from '../src/against/load.ts'
import { startApp } from './support/application.ts'

export const load: Load = {
  workloads: {
    steps: {
      title: 'workflow of three steps',
      cases: [
        { inFlight: 64, warmUpCount: 10_000 },
        { inFlight: 1, warmUpCount: 600 },
      ],
      async start(setup) {
        const three = defineWorkflow('three', async (flow, input: number) => {
          const first = await flow.step('first', () => input + 1)
          const second = await flow.step('second', () => first + 1)
          return flow.step('third', () => second + 1)
        })
        const app = createApp({ name: 'bench' }).use(orchestrate(three))
        const { start, result } = workflows(await startApp(setup, app))
        return {
          operate: async (number) =>
            assert.equal(await result(three, (await start(three, number)).id), number + 3),
        }
      },
    },
  },
}
