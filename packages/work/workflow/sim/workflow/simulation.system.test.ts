import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('workflows agree with the model under faults, and a seed can be replayed', async () => {
  const results = [await simulateSeed(1), await simulateSeed(2), await simulateSeed(4)]
  for (const { seed, explanation } of results)
    assert.equal(explanation, '', `npm run sim -- workflow --seed ${seed}: ${explanation}`)
  const met = results.flatMap(({ counts }) => Object.keys(counts))
  for (const wanted of ['runs succeeded', 'runs compensated', 'children', 'attempts lost'])
    assert.ok(met.includes(wanted), wanted)
  assert.deepEqual(await simulateSeed(2), results[1])
})
