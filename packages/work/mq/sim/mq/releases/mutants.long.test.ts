import { loaderOf } from '@settee/sim/load-simulation'
import { testMutants } from '@settee/sim/mutant-tests'
import { mutants } from './mutants.ts'

testMutants(mutants, loaderOf(import.meta.resolve('./simulate.ts')), { maxSeeds: 100 })
