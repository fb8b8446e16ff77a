/** `npm run sim -- scheduler-eviction`: waiting work moves between memory and a table under faults. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 20, long: 2000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./eviction/simulate.ts')
  return runSimulation({ ...options, name: 'scheduler-eviction', url })
}
