/**
 * Measures the archive alone: the CPU time and disk space for one finished transaction with two
 * branches and a business key of its own, and a search for a key that no record has, which reads
 * every file. The case `table` writes the same transactions to PostgreSQL. Cases: `files`, `table`.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setImmediate as turn } from 'node:timers/promises'
import { casesOf, createReport, type BenchOptions, type Report, type Row } from '@settee/bench'
import { addRounds, highestOf, inRounds, roundCountOf } from '@settee/bench/rounds'
import { familyCpuUsOf } from '@settee/bench/usage'
import { startPostgres } from '@settee/databases/postgres'
import { Tables } from '@settee/journal/internal/tables'
import { Archive } from '@settee/journal/internal/archive'
import manifest from '../package.json' with { type: 'json' }
import { transactionCodec } from '../../packages/transactions/tx/src/admin/archive-codec.ts'
import { transactionLayout } from '../../packages/transactions/tx/src/admin/archive-layout.ts'
import { openTableDatabase } from '../../packages/platform/cluster/src/server/engine/table-database.ts'
import { firstIdAt } from '../../packages/transactions/tx/src/core/id-sequence.ts'
import type { Transaction } from '../../packages/transactions/tx/src/core/transaction.ts'
import { committed, Scenario } from '../../packages/transactions/tx/test/support/core/fixtures.ts'

const listRestored = () => ({ items: [], completeSince: 0 })
const row = { system: 'settee', version: manifest.version, ours: true }

export async function run(options: BenchOptions): Promise<Row[]> {
  const cases = casesOf(options, ['files', 'table'])
  const report = createReport('archive', options)
  if (cases.includes('files')) await measureFiles(report, options)
  if (cases.includes('table')) await measureTable(report, options)
  return report.rows()
}

/** The CPU time is that of the leader and, in a row of its own, that of the database. */
async function measureTable(report: Report, options: BenchOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const args = ['--fsync=on', '--max_wal_size=4GB', '--shared_buffers=256MB']
  const server = stack.adopt(await startPostgres({ args }), (one) => one.stop())
  const tables = stack.adopt(new Tables(openTableDatabase(server.url)), (one) => one.close())
  const table = { tables, name: 'tx', layout: transactionLayout, isLeading: () => true }
  const archive = new Archive({ dir: null, codec: transactionCodec, listRestored, table })
  await archive.open(() => 0)
  stack.defer(() => archive.close())
  const [sample, batchSize, batchCount] = [createSample(), 2200, options.quick ? 8 : 50]
  let beganAt = Date.now()
  const writeRound = async () => {
    const [databaseStartUs, count] = [familyCpuUsOf(server.pid), batchSize * batchCount]
    let leaderUs = 0
    for (let batch = 0; batch < batchCount; batch++) {
      const items = Array.from({ length: batchSize }, () => copySample(sample, beganAt++))
      const start = process.cpuUsage()
      for (const item of items) archive.add(item)
      while (archive.unwritten().length > 0) await archive.flush()
      const { user, system } = process.cpuUsage(start)
      leaderUs += user + system
    }
    return {
      leader: leaderUs / count,
      database: (familyCpuUsOf(server.pid) - databaseStartUs) / count,
    }
  }
  await writeRound()
  const rounds: Awaited<ReturnType<typeof writeRound>>[] = []
  for (let i = 0; i < roundCountOf(options); i++) rounds.push(await writeRound())
  const size =
    "SELECT pg_total_relation_size('settee_archive_tx') / count(*) AS size FROM settee_archive_tx"
  const figures = { bytesPerItem: Number((await tables.query('search', size)).rows[0]!['size']) }
  for (const part of ['leader', 'database'] as const) {
    const cpuRounds = rounds.map((round) => ({ cpuUsPerOp: round[part] }))
    addRounds(
      report,
      { ...row, case: `table, ${part}`, ...(part === 'database' && { figures }) },
      cpuRounds,
    )
  }
}

async function measureFiles(report: Report, options: BenchOptions): Promise<void> {
  const countPerRound = options.quick ? 300_000 : 1_000_000
  const count = countPerRound * roundCountOf(options)
  const dir = await mkdtemp(join(tmpdir(), 'settee-bench-archive-'))
  const archive = new Archive({ dir, codec: transactionCodec, listRestored })
  const [sample, startMs] = [createSample(), Date.now()]
  /** Returns the CPU time in µs for creating the transactions and passing them to `add`. */
  const feed = async (round: number, add: (transaction: Transaction) => void): Promise<number> => {
    const start = process.cpuUsage()
    for (let i = round * countPerRound; i < (round + 1) * countPerRound; i++) {
      add(copySample(sample, startMs + i))
      if (i % 64 === 0) await turn()
    }
    await archive.flush()
    const { user, system } = process.cpuUsage(start)
    return user + system
  }
  const recent: Transaction[] = []
  const writes = await inRounds(options, async (round) => {
    const baseUs = await feed(round, (one) => (recent[one.beganAt % 256] = one))
    const spentUs = await feed(round, (one) => archive.add(one))
    return { cpuUsPerOp: (spentUs - baseUs) / countPerRound }
  })
  const bytesPerItem = (await archive.status()).sizeBytes / count
  const searches = await inRounds(options, async (round) => {
    // Each round has its own key, because the archive remembers which files lack a key.
    const texts = [`no such key ${round}`]
    const delays = monitorEventLoopDelay({ resolution: 1 })
    delays.enable()
    const searchStartMs = performance.now()
    await archive.search({ matches: () => false, limit: 1, texts })
    const opsPerSecond = (1000 * count) / (performance.now() - searchStartMs)
    delays.disable()
    return { opsPerSecond, maxPauseMs: delays.max / 1e6 }
  })
  await archive.close()
  await rm(dir, { recursive: true })
  addRounds(report, { ...row, case: 'write', figures: { bytesPerItem } }, writes)
  addRounds(
    report,
    { ...row, case: 'search', figures: highestOf(searches, 'maxPauseMs') },
    searches,
  )
}

function createSample(): Transaction {
  const scenario = new Scenario()
  const xid = scenario.begin()
  const branchIds = ['stock', 'account'].map((resourceId) => scenario.register(xid, { resourceId }))
  scenario.commit(xid)
  for (const branchId of branchIds) scenario.end(xid, branchId, committed)
  return scenario.state.finished(xid)!
}

/** The key is random, and the steps take up to 15 ms each. */
function copySample(sample: Transaction, beganAt: number): Transaction {
  const transactionId = firstIdAt(beganAt)
  let at = beganAt
  const timeline = sample.timeline.map((entry) => ({
    ...entry,
    at: (at += Math.floor(Math.random() * 16)),
    branchId: entry.branchId && transactionId + entry.branchId,
  }))
  return {
    ...sample,
    xid: Buffer.from(`127.0.0.1:8091:${transactionId}`).toString(),
    name: Buffer.from(`purchase [order-${Math.floor(Math.random() * 1e12)}]`).toString(),
    transactionId,
    beganAt,
    endedAt: at,
    ending: { by: 'commit', at, reason: '' },
    branches: sample.branches.map((one) => ({ ...one, branchId: transactionId + one.branchId })),
    timeline,
  }
}
