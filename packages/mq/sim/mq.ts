/** `npm run sim -- mq`: the embedded queue under every fault, many seeds on all cores. */
import { runSeeds } from '@settee/sim/seed-run'
import type { SimulationOptions } from '@settee/sim/simulation'
import { simulateSeed } from './mq/simulate.ts'

/** Whether all seeds passed. */
export async function run(options: SimulationOptions): Promise<boolean> {
  if (options.mutant !== undefined) {
    throw new Error('the mutants of mq have no names: npm run mutants -- mq')
  }
  const worker = new URL('./mq/seed-worker.ts', import.meta.url)
  return runSeeds({ ...options, name: 'mq', worker, explain })
}

async function explain(seed: number): Promise<void> {
  console.log(`\nFAIL seed ${seed}, run it again with: npm run sim -- mq --seed ${seed}`)
  console.log((await simulateSeed(seed)).story)
}
