/**
 * Writes the journals that expect no messages with the code of the checkout that holds this file.
 *
 *     node write-process.ts FOLDER POSTGRES_URL
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { InSyncSetMachine } from '../../../packages/work/mq/src/replication/in-sync-set-machine.ts'
import { dumpDatabase, withPool } from '../data/postgres.ts'
import { eventually, runSettee } from '../processes.ts'
import { createTemporaryFolder } from '../releases.ts'
import { runWriter } from '../run-writer.ts'
import { assertHasTexts, backUpJournal, readJournal } from '../stored-content.ts'
import { choosePorts } from '../stored-ports.ts'
import { journalUrlOf, startSingleNode, type LostFolderRecord } from './node.ts'

const [folder, url] = process.argv.slice(2) as [string, string]
const [unused, restored] = [journalUrlOf(url, 'unused'), journalUrlOf(url, 'restored')]

await runWriter(folder, async (): Promise<LostFolderRecord> => {
  using lost = createTemporaryFolder()
  const record = { clusterPort: choosePorts(1)[0]! }
  await using node = await startSingleNode(unused, join(lost.path, 'first'), record)
  await eventually(async () =>
    assertHasTexts('the log of mq', (await readJournal(unused)).of('mq').packs, [' (unused)']),
  )
  await node.stop('SIGKILL')

  const backup = join(lost.path, 'backup.settee')
  await backUpJournal(backup, `--journal=${unused}`)
  await runSettee([
    'restore',
    backup,
    `--journal=${restored}`,
    `--data=${join(lost.path, 'second')}`,
  ])
  const machine = new InSyncSetMachine()
  machine.restore((await readJournal(restored)).of('mq').snapshot)
  assert.ok(machine.isLeftOut, 'the snapshot of mq lacks its last byte')
  writeFileSync(join(folder, 'database.sql'), await withPool(url, dumpDatabase))
  return record
})
