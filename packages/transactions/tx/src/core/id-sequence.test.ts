import assert from 'node:assert/strict'
import { it } from 'node:test'
import { IdSequence, instantOf } from './id-sequence.ts'

const now = 1_790_000_000_000

it('ids carry the time, and rise within one ms', () => {
  const ids = new IdSequence(0)
  const first = ids.next(now)
  assert.equal(first, (now - 1_588_435_200_000) * 4096)
  assert.equal(ids.next(now), first + 1)
  assert.ok(Number.isSafeInteger(first))
  assert.deepEqual([instantOf(first), instantOf(first + 1)], [now, now])
})

it('ids keep increasing when the clock steps back, and after a restart', () => {
  const ids = new IdSequence(0)
  const first = ids.next(now)
  assert.equal(ids.next(now - 3_600_000), first + 1)
  assert.equal(new IdSequence(first + 1).next(now - 3_600_000), first + 2)
})

it('more than 4096 ids in one ms borrow from the next', () => {
  const ids = new IdSequence(0)
  const first = ids.next(now)
  for (let i = 1; i < 5000; i++) ids.next(now)
  assert.equal(ids.next(now + 1), first + 5000)
})

it('a clock that is beyond all ids gives none twice, and none that no journal can read', () => {
  const ids = new IdSequence(0)
  const [first, absurd] = [ids.next(now), Date.UTC(2099, 0)]
  assert.deepEqual([ids.next(absurd), ids.next(absurd)], [first + 1, first + 2])
})

it('no id by the clock comes so near to 2^53 that counting on would leave the safe integers', () => {
  const ids = new IdSequence(0)
  assert.equal(ids.next(instantOf(2 ** 53 - 2 ** 45)), 1)
})

it('only the instants between the recovered ids and the new ones count as skipped', () => {
  const start = 1_800_000_000_000
  const ids = new IdSequence(new IdSequence(0).next(start))
  const listSkipped = () => [0, 1, 9, 10, 11].filter((ms) => ids.hasSkipped(start + ms))
  assert.deepEqual(listSkipped(), [1, 9, 10, 11])
  for (const ms of [10, 20]) ids.next(start + ms)
  assert.deepEqual(listSkipped(), [1, 9])
})
