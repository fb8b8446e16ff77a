import assert from 'node:assert/strict'
import fs from 'node:fs/promises'
import path from 'node:path'
import { test, type TestContext } from 'node:test'
import { createManualClock, type ManualClock } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { allDiskCalls } from './disk-calls.ts'
import { createFileJournalGroup } from './file-journal-group.ts'
import type { JournalGroup } from './journal-group.ts'
import { createReplica, type Replica } from './replica.ts'
import { createSum, type SumMachine, type SumOptions } from '../test/support/machine.ts'

interface Life {
  readonly group: JournalGroup
  readonly machine: SumMachine
  readonly replica: Replica<number, number>
  readonly clock: ManualClock
}

async function createDir(t: TestContext): Promise<string> {
  const dir = createTemporaryFolder(t)
  return dir
}

async function startLife(dir: string, options: SumOptions = {}): Promise<Life> {
  const group = createFileJournalGroup({ dir, segmentBytes: 2 ** 16, maxRecordBytes: 2 ** 12 })
  await group.start()
  const machine = createSum(options)
  const clock = createManualClock()
  const journal = group.journal('sum')
  const replica = createReplica({ journal, machine, clock, snapshotEveryBytes: 40 })
  await replica.start()
  return { group, machine, replica, clock }
}

/** Waits until the snapshot in progress has succeeded or failed. */
async function settle({ replica }: Life, snapshotCount: number): Promise<void> {
  const before = replica.stats().snapshotError
  while (replica.stats().snapshotCount < snapshotCount) {
    if (replica.stats().snapshotError !== before) return
    await new Promise(setImmediate)
  }
}

test("the thread's calls to the disk are counted in the main thread", async (t) => {
  const dir = await createDir(t)
  const life = await startLife(dir)
  // The counter is listed only while the thread runs, which can be between two polls.
  const add = t.mock.method(allDiskCalls, 'add')
  await Promise.all(Array.from({ length: 20 }, (_, i) => life.replica.proposeAsync(i)))
  await settle(life, 1)
  assert.ifError(life.replica.stats().snapshotError)
  const calls = add.mock.calls
    .map((call) => call.arguments[0])
    .find((one) => one.path === path.join(dir, 'stream-sum') && one.endedCount > 0)
  assert.ok(calls)
  assert.equal(calls.startedCount, calls.endedCount)
  assert.equal(allDiskCalls.has(calls), false)
  await life.replica.stop()
  await life.group.stop()
})

test('a thread makes each snapshot from the last and the records since', async (t) => {
  const dir = await createDir(t)
  const generation = await startLife(dir)
  for (let round = 1; round <= 3; round++) {
    for (let i = 0; i < 20; i++) await generation.replica.proposeAsync(i)
    await settle(generation, round)
  }
  assert.equal(generation.machine.encodedCount, 0)
  assert.ok(generation.replica.stats().journal.snapshotIndex > 40)
  await generation.replica.stop()
  await generation.group.stop()
  const files = await fs.readdir(path.join(dir, 'stream-sum'))
  assert.equal(files.length, 1)
  const next = await startLife(dir)
  assert.equal(next.machine.sum, 3 * 190)
  await next.replica.stop()
  await next.group.stop()
})

for (const mishap of ['throws', 'ends'] as const) {
  test(`a thread that ${mishap} is retried, and then the main thread takes the snapshot`, async (t) => {
    const generation = await startLife(await createDir(t), { mishap })
    for (let i = 0; i < 20; i++) await generation.replica.proposeAsync(i)
    for (let attempt = 1; attempt <= 3; attempt++) {
      await settle(generation, 1)
      const expected = mishap === 'throws' ? /a mishap/ : /exited with code 3/
      assert.match(generation.replica.stats().snapshotError!.message, expected)
      assert.equal(generation.machine.encodedCount, 0)
      generation.clock.advance(60_000)
      await generation.replica.proposeAsync(1)
    }
    await settle(generation, 1)
    assert.deepEqual(
      [generation.machine.encodedCount, generation.replica.stats().snapshotCount],
      [1, 1],
    )
    await generation.replica.stop()
    await generation.group.stop()
  })
}

test('stopping does not wait for a snapshot', async (t) => {
  const dir = await createDir(t)
  const generation = await startLife(dir, { mishap: 'hangs' })
  for (let i = 0; i < 20; i++) await generation.replica.proposeAsync(i)
  await generation.replica.stop()
  await generation.group.stop()
  const next = await startLife(dir)
  assert.equal(next.machine.sum, 190)
  await next.replica.stop()
  await next.group.stop()
})

test('the main thread takes the snapshot if restarts keep interrupting the snapshot thread', async (t) => {
  const dir = await createDir(t)
  let proposedCount = 0
  for (let isOverdue = false; !isOverdue;) {
    const generation = await startLife(dir, { mishap: 'hangs' })
    const { machine, replica, group } = generation
    assert.equal(machine.sum, proposedCount)
    isOverdue = replica.stats().journal.bytesSinceSnapshot >= 4 * 40
    for (let i = 0; i < 10; i++, proposedCount++) await replica.proposeAsync(1)
    const { encodedCount } = machine
    if (encodedCount > 0) await settle(generation, 1)
    await replica.stop()
    await group.stop()
    assert.equal(encodedCount, isOverdue ? 1 : 0)
  }
  const next = await startLife(dir)
  assert.equal(next.machine.sum, proposedCount)
  assert.ok(next.replica.stats().journal.snapshotIndex > proposedCount - 10)
  await next.replica.stop()
  await next.group.stop()
})
