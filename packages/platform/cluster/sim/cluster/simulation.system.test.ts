import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('all invariants hold, in seeds that reach the hard cases', async () => {
  const met: string[] = []
  for (const seed of [1, 2, 4, 6, 7, 9, 12]) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.equal(explanation, '', `npm run sim -- cluster --seed ${seed}\n${explanation}`)
    met.push(...Object.keys(counts))
  }
  const hard = [
    'epochs taken in doubt',
    'takeovers from a live leader',
    'losses accepted',
    'early commands abandoned',
    'rounds with rows',
    'old primaries',
    'requests to hand over',
  ]
  assert.deepEqual(
    hard.filter((name) => !met.includes(name)),
    [],
  )
})

it('a standby that was promoted and replaced unnoticed needs the operator', async () => {
  // In the second seed, it is also down for one login, while no primary answers.
  // In the third, it answers as a primary once, while the process waits for the silent former one.
  for (const seed of [34_919_390, 101_134_682, 65_817_278]) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.equal(explanation, '')
    assert.ok('writes fenced by the operator, only it answered' in counts)
  }
})

it('a standby that went away while a process waited for a silent primary needs the operator', async () => {
  const { explanation, counts } = await simulateSeed(243_422_622)
  assert.equal(explanation, '')
  assert.ok('restarts by the operator, to use an asynchronous standby' in counts)
})

it('a takeover is timed only after a paused follower has left a silent primary', async () => {
  const { explanation, counts } = await simulateSeed(65_817_210)
  assert.equal(explanation, '')
  for (const wanted of ['pauses', 'old primaries', 'takeovers after a kill within 100 ms'])
    assert.ok(wanted in counts, wanted)
})

it('a seed can be run again', async () => {
  assert.deepEqual(await simulateSeed(4), await simulateSeed(4))
})
