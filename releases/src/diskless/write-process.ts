/**
 * Writes the fixture of a node without a disk with the code of the checkout that holds this file.
 *
 *     node write-process.ts FOLDER (POSTGRES_URL | MYSQL_URL)
 */
import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { forkNode } from '@settee/test-support/process'
import { forceCheckpoint } from '../force-checkpoint.ts'
import {
  awaitAll,
  createOperatorApi,
  environmentWith,
  eventually,
  runSettee,
} from '../processes.ts'
import { createTemporaryFolder } from '../releases.ts'
import { runWriter } from '../run-writer.ts'
import { assertHasTexts, backUpJournal } from '../stored-content.ts'
import { choosePorts } from '../stored-ports.ts'
import { journalSchema } from './database.ts'
import { nodeEnv, nodeFlags } from './fixture.ts'
import type { DisklessRecord, Round, RoundRecord, RunningNode } from './fixture.ts'
import { openMysql } from './mysql.ts'
import { openPostgres } from './postgres.ts'
import { assertQueueFormats } from './queue/formats.ts'
import { fillQueue, queueFlags } from './queue/write.ts'
import { assertTransactionFormats } from './transactions/formats.ts'
import { readRows } from './transactions/tables.ts'
import { findResourceId, leaveTransactions } from './transactions/write.ts'
import { startWorker } from './work/application.ts'
import { assertWorkFormats } from './work/formats.ts'
import { leaveWork } from './work/write.ts'

const [folder, url] = process.argv.slice(2) as [string, string]
const database = url.startsWith('mysql:') ? await openMysql(url) : openPostgres(url)
const journalFlag = `--journal=${database.journalUrl}`
const filledTables = [
  'schema',
  'row',
  'mq_block',
  'archive_workflow_attribute',
  'archive_saga_attribute',
]

await runWriter(folder, async (): Promise<DisklessRecord> => {
  const laterSql = await database.createBank()
  const rows = await readRows(database)
  const record = { rows, ...(await runNode()) }
  writeFileSync(join(folder, 'bank.sql'), (await database.dumpBank()) + laterSql)
  writeFileSync(join(folder, 'journal.sql'), await database.dumpJournal())
  const [backup, restored] = [join(folder, 'backup.settee'), join(folder, 'restored')]
  const cut = await backUpJournal(backup, journalFlag)
  await runSettee(['restore', backup, `--data=${restored}`, '--mq.store=folder'])

  assertHasTexts('the backup', [readFileSync(backup)], ['"queueStore":"database"'])
  // Opening a folder may change it.
  using copy = createTemporaryFolder()
  const data = join(copy.path, 'data')
  cpSync(restored, data, { recursive: true })
  const restoredCut = await backUpJournal(join(copy.path, 'backup.settee'), `--data=${data}`)
  await awaitAll(
    assertTransactionFormats(database, record, cut.of('tx'), restoredCut.of('tx')),
    assertWorkFormats(database, cut.of('job')),
    assertQueueFormats(database, join(data, 'mq')),
  )
  return record
})

/** Starts the node, runs both rounds, and kills it. */
async function runNode(): Promise<Omit<DisklessRecord, 'rows'>> {
  await using stack = new AsyncDisposableStack()
  const clusterPort = choosePorts(1)[0]!
  const flags = [
    ...nodeFlags,
    ...queueFlags,
    '--remoting.port=0',
    journalFlag,
    `--cluster.port=${clusterPort}`,
  ]
  // A round writes less than this size, so the only checkpoint lies between the rounds.
  flags.push('--cluster.checkpoint-size=1MiB', '--job.evict-after=1s', '--log.level=error')
  // On a busy machine, a shorter lease could end, which would interrupt the running attempts.
  flags.push('--cluster.lease=30s')
  const script = new URL('node-process.ts', import.meta.url)
  const server = forkNode(stack, [script, ...flags], { env: environmentWith(nodeEnv) })
  const addresses = await server.nextMessage<Omit<RunningNode, 'api'>>()
  const node = { ...addresses, api: createOperatorApi(addresses.url) }
  await eventually(() => node.api('GET /mq/topics'))
  const worker = await startWorker(node.url, true)
  const runRound = async (round: Round): Promise<RoundRecord> => {
    const [xids, keys] = await awaitAll(
      leaveTransactions(node, database, round),
      leaveWork(node, worker, round),
      fillQueue(node, round),
    )
    for (const table of filledTables)
      await eventually(async () =>
        assert.ok(await select('count(*)', table), `settee_${table} is empty`),
      )
    return { xids, keys }
  }
  const early = await runRound('early')
  server.child.send('save')
  await server.nextMessage()
  await forceCheckpoint(node.api, () => select('max(number)', 'snapshot'), 2 ** 20)
  const late = await runRound('late')
  return { clusterPort, early, late, resourceId: await findResourceId(node, late.xids.open) }
}

async function select(aggregate: string, table: string): Promise<number> {
  const [row] = await database.query(
    `SELECT ${aggregate} AS n FROM ${journalSchema}.settee_${table}`,
  )
  return Number(row!['n'])
}
