/** Every deliberate bug is caught, by the invariant that it breaks; without it the seed passes. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { testMutants } from '@settee/sim/mutant-tests'
import { loadSimulation, mutants } from '../load-core.ts'
import { planSeed } from '../plan.ts'

it('there are at least 20 deliberate bugs', () => {
  assert.ok(mutants.length >= 20)
})

testMutants(
  mutants,
  async (name) => {
    const simulate = await loadSimulation(name)
    return async (seed) => {
      const { violation } = await simulate(planSeed(seed))
      const explanation = violation === undefined ? '' : `${violation.invariant}: ${violation.text}`
      return { violation, explanation }
    }
  },
  { maxSeeds: 400 },
)
