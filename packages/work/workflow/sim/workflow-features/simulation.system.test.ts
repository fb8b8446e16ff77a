import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('each feature keeps its promises under faults, and a seed can be replayed', async () => {
  const met = new Set<string>()
  for (let seed = 1; seed <= 7; seed++) {
    const result = await simulateSeed(seed)
    assert.equal(
      result.explanation,
      '',
      `npm run sim -- workflow-features --seed ${seed}\n${result.explanation}`,
    )
    assert.deepEqual(await simulateSeed(seed), result)
    for (const name of Object.keys(result.counts)) met.add(name)
  }
  // prettier-ignore
  const wanted = [
    'answers', 'queries', 'losers', 'limited calls', 'resumed steps', 'restarts', 'pages with matches',
    'payments paid', 'evict commands', 'layout commands', 'node crashes', 'killed workers',
  ]
  assert.deepEqual(
    wanted.filter((name) => !met.has(name)),
    [],
  )
})
