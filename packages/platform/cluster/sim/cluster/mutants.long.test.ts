import assert from 'node:assert/strict'
import { it } from 'node:test'
import { loadSimulation, mutants } from './mutants.ts'
import { simulateSeed } from './simulate.ts'

/** Seeds that have shown the rare bugs run first, which only saves time. */
const knownSeeds = [1, 2, 7, 12, 26, 34, 14, 22, 31, 36, 49, 93, 96, 121, 136, 169, 531]
const seeds = new Set([...knownSeeds, ...Array.from({ length: 1000 }, (_, i) => i + 1)])

for (const [name, [, , , invariant]] of Object.entries(mutants)) {
  it(`the deliberate bug ${name} breaks "${invariant}"`, async () => {
    const simulate = await loadSimulation(name)
    for (const seed of seeds) {
      if ((await simulate(seed)).violation?.invariant !== invariant) continue
      return assert.equal((await simulateSeed(seed)).explanation, '')
    }
    assert.fail(`it holds in ${seeds.size} seeds`)
  })
}
