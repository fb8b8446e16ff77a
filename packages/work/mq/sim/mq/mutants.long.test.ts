import { loaderOf } from '@settee/sim/load-simulation'
import { testMutants } from '@settee/sim/mutant-tests'
import { seedCounts } from '../mq.ts'
import { mutants } from './mutants.ts'
import { World } from './world.ts'

const loadSimulation = loaderOf(import.meta.resolve('./simulate.ts'))

// Only the long form has enough seeds for `removed-tag-is-dropped`, which is very rare.
testMutants(mutants, loadSimulation, { maxSeeds: seedCounts.long, canShow, skipsErrors: true })

function canShow(name: string, seed: number): boolean {
  const { faults, hasRemotingConsumers, hasRefunds } = new World(seed)
  if (name.startsWith('final-failure-')) return hasRefunds
  return name.startsWith('remoting-') ? hasRemotingConsumers : faults.has('deployments')
}
