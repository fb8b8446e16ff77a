/**
 * Writes the journals that node.ts lists, with the code of the checkout that holds this file.
 *
 *     node write-process.ts FOLDER POSTGRES_URL
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { forkNode } from '@settee/test-support/process'
import {
  FileMachine,
  InSyncSetMachine,
} from '../../../packages/work/mq/test/support/stored-formats.ts'
import { dumpDatabase, withPool } from '../data/postgres.ts'
import {
  awaitAll,
  createOperatorApi,
  environmentWith,
  eventually,
  runSettee,
  startControlPlane,
} from '../processes.ts'
import { createTemporaryFolder } from '../releases.ts'
import { runWriter } from '../run-writer.ts'
import { assertHasTexts, backUpJournal, decodeRecords, readJournal } from '../stored-content.ts'
import { choosePorts } from '../stored-ports.ts'
import { flagsOf, instanceScript, journalUrlOf, type LostFolderRecord } from './node.ts'

const [folder, url] = process.argv.slice(2) as [string, string]
const [unused, restored] = [journalUrlOf(url, 'unused'), journalUrlOf(url, 'restored')]

await runWriter(folder, async (): Promise<LostFolderRecord> => {
  using lost = createTemporaryFolder()
  const record = { clusterPort: choosePorts(1)[0]! }
  await using node = await startControlPlane([
    'server',
    '--cluster.single',
    ...flagsOf(unused, join(lost.path, 'first'), record),
  ])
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
  await awaitAll(loseReplica(lost.path, record), interruptTakeover(lost.path))
  await interruptMove(record)
  writeFileSync(join(folder, 'database.sql'), await withPool(url, dumpDatabase))
  return record
})

async function loseReplica(lost: string, record: LostFolderRecord): Promise<void> {
  const journal = journalUrlOf(url, 'replicated')
  const start = (name: string, clusterPort: number) =>
    startControlPlane([
      'server',
      '--cluster.checkpoint-size=2KiB',
      ...flagsOf(journal, join(lost, name), { clusterPort }),
    ])
  await using leader = await start('leader', record.clusterPort)
  await using follower = await start('follower', 0)
  const api = createOperatorApi(leader.url)
  let count = 0
  const waitForSnapshot = (memberCount: number) =>
    eventually(async () => {
      await api(`POST /mq/topics/filler/groups/g${count++}/subscribe`, {})
      await api('POST /config/documents/filler/publish', {
        content: `${count}`.padEnd(4000, 'x'),
        group: 'OTHER',
      })
      const machine = new InSyncSetMachine()
      machine.restore((await readJournal(journal)).of('mq').snapshot)
      assert.deepEqual(
        [machine.recorded?.members.length, machine.wasReplicated],
        [memberCount, true],
      )
    })
  await waitForSnapshot(2)
  await follower.stop('SIGTERM')
  await waitForSnapshot(1)
}

async function interruptTakeover(lost: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const start = (name: string) =>
    forkNode(stack, [instanceScript, journalUrlOf(url, 'takeover'), join(lost, name)], {
      env: environmentWith(),
    })
  const old = start('old')
  await old.nextMessage()
  old.child.kill('SIGKILL')
  start('new')
  const sql = "SELECT FROM settee_lease WHERE address = '(takeover) requested'"
  await withPool(url, (pool) =>
    eventually(async () => assert.equal((await pool.query(sql)).rowCount, 1)),
  )
}

async function interruptMove(record: LostFolderRecord): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const journal = journalUrlOf(url, 'moving')
  const flags = [
    ...flagsOf(journal, join(folder, 'moving'), record),
    `--http.port=${await freePort()}`,
    '--log.level=error',
  ]
  const script = new URL('moving-process.ts', import.meta.url)
  const { child } = forkNode(stack, [script, ...flags], { env: environmentWith() })
  assert.deepEqual(await once(child, 'exit'), [null, 'SIGKILL'])
  const machine = new FileMachine()
  const commands = decodeRecords((await readJournal(journal)).of('mq-files'), (reader) =>
    machine.decode(reader),
  )
  assert.partialDeepStrictEqual(commands, [
    { kind: 'chosen', isInUse: false },
    { kind: 'removed' },
    { kind: 'added' },
  ])
}
