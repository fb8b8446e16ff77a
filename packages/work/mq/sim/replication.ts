/** `npm run sim -- replication`: the queue on three nodes under every fault, many seeds on all cores. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 20, long: 200 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./replication/simulate.ts')
  return runSimulation({ ...options, name: 'replication', url })
}
