/** `npm run sim -- partitions`: the scheduler grows and its leaders move under faults. */
import { runExplainedSeedsWithMutants } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { loadSimulation } from './partitions/mutants.ts'

export const seedCounts: SeedCounts = { short: 40, long: 2000 }

/** Whether all seeds passed. */
export async function run(options: SimulationOptions): Promise<boolean> {
  const worker = new URL('./partitions/seed-worker.ts', import.meta.url)
  const simulateSeed = await loadSimulation(options.mutant)
  const name = 'partitions'
  return runExplainedSeedsWithMutants({ ...options, name, worker }, simulateSeed)
}
