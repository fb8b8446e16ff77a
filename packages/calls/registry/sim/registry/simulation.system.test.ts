import assert from 'node:assert/strict'
import { it } from 'node:test'
import { simulateSeed } from './simulate.ts'

it('all invariants hold, in seeds that reach the hard cases', async () => {
  const met: string[] = []
  for (let seed = 1; seed <= 3; seed++) {
    const { explanation, counts } = await simulateSeed(seed)
    assert.equal(explanation, '', `npm run sim -- registry --seed ${seed}\n${explanation}`)
    met.push(...Object.keys(counts))
  }
  const hard = ['crash', 'protections', 'unregistrations', 'required endpoints']
  assert.deepEqual(
    hard.filter((name) => !met.includes(name)),
    [],
  )
})

it('a connected provider outlasts the loss of its earlier connection, and versions outlast idle time', async () => {
  for (const seed of [610, 636, 825]) assert.equal((await simulateSeed(seed)).explanation, '')
})

it('an unregistration wins on a node that is cut off after its clock was set back', async () => {
  assert.equal((await simulateSeed(34_920_749)).explanation, '')
})

it('a seed can be run again', async () => {
  assert.deepEqual(await simulateSeed(3), await simulateSeed(3))
})
