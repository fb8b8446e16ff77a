/** Restores a backup that was taken between the reservation of an xid and its commit. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { sharePostgres } from '@settee/databases/shared'
import { createTx } from '@settee/tx'
import { restoreBackup } from '../src/backup/restore.ts'
import { createControlPlane } from '../src/index.ts'

const pay = { name: 'pay', timeoutMs: 3_600_000 }

test('a reserved xid that commits after the backup gets no second outcome', async (t) => {
  const folder = createTemporaryFolder(t)
  const file = join(folder, 'backup')
  await using stack = new AsyncDisposableStack()
  const postgres = stack.adopt(await sharePostgres(), (one) => one.stop())
  async function start(name: string, journal = '') {
    const settings = { 'mq.min-free': 0, data: join(folder, name), ...(journal && { journal }) }
    const plane = await startControlPlane(stack, createControlPlane(), { settings })
    // The first client's clock stands still, so that its reservation outlasts the backup.
    const timing = name === 'old' && { clock: createManualClock(Date.now()) }
    const tx = createTx({ applicationId: 'shop', address: plane.addressOf('tx'), ...timing })
    return { plane, tx: stack.adopt(tx, () => tx.close()) }
  }
  const old = await start('old')
  for (let i = 0; i < 10; i++) await old.tx.run(pay, () => {})
  const open = await old.tx.begin(pay)
  const response = await fetch(`${old.plane.url}/api/v1/backup/file`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"by":"ada"}',
  })
  await writeFile(file, await response.bytes())
  const xid = await old.tx.run(pay, () => old.tx.currentXid()!)
  assert.ok(xid < open, 'the xid was reserved before the backup')

  for (const [name, journal] of Object.entries({ folder: '', database: postgres.url })) {
    await restoreBackup(file, join(folder, name), journal)
    const { tx } = await start(name, journal)
    await assert.rejects(tx.rollback(xid), { code: 'SETTEE_TX_OUTCOME_UNKNOWN' })
    await assert.rejects(tx.commit(xid), { code: 'SETTEE_TX_OUTCOME_UNKNOWN' })
    assert.equal((await tx.status(xid)).status, 'unknown')
    await tx.commit(open)
  }
})
