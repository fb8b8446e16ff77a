import { loaderOf } from '@settee/sim/load-simulation'
import { testMutants } from '@settee/sim/mutant-tests'
import { mutants } from './mutants.ts'

const loadSimulation = loaderOf(import.meta.resolve('./simulate.ts'))

testMutants(mutants, loadSimulation, { maxSeeds: 300 })
