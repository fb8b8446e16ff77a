import assert from 'node:assert/strict'
import { test } from 'node:test'
import { casesOf } from './harness.ts'

test('the shards of a benchmark have each usual case once, and an empty shard is refused', () => {
  const ofShard = (number: number, count: number) =>
    casesOf({ quick: false, shard: { number, count } }, ['a', 'b', 'c', 'long'], ['a', 'b', 'c'])
  assert.deepEqual(ofShard(1, 2), ['a', 'c'])
  assert.deepEqual(ofShard(2, 2), ['b'])
  assert.throws(() => ofShard(4, 4), /has no case/)
})
