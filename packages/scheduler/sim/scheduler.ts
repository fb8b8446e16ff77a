/** `npm run sim -- scheduler`: scheduler and workers under every fault, many seeds on all cores. */
import { runSeeds } from '@settee/sim/seed-run'
import type { SimulationOptions } from '@settee/sim/simulation'
import { loadSimulation } from './scheduler/mutants.ts'

/** Whether all seeds passed. */
export async function run(options: SimulationOptions): Promise<boolean> {
  const simulateSeed = await loadSimulation(options.mutant)
  const mutant = options.mutant === undefined ? '' : ` --mutant ${options.mutant}`
  return runSeeds({
    ...options,
    name: 'scheduler',
    worker: new URL('./scheduler/seed-worker.ts', import.meta.url),
    async explain(seed) {
      const command = `npm run sim -- scheduler --seed ${seed}${mutant}`
      console.log(`\nFAIL seed ${seed}, run it again with: ${command}`)
      console.log((await simulateSeed(seed)).story)
    },
  })
}
