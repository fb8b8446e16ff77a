import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('only retired groups lose messages, with an incident that counts them', async () => {
  const met = new Set<string>()
  for (let seed = 1; seed <= 12; seed++) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.equal(explanation, '', `seed ${seed}: ${explanation}`)
    for (const [name, count] of Object.entries(counts)) if (count > 0) met.add(name)
  }
  assert.deepEqual(
    met,
    new Set(['releases', 'refusals', 'losses', 'returns', 'cuts near a release']),
  )
})
