/** `npm run sim -- kv`: real nodes and clients of the key-value store, under faults and recoveries. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { faults } from './kv/world.ts'

export const seedCounts: SeedCounts = { short: 6, long: 1000 }

/** A run of this many seeds fails unless it has had each fault and each of the situations below. */
const minSeedsForCoverage = 400
// prettier-ignore
const situations = [
  'writes', 'quorum reads', 'lease reads', 'writes with an unknown outcome', 'writes refused',
  'locks taken', 'locks lost', 'fenced writes', 'fenced writes refused', 'leases granted', 'leases lost', 'leased keys found',
  'changes watched', 'watches resumed', 'watches that scanned again', 'numbers reserved', 'membership changes completed',
  'recoveries', 'recoveries repeated', 'recoveries that lost writes', 'locks held across a recovery', 'old members that returned',
]

/** The clocks keep to the bound that leases assume, so they never jump. */
const expectedFaults = faults.filter((fault) => fault !== 'clock jumps')

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const url = import.meta.resolve('./kv/simulate.ts')
  const requiredCounts =
    options.seedCount < minSeedsForCoverage ? [] : [...expectedFaults, ...situations]
  return runSimulation({ ...options, name: 'kv', url, requiredCounts, omitsStackTraces: true })
}
