/** `npm run sim -- workflow`: runs generated workflows under every fault of the scheduler. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 30, long: 2000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./workflow/simulate.ts')
  return runSimulation({ ...options, name: 'workflow', url })
}
