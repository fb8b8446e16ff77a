import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createFileJournalGroup, createReplica } from '@settee/journal/internal'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createCoordinatorMachine } from '@settee/tx/internal'
import { repairFolder } from './repair.ts'

async function open(dir: string) {
  const group = createFileJournalGroup({
    dir: join(dir, 'journal'),
    segmentBytes: 2 ** 16,
    maxRecordBytes: 999,
  })
  await group.start()
  const machine = createCoordinatorMachine()
  const replica = createReplica({ journal: group.journal('tx'), machine })
  await replica.start()
  return { group, machine, replica }
}

test('a repair that loses the begin of a reserved xid does not let it begin again', async (t) => {
  const dir = createTemporaryFolder(t)
  const { group, replica } = await open(dir)
  const owner = { applicationId: 'shop', transactionServiceGroup: 'default', callerHash: '' }
  const terms = { address: 'tc:1', firstId: 1, count: 2, name: 'pay', timeoutMs: 1000, ...owner }
  await replica.proposeAsync({ kind: 'reserve', terms, returnedId: 0, now: 1 })
  await replica.proposeAsync({ kind: 'beginReserved', xid: 'tc:1:1', name: 'pay [lost]', now: 2 })
  await replica.proposeAsync({ kind: 'beginReserved', xid: 'tc:1:2', name: '', now: 3 })
  await group.stop()
  const file = join(dir, 'journal', 'segment-0000000000000001.log')
  const bytes = readFileSync(file)
  bytes.write('????', bytes.indexOf('lost'))
  writeFileSync(file, bytes)

  await repairFolder(dir, { isDryRun: false, isOnlyCopy: false, laterRecords: 'keep' })
  const repaired = await open(dir)
  await repaired.group.stop()
  assert.deepEqual([...repaired.machine.state.transactions.keys()], ['tc:1:2'])
  assert.equal(repaired.machine.state.reservations.findUnused('tc:1:1'), undefined)
})
