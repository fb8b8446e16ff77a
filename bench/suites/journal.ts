/**
 * `npm run bench -- journal`: durable records of 200 bytes per second, from 1, 16 and 256
 * concurrent writers. Each writer waits for its record to be durable before it appends the next.
 *
 * It is compared with a raw baseline, which is only group commit (fs.write and fdatasync on a
 * preallocated file, with no checksum, index or API), and with node:sqlite in WAL mode with full
 * synchronisation. SQLite runs with one insert per transaction and, in its favour, with as many
 * inserts per transaction as there are writers. The goal is at least half of the baseline's
 * throughput.
 */
import fs from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { Queue } from '@settee/kit'
import { createFileJournal } from '@settee/journal/internal'
import { createReport, measure, type BenchOptions, type Row, type Workload } from '@settee/bench'
import { addRounds, durationsOf, inTurns } from '@settee/bench/rounds'
import manifest from '../package.json' with { type: 'json' }

const recordBytes = 200
/** Keeps the journal's directory small, as a replica's snapshots do. */
const snapshotEveryBytes = 128 * 2 ** 20
const emptyState = new Uint8Array(0)
const nodeVersion = process.versions.node
const sqliteVersion = process.versions['sqlite'] ?? 'unknown'

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('journal', options)
  for (const writers of [1, 16, 256]) {
    await using stack = new AsyncDisposableStack()
    const { path: dir } = stack.use(
      await mkdtempDisposable(path.join(os.tmpdir(), 'settee-bench-')),
    )
    const systems = [
      {
        names: { system: 'settee', version: manifest.version, ours: true },
        workload: await openJournal(stack, path.join(dir, 'journal'), writers),
      },
      {
        names: { system: 'raw write+fdatasync', version: nodeVersion, ours: false },
        workload: openBaseline(stack, path.join(dir, 'baseline'), writers),
      },
      ...[...new Set([1, writers])].map((count) => ({
        names: { system: `node:sqlite, ${count} a txn`, version: sqliteVersion, ours: false },
        workload: openSqlite(stack, path.join(dir, `sqlite-${count}`), count),
      })),
    ]
    const all = await inTurns(systems, options, ({ workload }, round) =>
      measure({ ...workload, ...durationsOf(round, options) }, options),
    )
    const name = writers === 1 ? '1 writer' : `${writers} writers`
    for (const [{ names }, rounds] of all) addRounds(report, { case: name, ...names }, rounds)
  }
  return report.rows()
}

async function openJournal(
  stack: AsyncDisposableStack,
  dir: string,
  writers: number,
): Promise<Workload> {
  const journal = createFileJournal({ dir })
  const waiting = new Queue<() => void>()
  let durableIndex = 0
  let isSaving = false

  async function saveSnapshot(): Promise<void> {
    isSaving = true
    await journal.saveSnapshot(durableIndex, emptyState)
    isSaving = false
  }

  await journal.open({
    onSnapshot: () => undefined,
    onRecord: () => undefined,
    onDurable(index) {
      for (; durableIndex < index; durableIndex++) waiting.shift()!()
      const isDue = journal.stats().bytesSinceSnapshot > snapshotEveryBytes
      if (isDue && !isSaving) void saveSnapshot()
    },
    onFailed(error) {
      throw error
    },
  })
  const record = Buffer.alloc(recordBytes, 'r')
  stack.defer(() => journal.close())
  return {
    inFlight: writers,
    start(done) {
      journal.append(record)
      waiting.push(done)
    },
  }
}

/** Only group commit: the maximum that the disk and Node's thread pool allow. */
function openBaseline(stack: AsyncDisposableStack, file: string, writers: number): Workload {
  const sizeBytes = 64 * 2 ** 20
  fs.writeFileSync(file, Buffer.alloc(sizeBytes), { flush: true })
  const fd = fs.openSync(file, 'r+')
  stack.defer(() => fs.closeSync(fd))
  const batch = Buffer.alloc(writers * recordBytes, 'r')
  let waiting: (() => void)[] = []
  let isFlushing = false
  let at = 0

  function flush(): void {
    const flushed = waiting
    waiting = []
    const size = flushed.length * recordBytes
    if (at + size > sizeBytes) at = 0
    fs.write(fd, batch, 0, size, at, (writeError) => {
      if (writeError !== null) throw writeError
      at += size
      fs.fdatasync(fd, (syncError) => {
        if (syncError !== null) throw syncError
        for (const done of flushed) done()
        if (waiting.length > 0) setImmediate(flush)
        else isFlushing = false
      })
    })
  }

  return {
    inFlight: writers,
    start(done) {
      waiting.push(done)
      if (isFlushing) return
      isFlushing = true
      setImmediate(flush)
    },
  }
}

function openSqlite(stack: AsyncDisposableStack, file: string, perTransaction: number): Workload {
  const database = stack.use(new DatabaseSync(file))
  database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL')
  database.exec('CREATE TABLE log (id INTEGER PRIMARY KEY, record BLOB)')
  const insert = database.prepare('INSERT INTO log (record) VALUES (?)')
  const record = Buffer.alloc(recordBytes, 'r')
  return {
    // SQLite's calls are synchronous, so nothing can be in flight.
    inFlight: 1,
    opsPerStart: perTransaction,
    start(done) {
      if (perTransaction > 1) database.exec('BEGIN')
      for (let i = 0; i < perTransaction; i++) insert.run(record)
      if (perTransaction > 1) database.exec('COMMIT')
      done()
    },
  }
}
