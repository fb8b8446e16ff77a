/** `npm run sim -- workflow`: runs generated workflows under every fault of the scheduler. */
import { runExplainedSeedsWithMutants } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { loadSimulation } from './workflow/mutants.ts'

export const seedCounts: SeedCounts = { short: 30, long: 2000 }

/** Whether all seeds passed. */
export async function run(options: SimulationOptions): Promise<boolean> {
  const worker = new URL('./workflow/seed-worker.ts', import.meta.url)
  const simulate = await loadSimulation(options.mutant)
  return runExplainedSeedsWithMutants({ ...options, name: 'workflow', worker }, simulate)
}
