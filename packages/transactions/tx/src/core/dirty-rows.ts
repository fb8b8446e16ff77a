/**
 * Parses the report of rows that cannot be rolled back. The state stores the text that the resource
 * manager sent, `{"dirty":{…}}`, and only this file parses it. An invalid report is not shown.
 */
import type { DirtyRow, DirtyRows } from '../api.ts'

/** Returns null if the text is not a valid report. */
export function readDirtyRows(text: string): DirtyRows | null {
  if (text === '') return null
  try {
    const { dirty } = JSON.parse(text) as { dirty?: Partial<DirtyRows> }
    const { code, message, rows, omittedRows, digest } = dirty ?? {}
    const isReport = typeof code === 'string' && typeof message === 'string' && Array.isArray(rows)
    if (!isReport || !rows.every(isRow)) return null
    const report = { code, message, rows, omittedRows: Number(omittedRows ?? 0) }
    return typeof digest === 'string' ? { ...report, digest: digest.slice(0, 64) } : report
  } catch {
    return null
  }
}

function isRow(row: Partial<DirtyRow> | null): boolean {
  return typeof row?.tableName === 'string' && typeof row.sql === 'object' && row.sql !== null
}
