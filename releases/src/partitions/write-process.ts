/**
 * Writes the fixture of partitions with the code of the checkout that holds this file: the folder
 * `data` of a node that was killed, `database.sql`, and a backup.
 *
 *     node write-process.ts FOLDER POSTGRES_URL
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { dumpDatabase, withPool } from '../data/postgres.ts'
import { createApi, eventually, runSettee } from '../processes.ts'
import { runWriter } from '../run-writer.ts'
import { backupName, connect, order, startNode, type PartitionsRecord } from './orders.ts'

const [folder, databaseUrl] = process.argv.slice(2) as [string, string]
const orderIds = Array.from({ length: 12 }, (_, i) => `o-${i}`)

await runWriter(folder, async (): Promise<PartitionsRecord> => {
  const flags = ['--partitions=3', '--job.evict-after=1ms', '--cluster.checkpoint-size=2KiB']
  await using node = await startNode(join(folder, 'data'), databaseUrl, ...flags)
  const { start } = await connect(new AsyncDisposableStack(), node.url)
  await eventually(async () => {
    const { items, spread } = await createApi(node.url)<{
      items: { share: number }[]
      spread: string[]
    }>('GET /partition/partitions')
    assert.deepEqual([items.filter(({ share }) => share > 0).length, spread.length], [3, 2])
  })
  for (const id of orderIds) await start(order, id, { id })
  await untilCount('SELECT DISTINCT cluster, owner FROM settee_row', 2 * orderIds.length)
  await untilCount("SELECT DISTINCT cluster FROM settee_snapshot WHERE stream = 'job'", 3)
  await runSettee(['backup', join(folder, backupName), `--url=${node.url}`, '--by=ada'])
  await node.stop('SIGKILL')
  writeFileSync(join(folder, 'database.sql'), await withPool(databaseUrl, dumpDatabase))
  return { orderIds }
})

function untilCount(sql: string, count: number): Promise<void> {
  return withPool(databaseUrl, (pool) =>
    eventually(async () => assert.equal((await pool.query(sql)).rowCount, count)),
  )
}
