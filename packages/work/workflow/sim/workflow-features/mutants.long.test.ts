import { loaderOf } from '@settee/sim/load-simulation'
import { testMutants } from '@settee/sim/mutant-tests'
import { mutants } from './mutants.ts'
import { scenarioNameOf } from './simulate.ts'

testMutants(mutants, loaderOf(import.meta.resolve('./simulate.ts')), {
  maxSeeds: 1400,
  canShow: (name, seed) => name.startsWith(scenarioNameOf(seed)),
})
