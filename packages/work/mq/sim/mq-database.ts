/** `npm run sim -- mq-database`: the queue's files in a failing database, with changing leaders. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 20, long: 500 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./mq-database/simulate.ts')
  return runSimulation({ ...options, name: 'mq-database', url })
}
