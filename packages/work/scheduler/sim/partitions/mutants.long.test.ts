import assert from 'node:assert/strict'
import { it } from 'node:test'
import { testMutants } from '@settee/sim/mutant-tests'
import { loadSimulation, mutants } from './mutants.ts'

testMutants(mutants, loadSimulation, { maxSeeds: 300 })

it('the same seed gives the same run', async () => {
  const simulate = await loadSimulation()
  assert.deepEqual(await simulate(4), await simulate(4))
})
