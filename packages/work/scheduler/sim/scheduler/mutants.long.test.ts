import { loaderOf } from '@settee/sim/load-simulation'
import { testMutants } from '@settee/sim/mutant-tests'
import { mutants } from './mutants.ts'

const loadSimulation = loaderOf(import.meta.resolve('./simulate.ts'))

/**
 * Only about one seed in 300 reveals this bug. Any change to the size of journal records, even a
 * reworded reason, changes which seeds do.
 */
const rareBugs = mutants.filter(({ name }) => name === 'frequent-job-is-held')
const otherBugs = mutants.filter((bug) => !rareBugs.includes(bug))

testMutants(otherBugs, loadSimulation, { maxSeeds: 150 })
testMutants(rareBugs, loadSimulation, { maxSeeds: 1000 })
