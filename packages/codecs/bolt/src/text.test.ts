import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { internedSecret, TextCache } from './text.ts'

test('a cached name always matches its bytes', async () => {
  // Two slots, so that names collide all the time.
  const cache = new TextCache(2)
  await fc.assert(
    fc.property(fc.string({ unit: 'binary', maxLength: 40 }), fc.nat(5), (name, offset) => {
      const bytes = Buffer.concat([Buffer.alloc(offset), Buffer.from(name), Buffer.alloc(3)])
      const expected = Buffer.from(name).toString()
      const end = bytes.length - 3
      assert.equal(cache.text(bytes, offset, end), expected)
      assert.equal(cache.text(bytes, offset, end), expected)
    }),
    { seed: 3, numRuns: 2000 },
  )
})

test('names that differ in one byte are distinguished', () => {
  const cache = new TextCache(1)
  const left = Buffer.from('shop.OrderService:1.0')
  for (let at = 0; at < left.length; at++) {
    const right = Buffer.from(left)
    right[at]! ^= 1
    assert.equal(cache.text(left, 0, left.length), left.toString())
    assert.equal(cache.text(right, 0, right.length), right.toString())
  }
})

test('a cached secret is returned only for the same bytes', () => {
  const read = (bytes: Buffer): string => internedSecret(bytes, 0, bytes.length)
  for (const size of [0, 2, 3, 105, 128, 129]) {
    const known = Buffer.alloc(size, 'a')
    for (let at = 0; at <= size; at++) {
      const changed = Buffer.from(known).fill('b', at, Math.min(at + 1, size))
      for (const bytes of [known, known, changed, known, known.subarray(at)])
        assert.equal(read(bytes), bytes.toString())
    }
  }
})
