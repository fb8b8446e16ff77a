/**
 * `npm run sim -- tx`: global transactions under every fault, many seeds on all cores. A seed that
 * fails is made smaller and shown with its last events and the command that runs it again.
 */
import { runSeeds } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { loadSimulation, type Simulate } from './tx/load-core.ts'
import { planSeed } from './tx/plan.ts'
import { shrink } from './tx/shrink.ts'

export const seedCounts: SeedCounts = { short: 500, long: 2000 }

/** Whether all seeds passed. */
export async function run(options: SimulationOptions): Promise<boolean> {
  // Reports an unknown mutant before the workers start.
  const simulate = await loadSimulation(options.mutant)
  const worker = new URL('./tx/seed-worker.ts', import.meta.url)
  return runSeeds({
    ...options,
    name: 'tx',
    worker,
    explain: (seed) => explain(seed, simulate, options.mutant),
  })
}

/** Runs a failing seed again, smaller if it can be, and prints what happened. */
async function explain(
  seed: number,
  simulate: Simulate,
  mutantName: string | undefined,
): Promise<void> {
  const plan = planSeed(seed)
  const small = await shrink(plan, simulate)
  const suffix = mutantName === undefined ? '' : ` --mutant ${mutantName}`
  console.log(`\nFAIL seed ${seed}, run it again with: npm run sim -- tx --seed ${seed}${suffix}`)
  if (small === undefined) {
    console.log('it did not fail a second time in this process')
    return
  }
  const { violation, trace } = small.result
  console.log(`${violation.invariant}: ${violation.text}`)
  console.log(`transaction: ${violation.xid === '' ? 'none in particular' : violation.xid}`)
  console.log(
    `still fails with ${small.plan.transfers.length} of ${plan.transfers.length} transfers and ` +
      `these faults: ${[...small.plan.faults].join(', ') || 'none'}; the last events:`,
  )
  for (const line of trace) console.log(line)
}
