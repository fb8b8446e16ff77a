import { testMutants } from '@settee/sim/mutant-tests'
import { loadSimulation, mutants } from './mutants.ts'

testMutants(mutants, loadSimulation, { maxSeeds: 300 })
