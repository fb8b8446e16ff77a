/** `npm run sim -- consensus`: the Raft core alone, on a network that loses, repeats and reorders. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'

export const seedCounts: SeedCounts = { short: 200, long: 50_000 }

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  if (options.mutant !== undefined)
    throw new Error('the mutants of consensus have no names: npm run mutants -- consensus')
  const url = import.meta.resolve('./consensus/simulate.ts')
  return runSimulation({ ...options, name: 'consensus', url })
}
