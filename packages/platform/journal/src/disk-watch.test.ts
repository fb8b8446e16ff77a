// A call to the real disk cannot end while the manual clock advances, so it appears to hang.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createManualClock, createSeededRandom } from '@settee/kit'
import { messageOf, silentMeter, type Meter } from '@settee/kit/internal'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createSum } from '../test/support/machine.ts'
import { allDiskCalls, countDiskCall } from './disk-calls.ts'
import { DiskWatch } from './disk-watch.ts'
import { createFileJournalGroup } from './file-journal-group.ts'
import { nodeFiles, type JournalFile } from './files.ts'
import { createReplica } from './replica.ts'
import { createSimulatedFiles } from './simulated-files.ts'
import { openSqlite } from './tables/sqlite-database.ts'

function createGauges() {
  const readers = new Map<string, () => number>()
  const meter: Meter = {
    ...silentMeter,
    gauge: (name, _options, read) => void readers.set(name, read),
  }
  return { meter, read: (name: string) => readers.get(name)!() }
}

function startWatch(t: TestContext) {
  const [dir, clock, lines] = [createTemporaryFolder(t), createManualClock(), [] as string[]]
  const { meter, read } = createGauges()
  const add = (line: unknown) => void lines.push(messageOf(line))
  const watch = new DiskWatch({ dir, meter, clock, log: { info: add, warn: add } })
  watch.start()
  t.after(() => watch.stop())
  return { dir, clock, lines, watch, readSeconds: () => read('settee_disk_pending_seconds') }
}

const calls: Record<string, (file: JournalFile, path: string) => Promise<unknown>> = {
  write: (file) => file.write(new Uint8Array(1), 0),
  read: (file) => file.read(new Uint8Array(1), 0),
  flush: (file) => file.sync(),
  rename: (_file, path) => nodeFiles.rename(path, path),
  removal: (_file, path) => nodeFiles.remove(path),
}
for (const [name, call] of Object.entries(calls)) {
  test(`a ${name} is a stall from 10 s until it returns`, async (t) => {
    const { dir, clock, watch, readSeconds } = startWatch(t)
    const path = join(dir, 'file')
    const file = await nodeFiles.create(path)
    const pending = call(file, path)
    clock.advance(10_000)
    assert.deepEqual([watch.stall, readSeconds()], [undefined, 9])
    clock.advance(1000)
    assert.deepEqual(watch.stall?.values, { dir, file: 'file', seconds: 10 })
    await pending
    clock.advance(1000)
    assert.deepEqual([watch.stall, readSeconds()], [undefined, 0])
    await file.close()
    assert.ok(!allDiskCalls.values().some((one) => one.path === path), 'no counter is left')
  })
}

test('several hanging calls are one stall, with one line at its start and one at its end', async (t) => {
  const { dir, clock, watch, lines } = startWatch(t)
  const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const firstCall = countDiskCall(join(dir, 'mq'), first.promise)
  const secondCall = countDiskCall(join(dir, 'archive'), second.promise)
  clock.advance(20_000)
  const { stall } = watch
  assert.equal(stall?.since, 1000)
  first.resolve()
  await firstCall
  clock.advance(10_000)
  assert.equal(watch.stall, stall)
  second.resolve()
  await secondCall
  clock.advance(5000)
  assert.deepEqual(lines, [stall.message, `the disk of ${dir} responds again after 30 s`])
})

test('a file that is always busy is no stall, and neither is a call in another folder', async (t) => {
  const { dir, clock, lines } = startWatch(t)
  const elsewhere = Promise.withResolvers<void>()
  t.after(() => elsewhere.resolve())
  void countDiskCall(`${dir}-other`, elsewhere.promise)
  const file = await nodeFiles.create(join(dir, 'file'))
  for (let i = 0; i < 5; i++) {
    const pending = file.write(new Uint8Array(1), 0)
    clock.advance(5000)
    await pending
  }
  await file.close()
  assert.deepEqual(lines, [])
})

test('a write to the tables is a stall until it returns, and a search is none', async (t) => {
  const { dir, clock, watch } = startWatch(t)
  const database = openSqlite(dir)
  const findStalledFile = (purpose: 'write' | 'search', text: string) =>
    database.use(purpose, async (query) => {
      const answer = query(text)
      // The statement is sent in a microtask.
      await Promise.resolve()
      clock.advance(11_000)
      const file = watch.stall?.values.file
      await answer
      clock.advance(1000)
      assert.equal(watch.stall, undefined)
      return file
    })
  try {
    assert.equal(await findStalledFile('write', 'CREATE TABLE a (b)'), join('tables', 'tables.db'))
    assert.equal(await findStalledFile('search', 'SELECT * FROM a'), undefined)
  } finally {
    await database.close()
  }
})

test('the gauge of the journal is the age of its unfinished flush', async () => {
  const [clock, files] = [createManualClock(), createSimulatedFiles(createSeededRandom(1))]
  const { meter, read } = createGauges()
  const readSeconds = () => read('settee_journal_flush_pending_seconds')
  const limits = { segmentBytes: 2 ** 16, maxRecordBytes: 2 ** 12 }
  const group = createFileJournalGroup({ dir: '/journal', files, clock, ...limits })
  group.measure!(meter)
  await group.start()
  const replica = createReplica({ journal: group.journal('sum'), machine: createSum(), clock })
  await replica.start()
  await replica.proposeAsync(1)
  clock.advance(60_000)
  assert.equal(readSeconds(), 0)

  const disk = Promise.withResolvers<void>()
  let isWaiting = false
  files.wait = () => ((isWaiting = true), disk.promise)
  const proposal = replica.proposeAsync(2)
  await until(() => isWaiting)
  clock.advance(2500)
  assert.equal(readSeconds(), 2.5)
  disk.resolve()
  await proposal
  assert.equal(readSeconds(), 0)
  await replica.stop()
  await group.stop()
})

test('the tables of a stalled disk leave the incident to the watch', async (t) => {
  const { dir, clock } = startWatch(t)
  const [tables, call] = [openSqlite(dir), Promise.withResolvers<void>()]
  const counted = countDiskCall(join(dir, 'journal'), call.promise)
  assert.equal(tables.isFailing, false)
  clock.advance(12_000)
  assert.equal(tables.isFailing, true)
  call.resolve()
  await counted
  clock.advance(1000)
  assert.equal(tables.isFailing, false)
})
