import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

const seeds = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 25]

it(`the scheduler keeps its invariants under faults, for ${seeds.length} seeds`, async () => {
  // The seeds must actually reach these situations, or the test proves nothing.
  const unmet = new Set([
    'snapshots',
    'lies',
    'attempts lost',
    'firings missed',
    'firings replaced',
    'lingering records',
    'runs started with their trigger',
    'splits',
    'steps',
    'suspects apart',
    'times missed by a change',
  ])
  for (const seed of seeds) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.ok(explanation === '', `npm run sim -- scheduler --seed ${seed}: ${explanation}`)
    for (const name in counts) unmet.delete(name)
  }
  assert.deepEqual([...unmet], [])
})

it('the same seed gives the same run', async () => {
  assert.deepEqual(await simulateSeed(7), await simulateSeed(7))
})
