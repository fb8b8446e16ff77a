/** `npm run sim -- raft`: real nodes under faults of networks, disks, clocks and processes. */
import { runSimulation } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { testChecker } from '@settee/test-support/linearizability/self-test'
import { faults } from '@settee/sim/raft/world'

export const seedCounts: SeedCounts = { short: 20, long: 2000 }

/** A run of this many seeds fails unless it has had each fault and each of the situations below. */
const minSeedsForCoverage = 500
// prettier-ignore
const situations = [
  'torn writes', 'segments reclaimed', 'writes without space', 'flushes that failed', 'emptied folders refused', 'repairs from peers',
  'snapshots loaded first', 'snapshots loaded later', 'membership changes completed', 'transfers completed',
  'lease reads on leaders', 'lease reads on other members', 'quorum reads on other members', 'writes on other members',
  'calls refused', 'unanswered commands that took effect', 'calls while two nodes think they lead', 'groups that became idle',
  'idle leaders replaced', 'groups opened late',
]

/** Whether all seeds passed. */
export function run(options: SimulationOptions): Promise<boolean> {
  const { goodCount, badCount } = testChecker(500)
  console.log(`the checker accepts ${goodCount} good histories and rejects ${badCount} bad ones`)
  const url = import.meta.resolve('./raft/simulate.ts')
  const requiredCounts = options.seedCount < minSeedsForCoverage ? [] : [...faults, ...situations]
  return runSimulation({ ...options, name: 'raft', url, requiredCounts, omitsStackTraces: true })
}
