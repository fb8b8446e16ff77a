import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('all invariants hold, and a seed can be run again', async () => {
  const result = await simulateSeed(1)
  assert.equal(result.explanation, '', `npm run sim -- kv --seed 1\n${result.explanation}`)
  assert.deepEqual(await simulateSeed(1), result)
})

it('an empty node joins the later history if an old member answers too', async () => {
  assert.equal((await simulateSeed(256)).explanation, '')
})
