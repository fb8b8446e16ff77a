/** `npm run sim -- job-features`: keys, batches, schedules and the job client, under faults and with partitions. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 30, long: 2000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./job-features/simulate.ts')
  return runSimulation({ ...options, name: 'job-features', url })
}
