import assert from 'node:assert/strict'
import { it } from 'node:test'
import { fnv1a, hash32, hash53, hash96 } from './hash.ts'

/** Text, hash32 with the seed 3, hash53. */
const goldenHashes = [
  ['', 121076950, 0],
  ['a', 160833985, 73812956272113],
  ['paid', -1090654680, 3050484228199496],
  ['order-4711', 1040810810, 6313872644905334],
  ['订单 💶', -1783576847, 5641594179523441],
] as const

it('hashes match the values that are stored in files', () => {
  assert.deepEqual(
    goldenHashes.map(([text]) => [text, hash32(text, 3), hash53(text)]),
    goldenHashes,
  )
})

it('hash96 is hash32 with three seeds', () => {
  for (const [text] of goldenHashes)
    assert.deepEqual(
      [...hash96(text, 5, new Int32Array(3))],
      [5, 6, 7].map((seed) => hash32(text, seed)),
    )
})

it('ids that count up do not collide', () => {
  const hashes = Array.from({ length: 5000 }, (_, i) => hash53(`order-${i}`))
  assert.equal(new Set(hashes.filter(Number.isSafeInteger)).size, 5000)
})

it('fnv1a gives the standard values, and continues the hash of a prefix', () => {
  assert.equal(fnv1a('a'), 0xe40c292c)
  assert.equal(fnv1a('bar', fnv1a('foo')), 0xbf9cf968)
})
