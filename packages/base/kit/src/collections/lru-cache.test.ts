import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLruCache } from './lru-cache.ts'

test('a cache keeps exactly as many entries as its limit allows', () => {
  for (const [maxCount, kept] of ['', 'c', 'cb', 'cba', 'cba'].entries()) {
    const cache = createLruCache<string, number>(maxCount)
    for (const key of 'abc') cache.set(key, 0)
    assert.equal([...cache.keys()].join(''), kept)
  }
})
