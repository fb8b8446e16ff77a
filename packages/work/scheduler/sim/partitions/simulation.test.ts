import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('partitions keep their invariants under faults', async () => {
  // The seed must actually reach these situations, or the test proves nothing.
  const wanted = ['moves', 'layout commands', 'receive commands', 'forget commands']
  const { explanation, counts } = await simulateSeed(7)
  assert.equal(explanation, '', 'npm run sim -- partitions --seed 7')
  assert.deepEqual(
    wanted.filter((name) => !(name in counts)),
    [],
  )
})
