import assert from 'node:assert/strict'
import { it } from 'node:test'
import { hash32, hash53 } from './hash.ts'
import { goldenHashes } from './test-golden.ts'

it('hashes are those that stand in files', () => {
  assert.deepEqual(
    goldenHashes.map(([text]) => [text, hash32(text, 3), hash53(text)]),
    goldenHashes,
  )
})

it('ids that count up do not collide', () => {
  const hashes = Array.from({ length: 5000 }, (_, i) => hash53(`order-${i}`))
  assert.equal(new Set(hashes.filter(Number.isSafeInteger)).size, 5000)
})
