import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countBefore, includesSorted } from './sorted.ts'

test('a binary search agrees with a linear one, also for repeated items and an empty array', () => {
  const all = [-2, 0, 0, 1, 3, 3, 3, 6]
  for (let length = 0; length <= all.length; length++) {
    const items = all.slice(0, length)
    for (let value = -3; value <= 7; value++) {
      const isBefore = (item: number): boolean => item < value
      assert.equal(countBefore(items, isBefore), items.filter(isBefore).length)
      assert.equal(includesSorted(Int32Array.from(items), value), items.includes(value))
    }
  }
})
