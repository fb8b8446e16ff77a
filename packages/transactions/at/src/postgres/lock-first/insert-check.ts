/**
 * An INSERT has no row version that would show a change since its snapshot. Later branches may have
 * inserted and deleted its key in that time, and their rollback would then find an unexpected row.
 */
import type { PgQuery } from '@settee/drivers/internal/postgres'
import type { BranchKey } from '../../undo/undo-log.ts'
import { failSql } from './value-sql.ts'

/** Follows the INSERT with a new snapshot. It fails if both the INSERT and a later branch have written. */
export function buildInsertCheck(undoTable: string, { xid, branchId }: BranchKey): PgQuery {
  const text =
    'SELECT WHERE CASE WHEN pg_catalog.txid_current_if_assigned() IS NOT NULL AND EXISTS ' +
    `(SELECT FROM ${undoTable} WHERE xid = $1::pg_catalog.text AND branch_id > $2::pg_catalog.int8) ` +
    `THEN ${failSql('a later branch has written')} IS NULL END`
  return { text, values: [xid, String(branchId)], prepare: true }
}
