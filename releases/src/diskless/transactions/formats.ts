/** Verifies that the fixture has the formats of the coordinator and of AT mode. */
import assert from 'node:assert/strict'
import { decodeCommand } from '../../../../packages/transactions/tx/test/support/stored-formats.ts'
import {
  assertHasKinds,
  assertHasTexts,
  decodeRecords,
  type StreamCut,
} from '../../stored-content.ts'
import type { Database } from '../database.ts'
import { rounds, type DisklessRecord } from '../fixture.ts'

export async function assertTransactionFormats(
  database: Database,
  record: DisklessRecord,
  stream: StreamCut,
  restored: StreamCut,
): Promise<void> {
  const [log, snapshot] = ['the log of tx', 'the snapshot of tx']
  const commands = decodeRecords(stream, decodeCommand)
  assertHasKinds(log, commands, ['reserve'])
  assert.partialDeepStrictEqual(commands, [{ kind: 'beginReserved', xid: record.late.xids.open }])
  assertHasKinds('the restored log of tx', decodeRecords(restored, decodeCommand), [
    'dropReservations',
  ])
  const fields = ['isExtended', 'stamp']
  // MySQL does not lock first, and its pools have no former id.
  if (database.kind === 'postgres') {
    fields.push('formerIds')
    assertHasKinds(log, commands, ['withdrawBranch'])
    assertHasTexts(snapshot, [stream.snapshot], ['withdrawnCount'])
  }
  assertHasTexts(log, stream.packs, fields)
  assertHasTexts(snapshot, [stream.snapshot], ['"version":5', 'reservations', ...fields])

  for (const round of rounds) {
    const { open, stopped } = record[round].xids
    const rows = await database.query(
      `SELECT * FROM undo_log WHERE xid IN ('${open}', '${stopped}')`,
    )
    const pieces = rows.flatMap((row) => [
      Buffer.from(row['context'] as string),
      row['rollback_info'] as Buffer,
    ])
    assertHasTexts('undo_log', pieces, [
      '#settee-v2:jackson',
      'invoice_line',
      'coupon',
      ...database.undoTexts,
    ])
  }
}
