import assert from 'node:assert/strict'
import { it } from 'node:test'
import { loadSimulation, mutants } from './mutants.ts'
import { simulateSeed } from './simulate.ts'

const maxSeeds = 100

for (const [name, [, , , invariant]] of Object.entries(mutants)) {
  it(`the deliberate bug ${name} breaks "${invariant}"`, async (t) => {
    const simulate = await loadSimulation(name)
    for (let seed = 1; seed <= maxSeeds; seed++) {
      if ((await simulate(seed)).violation?.invariant !== invariant) continue
      t.diagnostic(`seed ${seed}`)
      return assert.equal((await simulateSeed(seed)).explanation, '')
    }
    assert.fail(`it holds in ${maxSeeds} seeds`)
  })
}
