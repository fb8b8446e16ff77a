import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

const seedCount = 12

it(`the queue keeps its invariants under each fault, from ${seedCount} seeds`, async () => {
  const met = new Set<string>()
  for (let seed = 1; seed <= seedCount; seed++) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.ok(explanation === '', `npm run sim -- mq --seed ${seed}: ${explanation}`)
    for (const name of Object.keys(counts)) met.add(name)
  }
  // A run in which no fault occurred would prove nothing.
  const wanted = [
    'power losses',
    'lies',
    'page loads',
    'delayedMoved',
    'expired',
    'forwarded',
    'poisoned processes',
    'resends',
    'changed filters',
    'pulled retries',
  ]
  assert.deepEqual(
    wanted.filter((name) => !met.has(name)),
    [],
  )
})

it('the same seed gives the same run', async () => {
  assert.deepEqual(await simulateSeed(7), await simulateSeed(7))
})
