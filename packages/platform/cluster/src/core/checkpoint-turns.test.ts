import assert from 'node:assert/strict'
import { it } from 'node:test'
import { CheckpointTurns, firstCheckpointShare } from './checkpoint-turns.ts'

const [a, b, c] = [{}, {}, {}]

function queueBehindA(): CheckpointTurns {
  const turns = new CheckpointTurns()
  assert.ok(turns.request(a, 0))
  turns.take(a, 0)
  assert.deepEqual([turns.request(b, 0), turns.request(c, 0)], [false, false])
  return turns
}

it('the journal that has waited longest is next, unless it misses its turn or stops', () => {
  const turns = queueBehindA()
  turns.release(a, 10)
  assert.deepEqual(
    [a, b, c].map((one) => turns.request(one, 1009)),
    [false, true, false],
  )
  assert.ok(turns.request(a, 1010))
  turns.take(a, 1010)
  turns.release(a, 1020)
  assert.deepEqual(
    [b, c].map((one) => turns.request(one, 1020)),
    [false, true],
  )
  turns.release(c, 1020)
  assert.ok(turns.request(b, 1020))
})

it('a checkpoint that hangs loses its turn, and its late end does not end the next turn', () => {
  const turns = queueBehindA()
  assert.deepEqual([turns.request(b, 299_999), turns.request(b, 300_000)], [false, true])
  turns.take(b, 300_000)
  turns.release(a, 300_001)
  assert.equal(turns.request(c, 310_000), false)
})

it('the main journal keeps its threshold, and partitions have different ones', () => {
  const percents = [0, 1, 2, 3, 4, 5].map((one) => Math.round(100 * firstCheckpointShare(one)))
  assert.deepEqual(percents, [100, 69, 88, 57, 76, 95])
})
