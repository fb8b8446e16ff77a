/** `npm run sim -- saga`: runs sagas under every fault, in the simulated world of the scheduler. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 500, long: 2000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./saga/simulate.ts')
  return runSimulation({ ...options, name: 'saga', url })
}
