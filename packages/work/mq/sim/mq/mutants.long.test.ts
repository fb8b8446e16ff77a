import assert from 'node:assert/strict'
import { it } from 'node:test'
import { loadSimulation, mutants } from './mutants.ts'
import { simulateSeed } from './simulate.ts'
import { World } from './world.ts'

const maxSeeds = 300

for (const name in mutants) {
  it(`the deliberate bug ${name} breaks an invariant, in a seed that passes without it`, async () => {
    const simulate = await loadSimulation(name)
    for (let seed = 1; seed <= maxSeeds; seed++) {
      const { faults, hasRemotingConsumers } = new World(seed)
      if (!(name.startsWith('remoting-') ? hasRemotingConsumers : faults.has('deployments')))
        continue
      const { violation } = await simulate(seed)
      if (violation === undefined) continue
      // A patch that merely throws would prove nothing.
      assert.doesNotMatch(violation.text, /Error/)
      return assert.equal((await simulateSeed(seed)).explanation, '')
    }
    assert.fail(`${maxSeeds} seeds pass`)
  })
}
