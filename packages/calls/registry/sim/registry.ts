/** `npm run sim -- registry`: nodes and their clients under partitions, crashes and mass disconnects. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 100, long: 2000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./registry/simulate.ts')
  return runSimulation({ ...options, name: 'registry', url })
}
