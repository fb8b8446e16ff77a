/** `npm run sim -- scheduler-eviction`: waiting work moves between memory and a table under faults. */
import { runExplainedSeedsWithMutants } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { loadSimulation } from './eviction/mutants.ts'

export const seedCounts: SeedCounts = { short: 20, long: 2000 }

/** Whether all seeds passed. */
export async function run(options: SimulationOptions): Promise<boolean> {
  const worker = new URL('./eviction/seed-worker.ts', import.meta.url)
  const simulateSeed = await loadSimulation(options.mutant)
  const name = 'scheduler-eviction'
  return runExplainedSeedsWithMutants({ ...options, name, worker }, simulateSeed)
}
