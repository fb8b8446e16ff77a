import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

const seeds = [1, 2, 3, 4, 5, 6, 7, 8, 13, 14]

it(`sagas complete or are fully compensated under faults, for ${seeds.length} seeds`, async () => {
  const met: string[] = []
  for (const seed of seeds) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.equal(explanation, '', `npm run sim -- saga --seed ${seed}: ${explanation}`)
    met.push(...Object.keys(counts))
  }
  for (const wanted of [
    'sagas succeeded',
    'sagas compensated',
    'turns by cancellation',
    'problems reported',
    'attempts lost',
    'eager starts granted',
    'eager starts declined',
    'errors of the kind final',
    'errors of the kind refusal',
  ])
    assert.ok(met.includes(wanted), wanted)
})

it('a seed of sagas can be replayed', async () => {
  assert.deepEqual(await simulateSeed(3), await simulateSeed(3))
})
