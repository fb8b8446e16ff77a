/** `npm run sim -- kv`: real nodes and clients of the key-value store, under faults and recoveries. */
import { runExplainedSeedsWithMutants } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { loadSimulation } from './kv/mutants.ts'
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
export async function run(options: SimulationOptions): Promise<boolean> {
  const worker = new URL('./kv/seed-worker.ts', import.meta.url)
  const requiredCounts =
    options.seedCount < minSeedsForCoverage ? [] : [...expectedFaults, ...situations]
  return runExplainedSeedsWithMutants(
    { ...options, name: 'kv', worker, requiredCounts },
    await loadSimulation(options.mutant),
  )
}
