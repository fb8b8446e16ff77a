/** `npm run sim -- workflow-features`: requests, scopes, limits, progress, runs and attributes under faults. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 28, long: 1400 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./workflow-features/simulate.ts')
  return runSimulation({ ...options, name: 'workflow-features', url })
}
