import assert from 'node:assert/strict'
import { it } from 'node:test'
import { loaderOf } from '@settee/sim/load-simulation'
import { testMutants } from '@settee/sim/mutant-tests'
import { mutants } from './mutants.ts'

const loadSimulation = loaderOf(import.meta.resolve('./simulate.ts'))

testMutants(mutants, loadSimulation, { maxSeeds: 300 })

it('the same seed gives the same run', async () => {
  const simulate = await loadSimulation()
  assert.deepEqual(await simulate(4), await simulate(4))
})
