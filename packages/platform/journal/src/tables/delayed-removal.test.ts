import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { DelayedRemoval } from './delayed-removal.ts'
import { MemoryRowStore } from './memory-row-store.ts'

const keyOf = (owner: number) => ({ owner, part: 0, writeId: 7 })

async function createFixture() {
  const clock = createManualClock()
  const facts = { isHeld: false, isAway: false, durableIndex: 5, snapshotIndex: 0, warnings: 0 }
  const inner = new MemoryRowStore({ intercept: () => assert.ok(!facts.isAway) })
  const store = new DelayedRemoval(inner, {
    clock,
    isHeld: () => facts.isHeld,
    snapshots: {
      readIndexes: () => facts,
      request: () => (facts.snapshotIndex = facts.durableIndex),
    },
    onFailed: () => facts.warnings++,
  })
  await store.put([1, 2].map((owner) => ({ ...keyOf(owner), bytes: new Uint8Array(1) })))
  const listAfter = async (seconds: number): Promise<number[]> => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1000)
      await new Promise(setImmediate)
    }
    return Array.from(inner.rows.values(), ({ key }) => key.owner)
  }
  return { facts, store, listAfter }
}

test('a row stays until a snapshot covers its removal, which is requested after ten minutes', async () => {
  const { facts, store, listAfter } = await createFixture()
  await store.remove([keyOf(1)])
  facts.snapshotIndex = 4
  assert.deepEqual(await listAfter(5), [1, 2])
  facts.snapshotIndex = 5
  assert.deepEqual(await listAfter(1), [2])
  facts.durableIndex = 6
  await store.remove([keyOf(2)])
  assert.deepEqual(await listAfter(599), [2])
  assert.deepEqual(await listAfter(2), [])
})

test('a backup and a failure delay a removal, and a stop cancels it', async () => {
  const { facts, store, listAfter } = await createFixture()
  Object.assign(facts, { snapshotIndex: 5, isHeld: true })
  await store.remove([keyOf(1)])
  assert.deepEqual(await listAfter(3), [1, 2])
  Object.assign(facts, { isHeld: false, isAway: true })
  assert.deepEqual([await listAfter(3), facts.warnings], [[1, 2], 1])
  facts.isAway = false
  assert.deepEqual(await listAfter(1), [2])
  await store.remove([keyOf(2)])
  store.stop()
  assert.deepEqual(await listAfter(3), [2])
})
