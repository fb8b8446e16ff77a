import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { createUndoDeletion } from './undo-deletion.ts'
import type { BranchKey } from './undo/undo-log.ts'

const branch = (branchId: number): BranchKey => ({ xid: 'x', branchId })

/** A table whose deletions the test completes manually. */
function createTable() {
  const calls: { branches: readonly BranchKey[]; succeed: () => void; fail: () => void }[] = []
  const remove = (branches: readonly BranchKey[]): Promise<void> =>
    new Promise((resolve, reject) => {
      const fail = (): void => reject(new Error('no connection'))
      calls.push({ branches, succeed: resolve, fail })
    })
  return { calls, remove }
}

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

test('simultaneous deletions start immediately, and the next ones share a batch', async () => {
  const { calls, remove } = createTable()
  const clock = createManualClock()
  const deletion = createUndoDeletion(clock, remove)
  const deleted = [deletion.add(branch(0)), deletion.add(branch(1))]
  await settle()
  for (let i = 2; i < 1502; i++) deleted.push(deletion.add(branch(i)))
  assert.deepEqual(calls[0]!.branches, [branch(0), branch(1)])
  calls[0]!.succeed()
  await deleted[0]
  await settle()
  assert.equal(calls[1]!.branches.length, 1000)
  calls[1]!.succeed()
  await deleted[1000]
  await settle()
  assert.equal(calls.length, 2)
  clock.advance(20)
  await settle()
  assert.equal(calls[2]!.branches.length, 500)
  calls[2]!.succeed()
  await Promise.all(deleted)
  await deletion.close()
  assert.equal(calls.length, 3)
})

test('a deletion resolves when it is done, and closing waits for it', async () => {
  const { calls, remove } = createTable()
  const deletion = createUndoDeletion(createManualClock(), remove)
  const events: string[] = []
  const deleted = deletion.add(branch(1)).then(() => events.push('deleted'))
  const closed = deletion.close().then(() => events.push('closed'))
  await settle()
  assert.deepEqual(events, [])
  calls[0]!.succeed()
  await Promise.all([deleted, closed])
  assert.deepEqual(events, ['deleted', 'closed'])
})

test('a failed deletion rejects its waiters, and later deletions continue', async () => {
  const { calls, remove } = createTable()
  const deletion = createUndoDeletion(createManualClock(), remove)
  const first = deletion.add(branch(1))
  await settle()
  const second = deletion.add(branch(2))
  calls[0]!.fail()
  await assert.rejects(first, /no connection/)
  const closed = deletion.close()
  await settle()
  calls[1]!.succeed()
  await second
  await closed
})

test('after an idle period a deletion starts immediately, and closing leaves no timer', async () => {
  const clock = createManualClock()
  let count = 0
  const deletion = createUndoDeletion(clock, async () => {
    count++
  })
  for (const number of [1, 2]) {
    clock.advance(1000)
    await settle()
    void deletion.add(branch(number))
    await settle()
    assert.equal(count, number)
  }
  await deletion.close()
  assert.equal(clock.pendingCount, 0)
})

test('a light load gets larger batches', async () => {
  const clock = createManualClock()
  const sizes: number[] = []
  const deletion = createUndoDeletion(clock, async ({ length }) => void sizes.push(length))
  for (let i = 0; i < 23; i++) {
    void deletion.add(branch(i))
    await settle()
    clock.advance(10)
  }
  await deletion.close()
  assert.deepEqual(sizes, [1, 2, 10, 10])
})
