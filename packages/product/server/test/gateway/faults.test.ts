/** A few faults between sites, among them two swaps of names and a restore. The long test has more. */
import { test } from 'node:test'
import { runFaults } from '../support/site-faults.ts'

for (const seed of [7, 10]) {
  test(`pending work survives the first faults of seed ${seed}`, async (t) => {
    t.diagnostic(await runFaults({ seed, stepCount: 2 }, 'npm run test:system -- gateway/faults'))
  })
}
