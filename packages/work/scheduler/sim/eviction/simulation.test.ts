import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('eviction keeps its invariants under faults', async () => {
  // The seeds must actually reach these situations, or the test proves nothing.
  const unmet = new Set(['evict commands', 'wake commands', 'append commands', 'lingering records'])
  for (let seed = 1; seed <= 2; seed++) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.equal(explanation, '', `npm run sim -- scheduler-eviction --seed ${seed}`)
    for (const name in counts) unmet.delete(name)
  }
  assert.deepEqual([...unmet], [])
})
