/**
 * One log for several state machines: each recovers all its acknowledged records after any failure.
 */
import assert from 'node:assert/strict'
import path from 'node:path'
import { test } from 'node:test'
import { createSeededRandom, isSetteeError, type Random, type SetteeError } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createFileJournal } from './file-journal.ts'
import { createFileJournalGroup, type FileJournalGroupOptions } from './file-journal-group.ts'
import type { JournalGroup } from './journal-group.ts'
import type { Journal, JournalOwner } from './journal.ts'
import { createSimulatedFiles, type SimulatedFiles } from './simulated-files.ts'
import { createDisk, readContents, type Contents } from '../test/support/damage.ts'

const dir = '/journal'
const small = { dir, segmentBytes: 4096 + 3000, maxRecordBytes: 2000 } as const

/** The state of a stream is the list of the texts that it was given. */
class Texts implements JournalOwner {
  readonly journal: Journal
  texts: string[] = []
  durableIndex = 0
  readonly failures: SetteeError[] = []
  epoch = 0
  #waiting: { index: number; resolve: () => void } | undefined

  constructor(journal: Journal) {
    this.journal = journal
  }

  onSnapshot(index: number, bytes: Uint8Array): void {
    this.texts = JSON.parse(Buffer.from(bytes).toString()) as string[]
    assert.equal(this.texts.length, index)
  }
  onRecord(index: number, bytes: Uint8Array): void {
    this.texts.push(Buffer.from(bytes).toString())
    assert.equal(this.texts.length, index)
  }
  onLead(epoch: number): void {
    this.epoch = epoch
    this.durableIndex = this.texts.length
  }
  onDurable(index: number): void {
    assert.ok(index >= this.durableIndex)
    this.durableIndex = index
    if (this.#waiting !== undefined && index >= this.#waiting.index) this.#waiting.resolve()
  }
  onFailed(error: SetteeError): void {
    this.failures.push(error)
  }

  append(text: string): number {
    const index = this.journal.append(Buffer.from(text))
    this.texts.push(text)
    assert.equal(index, this.texts.length)
    return index
  }
  async appendAll(...texts: readonly string[]): Promise<void> {
    for (const text of texts) {
      const index = this.append(text)
      await new Promise<void>((resolve) => (this.#waiting = { index, resolve }))
    }
  }
  save(index = this.durableIndex): Promise<void> {
    return this.journal.saveSnapshot(index, Buffer.from(JSON.stringify(this.texts.slice(0, index))))
  }
}

async function startGroup(
  files: SimulatedFiles,
  options: Partial<FileJournalGroupOptions> = {},
): Promise<JournalGroup> {
  const group = createFileJournalGroup({
    ...small,
    files,
    random: createSeededRandom(5),
    ...options,
  })
  await group.start()
  return group
}

async function openStream(group: JournalGroup, name: string): Promise<Texts> {
  const owner = new Texts(group.journal(name))
  await owner.journal.open(owner)
  return owner
}

function createFiles(): SimulatedFiles {
  return createSimulatedFiles(createSeededRandom(1))
}

const long = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${i}`.padEnd(300))

test('streams have indexes of their own and share each flush', async () => {
  const files = createFiles()
  const group = await startGroup(files)
  const [tx, job] = [await openStream(group, 'tx'), await openStream(group, 'job')]
  assert.deepEqual([tx.epoch, group.leader?.epoch], [1, 1])
  for (let i = 1; i <= 5; i++) {
    assert.equal(tx.append(`tx ${i}`), i)
    if (i % 2 === 0) assert.equal(job.append(`job ${i}`), i / 2)
  }
  await group.stop()
  assert.deepEqual([tx.durableIndex, job.durableIndex], [5, 2])
  assert.equal(tx.journal.stats().flushCount, 1)
  assert.equal(group.leader, undefined)

  const next = await startGroup(files)
  assert.deepEqual(next.unclaimed, ['tx', 'job'])
  assert.deepEqual((await openStream(next, 'job')).texts, ['job 2', 'job 4'])
  assert.deepEqual(next.unclaimed, ['tx'])
  assert.equal((await openStream(next, 'tx')).texts.length, 5)
  await next.stop()
})

test('a stream opens while others work, and closes without them', async () => {
  const files = createFiles()
  const first = await startGroup(files)
  await (await openStream(first, 'tx')).appendAll(...long(30))
  await (await openStream(first, 'job')).appendAll('one', 'two')
  await first.stop()
  const group = await startGroup(files)
  const job = await openStream(group, 'job')
  const opening = openStream(group, 'tx')
  await job.appendAll(...long(30))
  const tx = await opening
  assert.deepEqual(tx.texts, long(30))
  job.append('last')
  await job.journal.close()
  assert.equal(job.durableIndex, 33)
  assert.throws(() => job.append('late'), { code: 'SETTEE_JOURNAL_CLOSED' })
  await tx.appendAll('more')
  await group.stop()
})

test('the log keeps the records that any stream needs, and a quiet stream also saves a snapshot', async () => {
  const files = createFiles()
  const group = await startGroup(files)
  const [busy, quiet] = [await openStream(group, 'busy'), await openStream(group, 'quiet')]
  await quiet.appendAll('once')
  await busy.appendAll(...long(40))
  assert.ok(quiet.journal.stats().bytesSinceSnapshot >= (40 * 300) / 4)
  const segmentCount = files.names.length
  await busy.save()
  assert.equal(busy.journal.stats().bytesSinceSnapshot, 0)
  assert.ok(files.names.length >= segmentCount)
  let wasAcknowledged = false
  quiet.onDurable = () => (wasAcknowledged = true)
  await busy.appendAll('more')
  await busy.save()
  assert.ok(wasAcknowledged)
  await quiet.save()
  assert.ok(files.names.length < segmentCount)
  await group.stop()
  const next = await startGroup(files)
  assert.deepEqual((await openStream(next, 'quiet')).texts, ['once'])
  assert.equal((await openStream(next, 'busy')).texts.length, 41)
  await next.stop()
})

test('the state of an unopened stream is kept, whatever the other streams do', async () => {
  const files = createFiles()
  const first = await startGroup(files)
  const left = await openStream(first, 'left')
  await left.appendAll('a', 'b')
  await left.save()
  await left.appendAll('c')
  await first.stop()
  for (let generation = 0; generation < 3; generation++) {
    const group = await startGroup(files)
    assert.deepEqual(group.unclaimed.includes('left'), true)
    const busy = await openStream(group, 'busy')
    await busy.appendAll(...long(20))
    await busy.save()
    await group.stop()
  }
  const last = await startGroup(files)
  assert.deepEqual((await openStream(last, 'left')).texts, ['a', 'b', 'c'])
  await last.stop()
})

test('journals of another kind are refused with the remedy, and stay unchanged', async () => {
  const files = createFiles()
  const single = createFileJournal({ ...small, files })
  const owner = new Texts(single)
  await single.open(owner)
  await owner.appendAll('old')
  await single.close()
  const before = readContents(files)
  const refused = {
    code: 'SETTEE_JOURNAL_FORMAT',
    message: /^\/journal holds a journal in the older form.*; start the release that wrote it/,
  }
  await assert.rejects(startGroup(files), refused)
  await assert.rejects(startGroup(files, { dir: '/new', formerDirs: [dir] }), refused)
  assert.deepEqual(readContents(files), before)

  const reopened = createFileJournal({ ...small, files })
  await reopened.open(new Texts(reopened))
  await reopened.saveSnapshot(1, Buffer.from('["old"]'))
  await reopened.close()
  await assert.rejects(startGroup(files), refused)
})

test('a failed flush is reported to every stream, and a full disk refuses new work', async () => {
  const files = createFiles()
  const group = await startGroup(files)
  const [tx, job] = [await openStream(group, 'tx'), await openStream(group, 'job')]
  files.fault = (operation) => (operation === 'create' ? noSpace() : undefined)
  await tx.appendAll(...long(1))
  await until(() => tx.journal.stats().state === 'full', { intervalMs: 0 })
  assert.throws(() => job.append('new'), { code: 'SETTEE_JOURNAL_FULL' })
  assert.equal(job.journal.append(Buffer.from('urgent'), { reserve: true }), 1)
  files.fault = (operation) => (operation === 'write' ? new Error('EIO') : undefined)
  tx.journal.append(Buffer.from('doubtful'), { reserve: true })
  await until(() => tx.failures.length > 0, { intervalMs: 0 })
  assert.deepEqual([tx.failures.length, job.failures.length], [1, 1])
  await assert.rejects(openStream(group, 'late'), { code: 'SETTEE_JOURNAL_FAILED' })
  await group.stop()
})

test('closing a stream does not wait for space on a full disk', async () => {
  const files = createFiles()
  const group = await startGroup(files)
  const tx = await openStream(group, 'tx')
  files.fault = (operation) => (operation === 'create' ? noSpace() : undefined)
  // Append in one turn, so that some records need the segment that cannot be created.
  for (const text of long(20)) tx.append(text)
  await tx.journal.close()
  await group.stop()
  files.fault = undefined
  const next = await startGroup(files)
  assert.equal((await openStream(next, 'tx')).texts.length, tx.durableIndex)
  await next.stop()
})

test('a damaged snapshot of a stream is refused unless the log still has all its records', async () => {
  for (const [count, isRefused] of [
    [3, false],
    [30, true],
  ] as const) {
    const files = createFiles()
    const group = await startGroup(files)
    const tx = await openStream(group, 'tx')
    await tx.appendAll(...long(count))
    await tx.save()
    await tx.appendAll('behind')
    await group.stop()
    const file = files.names.find((name) => name.includes('stream-tx'))!
    for (const change of ['flip', 'remove'] as const) {
      const contents = new Map(readContents(files))
      const bytes = contents.get(file)!.slice()
      bytes[40]! ^= 1
      if (change === 'flip') contents.set(file, bytes)
      else contents.delete(file)
      const warnings: string[] = []
      const onWarning = (message: string): unknown => warnings.push(message)
      const damaged = await startGroup(await createDisk(contents, createSeededRandom(2)), {
        onWarning,
      })
      if (isRefused) {
        const expected = { code: 'SETTEE_JOURNAL_CORRUPT', message: /stream-tx\/snapshot-.*backup/ }
        await assert.rejects(openStream(damaged, 'tx'), expected)
        assert.deepEqual(damaged.unclaimed, ['tx'])
      } else {
        assert.deepEqual((await openStream(damaged, 'tx')).texts, [...long(count), 'behind'])
        assert.match(
          warnings.join(),
          /stream-tx\/snapshot-.* all records that it covers, but check the disk/,
        )
      }
      await damaged.stop()
    }
  }
})

test('on a real disk the directory is locked, and everything is recovered', async (t) => {
  const real = createTemporaryFolder(t)
  const options = { ...small, dir: real }
  const group = createFileJournalGroup(options)
  await group.start()
  const tx = await openStream(group, 'tx')
  await tx.appendAll(...long(20))
  await tx.save()
  await assert.rejects(createFileJournalGroup(options).start(), { code: 'SETTEE_JOURNAL_LOCKED' })
  await tx.appendAll('behind')
  await group.stop()
  const next = createFileJournalGroup({ ...options, formerDirs: [path.join(real, 'tx')] })
  await next.start()
  assert.deepEqual((await openStream(next, 'tx')).texts, [...long(20), 'behind'])
  await next.stop()
})

const names = ['tx', 'job', 'mq'] as const

/** The records that were appended to a stream, and how many of them were acknowledged. */
type Scenarios = Record<(typeof names)[number], { texts: string[]; acknowledged: number }>

const counts = { runs: 0, cutWhileStarting: 0, snapshots: 0, refused: 0, recovered: 0 }

/** One run of the group, in which a stream is sometimes left unopened. */
async function live(files: SimulatedFiles, random: Random, scenarios: Scenarios): Promise<void> {
  let isCut = false
  void files.powerCut.then(() => (isCut = true))
  const unlessPowerFails = <Value>(promise: Promise<Value>): Promise<Value | undefined> =>
    Promise.race([promise, files.powerCut.then(() => undefined)])
  const group = await unlessPowerFails(startGroup(files, { random }))
  const streams: Texts[] = []
  for (const name of names) {
    if (group === undefined || isCut) {
      counts.cutWhileStarting++
      return
    }
    if (random.below(4) === 0) continue
    const stream = await unlessPowerFails(openStream(group, name))
    if (stream === undefined) continue
    checkScenario(stream.texts, scenarios[name], name)
    scenarios[name] = { texts: stream.texts, acknowledged: stream.texts.length }
    streams.push(stream)
  }
  if (streams.length === 0) return
  counts.runs++
  const saving = new Set<Texts>()
  while (!isCut) {
    for (const stream of streams) {
      for (let burst = random.below(4); burst > 0; burst--) {
        stream.append(String(random.u32()).padEnd(random.below(random.below(9) === 0 ? 1800 : 90)))
      }
      if (stream.durableIndex === 0 || saving.has(stream) || random.below(8) > 0) continue
      saving.add(stream)
      void stream.save().then(() => {
        saving.delete(stream)
        counts.snapshots++
      })
    }
    await new Promise(setImmediate)
  }
  for (const [name, scenario] of Object.entries(scenarios)) {
    const stream = streams.find(({ texts }) => texts === scenario.texts)
    if (stream !== undefined) scenario.acknowledged = stream.durableIndex
    assert.ok(scenario.acknowledged <= scenario.texts.length, name)
  }
}

function checkScenario(found: readonly string[], scenario: Scenarios['tx'], where: string): void {
  assert.deepEqual(found, scenario.texts.slice(0, found.length), where)
  assert.ok(
    found.length >= scenario.acknowledged,
    `${where}: ${found.length} of ${scenario.acknowledged}`,
  )
}

/** Damages one file. Every stream must open with all acknowledged records, or opening must fail. */
async function openDamagedCopy(
  contents: Contents,
  random: Random,
  scenarios: Scenarios,
): Promise<'recovered' | 'refused'> {
  const damaged = new Map(contents)
  const name = [...contents.keys()][random.below(contents.size)]!
  const bytes = contents.get(name)!.slice()
  if (random.below(3) === 0) damaged.delete(name)
  else {
    bytes[random.below(Math.min(bytes.length, 5000))]! ^= 1 << random.below(8)
    damaged.set(name, bytes)
  }
  const files = await createDisk(damaged, random)
  try {
    const group = await startGroup(files, { onWarning: () => undefined })
    for (const stream of names) {
      checkScenario(
        (await openStream(group, stream)).texts,
        scenarios[stream],
        `${name}, ${stream}`,
      )
    }
    await group.stop()
    return 'recovered'
  } catch (error) {
    if (!isSetteeError(error, 'SETTEE_JOURNAL_CORRUPT')) throw error
    return 'refused'
  }
}

test('after a crash at any operation each stream has all acknowledged records', async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const random = createSeededRandom(seed)
    const files = createSimulatedFiles(random)
    const scenarios: Scenarios = {
      tx: { texts: [], acknowledged: 0 },
      job: { texts: [], acknowledged: 0 },
      mq: { texts: [], acknowledged: 0 },
    }
    for (let generation = 0; generation < 6; generation++) {
      files.cutPowerAfter(random.below(generation % 2 === 0 ? 250 : 80))
      await live(files, random, scenarios)
      files.restart(random.below(2) === 0 ? 'kill' : undefined)
      if (files.names.length > 0) {
        counts[await openDamagedCopy(readContents(files), random, scenarios)]++
      }
    }
  }
  // Every outcome must occur, or the simulation does not cover its cases.
  assert.ok(
    Object.values(counts).every((count) => count > 50),
    JSON.stringify(counts),
  )
})

function noSpace(): Error {
  return Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' })
}
