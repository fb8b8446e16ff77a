import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('the features of jobs keep their promises under faults', async () => {
  // The seed must actually reach these situations, or the test proves nothing.
  const wanted = ['joined enqueues', 'layout commands', 'fire commands']
  const { explanation, counts } = await simulateSeed(2)
  assert.equal(explanation, '', 'npm run sim -- job-features --seed 2')
  assert.deepEqual(
    wanted.filter((name) => !(name in counts)),
    [],
  )
})
