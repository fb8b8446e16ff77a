import assert from 'node:assert/strict'
import { it } from 'node:test'
import { addToSet, deleteFromSet } from './set-map.ts'

it('a key is removed with its last item', () => {
  const sets = new Map<string, Set<number>>()
  for (const item of [1, 2]) addToSet(sets, 'a', item)
  deleteFromSet(sets, 'a', 1)
  deleteFromSet(sets, 'b', 2)
  assert.deepEqual(sets, new Map([['a', new Set([2])]]))
  deleteFromSet(sets, 'a', 2)
  assert.equal(sets.size, 0)
})
