import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createManualClock, createSeededRandom, type Clock, type SetteeError } from '@settee/kit'
import { checkLingerRules, type JournalStorage } from '@settee/test-support/linger-rules'
import { until } from '@settee/test-support/until'
import { createSum } from '../test/support/machine.ts'
import { createFileJournalGroup } from './file-journal-group.ts'
import type { JournalGroup } from './journal-group.ts'
import type { Journal } from './journal.ts'
import { createMemoryJournalGroup } from './memory-journal-group.ts'
import { createMemoryJournal } from './memory-journal.ts'
import { createReplica, type Replica, type ReplicaOptions } from './replica.ts'
import { createSimulatedFiles } from './simulated-files.ts'

const both = { linger: true, early: true }
const sizes = { dir: '/journal', segmentBytes: 2 ** 19, maxRecordBytes: 2 ** 17 }
const createFiles = () => createSimulatedFiles(createSeededRandom(1))

function storageOf(createGroup: (clock: Clock) => JournalGroup): JournalStorage {
  return {
    async open(clock, openStreams) {
      const group = createGroup(clock)
      await group.start()
      await openStreams(group)
      return group
    },
    async [Symbol.asyncDispose]() {},
  }
}

async function startSum(journal: Journal, options: Partial<ReplicaOptions<number, number>> = {}) {
  const machine = createSum({})
  const replica = createReplica({ journal, machine, ...options })
  await replica.start()
  return { machine, replica }
}

function waitUntilDurable(replica: Replica<number, number>): Promise<string | undefined> {
  return new Promise((resolve) => replica.whenDurable!((error) => resolve(error?.code)))
}

describe('in files', () =>
  checkLingerRules(async () => {
    const files = createFiles()
    return storageOf((clock) => createFileJournalGroup({ ...sizes, files, clock }))
  }))

describe('in memory', () =>
  checkLingerRules(async () => {
    let group: JournalGroup | undefined
    return storageOf((clock) => (group ??= createMemoryJournalGroup({ lingerMs: 50, clock })))
  }))

test('nothing lingers under a manual clock', async () => {
  const group = createFileJournalGroup({
    ...sizes,
    files: createFiles(),
    clock: createManualClock(),
  })
  await group.start()
  const { replica } = await startSum(group.journal('sum'))
  assert.equal(await replica.proposeAsync(1, { linger: true }), 1)
  await group.stop()
})

test('a record lingers for its own time, also if an earlier one has started the timer', async () => {
  const clock = createManualClock()
  const journal = createMemoryJournal({ lingerMs: 50, clock })
  const { replica } = await startSum(journal)
  await replica.proposeAsync(1, both)
  await replica.proposeAsync(2)
  clock.advance(30)
  await replica.proposeAsync(3, both)
  for (const [ms, durableIndex] of [
    [49, 2],
    [1, 3],
  ] as const) {
    clock.advance(ms)
    await nextTurn()
    assert.equal(journal.stats().durableIndex, durableIndex)
  }
})

test('a journal that allows no early commands flushes them first', async () => {
  const journal = createMemoryJournal({ lingerMs: 50, clock: createManualClock() })
  const { replica } = await startSum(Object.assign(journal, { allowsEarly: false }))
  await replica.proposeAsync(1, both)
  assert.equal(journal.stats().durableIndex, 1)
})

test('after a failed flush, early commands are never reported durable', async () => {
  const journal = createMemoryJournal({ flush: 'manual' })
  const { replica } = await startSum(journal)
  await replica.proposeAsync(1, both)
  const waiting = waitUntilDurable(replica)
  journal.fail()
  assert.equal(await waiting, 'SETTEE_JOURNAL_FAILED')
  assert.equal(await waitUntilDurable(replica), 'SETTEE_JOURNAL_FAILED')
})

test('a replica that loses the lead while it is ahead never leads again', async () => {
  const journal = createMemoryJournal({ flush: 'manual' })
  const failures: SetteeError[] = []
  const { replica } = await startSum(journal, { onFailed: (error) => failures.push(error) })
  await replica.proposeAsync(1, both)
  const waiting = waitUntilDurable(replica)
  journal.follow()
  assert.equal(await waiting, 'SETTEE_JOURNAL_NOT_LEADER')
  assert.equal(await waitUntilDurable(replica), 'SETTEE_JOURNAL_NOT_LEADER')
  journal.lead(2)
  assert.deepEqual([replica.state, failures.length], ['failed', 1])
  await assert.rejects(replica.proposeAsync(2), { code: 'SETTEE_JOURNAL_FAILED' })
})

test('a snapshot waits for the early commands, and takes no later one', async () => {
  const journal = createMemoryJournal({ flush: 'manual' })
  const { replica } = await startSum(journal)
  await replica.proposeAsync(1, both)
  replica.requestSnapshot!()
  replica.propose(2, () => {}, both)
  await nextTurn()
  assert.deepEqual([replica.stats().appliedIndex, journal.stats().snapshotIndex], [1, 0])
  journal.flush()
  await until(() => journal.stats().snapshotIndex === 2)
  await replica.proposeAsync(4, both)
  journal.crash()
  assert.equal((await startSum(journal)).machine.sum, 3)
})

test('a snapshot of all streams from memory has each command once', async () => {
  const options = { ...sizes, files: createFiles(), clock: createManualClock(), lingerMs: 50 }
  const group = createFileJournalGroup(options)
  await group.start()
  const journal = group.journal('sum')
  const { replica } = await startSum(journal)
  await replica.proposeAsync(1)
  await replica.proposeAsync(2, both)
  await Promise.all([journal.snapshotAllStreams!(), replica.proposeAsync(4, both)])
  await group.stop()
  const reopened = createFileJournalGroup(options)
  await reopened.start()
  assert.ok(reopened.journal('sum').stats().snapshotIndex >= 2)
  assert.equal((await startSum(reopened.journal('sum'))).machine.sum, 7)
  await reopened.stop()
})
