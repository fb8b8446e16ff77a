/** `npm run sim -- scheduler`: scheduler and workers under every fault, many seeds on all cores. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 200, long: 2000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./scheduler/simulate.ts')
  return runSimulation({ ...options, name: 'scheduler', url })
}
