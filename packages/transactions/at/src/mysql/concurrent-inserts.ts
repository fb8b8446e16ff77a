/**
 * Without gap locks, another session can insert a key between an upsert's before image and the
 * upsert itself. If the upsert leaves that row unchanged, the server reports it like an insert. But
 * a second connection sees that row, whereas it cannot yet see the rows that the upsert has inserted.
 */
import { commitSql, withSession } from '@settee/drivers/internal/mysql'
import type { Row } from '../undo/undo-log.ts'
import { runInOneRoundTrip } from './compound-statement.ts'
import type { Execution } from './execution.ts'
import { imageColumns, imageOf, inChunks, keyCondition, keyOf } from './images.ts'
import { readSettings } from './session-settings.ts'
import type { Table } from './table.ts'

/** @param newRows the locked rows that are missing from the statement's before image. */
export async function hasConcurrentInsert(
  execution: Execution,
  table: Table,
  before: readonly Row[],
  newRows: readonly Row[],
): Promise<boolean> {
  const { environment, session, isOutside, earlierRecords = [] } = execution
  if (isOutside || newRows.length === 0) return false
  if (session.hasDefaultIsolation && (await readSettings(execution)).hasGapLocks) return false
  const select = `SELECT ${imageColumns(table.primaryKey, 't')} FROM ${table.sql} AS t`
  const { answers } = await withSession(environment.lookAhead!, (other) =>
    runInOneRoundTrip(other, [
      { sql: 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED' },
      // A proxy could send a read outside of a transaction to a replica.
      { sql: 'START TRANSACTION' },
      ...inChunks(newRows).map((rows) => ({ sql: `${select} WHERE ${keyCondition(table, rows)}` })),
      { sql: commitSql },
    ]),
  )
  const committed = imageOf(table, table.primaryKey, answers.flat()).rows
  if (committed.length === 0) return false
  // The second connection also sees the rows that this local transaction has removed.
  const earlier = earlierRecords.flatMap((one) =>
    one.tableName === table.name ? one.beforeImage.rows : [],
  )
  const ownKeys = new Set([...earlier, ...before].map((row) => keyOf(table, row)))
  return committed.some((row) => !ownKeys.has(keyOf(table, row)))
}
