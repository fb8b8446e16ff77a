import assert from 'node:assert/strict'
import { it } from 'node:test'
import { seedCounts } from '../mq.ts'
import { loadSimulation, mutants } from './mutants.ts'
import { simulateSeed } from './simulate.ts'
import { World } from './world.ts'

/** Only the long form has enough seeds for `removed-tag-is-dropped`, which is very rare. */
const maxSeeds = seedCounts.long

for (const name in mutants) {
  it(`the deliberate bug ${name} breaks an invariant, in a seed that passes without it`, async () => {
    const simulate = await loadSimulation(name)
    for (let seed = 1; seed <= maxSeeds; seed++) {
      const { faults, hasRemotingConsumers } = new World(seed)
      if (!(name.startsWith('remoting-') ? hasRemotingConsumers : faults.has('deployments')))
        continue
      const { violation } = await simulate(seed)
      // A patch that merely throws would prove nothing.
      if (violation === undefined || violation.text.includes('Error')) continue
      return assert.equal((await simulateSeed(seed)).explanation, '')
    }
    assert.fail(`${maxSeeds} seeds pass`)
  })
}
