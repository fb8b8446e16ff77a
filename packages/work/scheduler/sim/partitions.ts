/** `npm run sim -- partitions`: the scheduler grows and its leaders move under faults. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 40, long: 2000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./partitions/simulate.ts')
  return runSimulation({ ...options, name: 'partitions', url })
}
