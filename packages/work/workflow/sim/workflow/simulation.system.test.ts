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

it('a hundred children in nested loops and generations end, also after a restore', async () => {
  const { explanation, counts } = await simulateSeed(80_258_930)
  assert.equal(explanation, '')
  assert.ok(counts.children >= 100 && counts.restores === 1, JSON.stringify(counts))
})

it('a pivot that ends after continueAsNew keeps the parent from compensating', async () => {
  const { explanation, counts } = await simulateSeed(2192)
  assert.equal(explanation, '')
  assert.ok('children with a pivot' in counts && 'runs continued' in counts)
})

it('continueAsNew carries more unread events than fit a record of the small journal', async () => {
  const { explanation, counts } = await simulateSeed(234_202_821)
  assert.equal(explanation, '')
  assert.ok('enlarged journals' in counts)
})
