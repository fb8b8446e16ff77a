/** Rolls back the stored transactions, and compares the rows with those from before them. */
import assert from 'node:assert/strict'
import { createApp, transactions } from 'settee'
import { eventually } from '../../processes.ts'
import type { Database } from '../database.ts'
import { rounds, type DisklessRecord, type RunningNode } from '../fixture.ts'
import { readRows } from './tables.ts'

/** This close to its end, a reservation may or may not have expired. */
const toleranceMs = 600_000

/** @param isRestored a restore drops the reserved xids. */
export async function checkTransactions(
  { url, api }: RunningNode,
  database: Database,
  record: DisklessRecord,
  isRestored: boolean,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const app = await createApp({ name: 'bank' }).start({ argv: [`--url=${url}`, '--log.level=off'] })
  stack.defer(() => app.stop())
  const tx = transactions(app.context)
  assert.notDeepEqual(await readRows(database), record.rows)
  const session = stack.use(await database.connect(tx, { resourceId: record.resourceId }))
  for (const round of rounds) {
    const { open, stopped, unused, reservedUntil } = record[round].xids
    const { status } = await tx.status(unused)
    const leftMs = reservedUntil - Date.now()
    if (isRestored || leftMs < -toleranceMs) assert.equal(status, 'unknown')
    else if (leftMs > toleranceMs) await tx.commit(unused)
    // Its name comes from the reservation.
    assert.partialDeepStrictEqual(await api(`GET /tx/transactions/${open}`), {
      name: `transfer-${round}`,
    })
    // A branch that was not withdrawn would still lock this row.
    await tx.run({ name: 'probe' }, async () => {
      await session.query('INSERT INTO account VALUES (?, 0)', [`${round}-missing`])
      await session.query('DELETE FROM account WHERE id = ?', [`${round}-missing`])
    })
    await tx.rollback(open)
    await database.query(`UPDATE account SET cents = 70 WHERE id = '${round}-stopped'`)
    await api(`POST /tx/transactions/${stopped}/retry`, {})
    for (const xid of [open, stopped])
      await eventually(async () =>
        assert.partialDeepStrictEqual(await tx.status(xid), {
          status: 'rolledBack',
          isFinished: true,
        }),
      )
  }
  // Today's code must also work with the capture triggers that the release has installed.
  const repay = async (): Promise<void> => {
    await session.query('UPDATE loan SET cents = 0')
    throw new Error('no money')
  }
  await assert.rejects(tx.run({ name: 'repay' }, repay), /no money/)
  await eventually(async () => {
    assert.deepEqual(await readRows(database), record.rows)
    assert.deepEqual(await database.query('SELECT xid FROM undo_log WHERE log_status = 0'), [])
  })
}
