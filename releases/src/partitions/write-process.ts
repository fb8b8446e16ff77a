/**
 * Writes the fixture of partitions with the code of the checkout that holds this file: the folder
 * `data` of a node that was killed, `database.sql`, and a backup.
 *
 *     node write-process.ts FOLDER POSTGRES_URL
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as settee from 'settee'
import { startExecutor, type Executor } from '../data/executor.ts'
import { findExecutorAdmin } from '../data/fixture.ts'
import { dumpDatabase, withPool } from '../data/postgres.ts'
import { createApi, eventually, runSettee } from '../processes.ts'
import { runWriter } from '../run-writer.ts'
import { readJournal } from '../stored-content.ts'
import { choosePorts } from '../stored-ports.ts'
import { backupName, connect, order, report, startNode, type PartitionsRecord } from './orders.ts'

const [folder, databaseUrl] = process.argv.slice(2) as [string, string]
const orderIds = Array.from({ length: 12 }, (_, i) => `o-${i}`)
const attributes = { shop: 'north' }

await runWriter(folder, async (): Promise<PartitionsRecord> => {
  const [clusterPort, executorPort] = choosePorts(2) as [number, number]
  const flags = ['--partitions=3', '--job.evict-after=1ms', '--cluster.checkpoint-size=2KiB']
  await using node = await startNode(join(folder, 'data'), databaseUrl, clusterPort, ...flags)
  const { start } = await connect(new AsyncDisposableStack(), node.url)
  await eventually(async () => {
    const { items, spread } = await createApi(node.url)<{
      items: { share: number }[]
      spread: string[]
    }>('GET /partition/partitions')
    assert.deepEqual([items.filter(({ share }) => share > 0).length, spread.length], [3, 2])
  })
  for (const id of orderIds) await start(order, id, { id, attributes })
  await untilCount('SELECT DISTINCT cluster, owner FROM settee_row', 2 * orderIds.length)
  await untilCount("SELECT DISTINCT cluster FROM settee_snapshot WHERE stream = 'job'", 3)
  await using executor = await startExecutor(executorPort)
  await sendRuns(node.url, executor)
  await runSettee(['backup', join(folder, backupName), `--url=${node.url}`, '--by=ada'])
  await node.stop('SIGKILL')
  // The first byte is the version minus one.
  assert.equal((await readJournal(databaseUrl)).of('job').snapshot[0], 4)
  writeFileSync(join(folder, 'database.sql'), await withPool(databaseUrl, dumpDatabase))
  return { orderIds, attributes, clusterPort, executorPort, executorRuns: executor.runs }
})

async function sendRuns(url: string, executor: Executor): Promise<void> {
  const api = createApi(url)
  const argv = [`--url=${url}`, '--log.level=off', '--job.timeout=90s']
  // Only a job that is declared in code is spread.
  const declaration = settee.schedule(report, {}, () => {})
  const worker = await settee.createApp({ name: 'reports' }).use(declaration).start({ argv })
  await eventually(async () => {
    const { spread } = await api<{ spread: string[] }>('GET /partition/partitions')
    assert.ok(spread.includes(report.name))
  })
  await worker.stop()
  await executor.register(await findExecutorAdmin({ api }))
  const { context } = await settee.createApp({ name: 'clerk' }).start({ argv })
  for (const id of orderIds) await settee.jobs(context).enqueue(report, id, { id })
  await eventually(() => assert.equal(executor.runs.length, orderIds.length))
  // The lowest six bits of a `logId` are its partition.
  assert.ok(executor.runs.some((logId) => logId % 64 !== 0))
}

function untilCount(sql: string, count: number): Promise<void> {
  return withPool(databaseUrl, (pool) =>
    eventually(async () => assert.equal((await pool.query(sql)).rowCount, count)),
  )
}
