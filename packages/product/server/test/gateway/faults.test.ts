// covers: gateway
/** A few faults between sites. The long test has more seeds and steps. */
import { test } from 'node:test'
import { runFaults } from '../support/site-faults.ts'

for (const seed of [1, 3]) {
  test(`pending work survives the first faults of seed ${seed}`, () =>
    runFaults({ seed, stepCount: 3 }, 'npm run test:system -- gateway/faults'))
}
