/** Turns the rows that a statement has touched into the records of an undo log. */
import type { RecordedStatement } from '../../branch.ts'
import type { LockableRecords } from '../../lock-keys.ts'
import type { Table } from '../catalog/table.ts'
import type { Extension } from '../undo/steps.ts'
import { haveSameKey, recordsOf } from './image-rows.ts'
import { refuseNewKey } from './refusals.ts'
import { allowsNewKey } from './requirements.ts'
import { isUpdated, type Run, type TouchedRow, type TouchedTable } from './touched.ts'

interface TableUndo {
  readonly table: Table
  readonly undo: RecordedStatement
  readonly changesKey?: boolean
}

/** @param locks the statement's constraint locks. */
export function undoRecordsOf(run: Run, locks: readonly LockableRecords[]): RecordedStatement[] {
  const parts: TableUndo[] = []
  for (const touched of run.touched) parts.push(...statementsOf(touched, run.isIndirect === true))
  const isPortable =
    run.isIndirect !== true && parts.every((part) => part.table.isPortable && !part.changesKey)
  const records = isPortable
    ? orderForUndo(parts).map(({ undo }) => undo)
    : parts.map(({ undo }, i) => ({ ...undo, extension: { continues: i > 0 } satisfies Extension }))
  const [first] = records
  if (first !== undefined && locks.length > 0) {
    records[0] = { ...first, locks: [...(first.locks ?? []), ...locks] }
  }
  return records
}

/**
 * Splits a statement's changes into a DELETE, an UPDATE and an INSERT. They are undone in reverse
 * order, so the unique values that each step restores are free by then.
 */
function statementsOf(touched: TouchedTable, isIndirect: boolean): readonly TableUndo[] {
  const { table, rows } = touched
  const deletedRows = rows.filter(({ before, after }) => before !== undefined && !after)
  const updatedRows = rows.filter(isUpdated)
  const insertedRows = rows.filter(({ before, after }) => after !== undefined && !before)
  const statements: TableUndo[] = []
  if (deletedRows.length > 0) statements.push(undoOf('DELETE', table, deletedRows))
  if (updatedRows.length > 0) statements.push(updateOf(touched, updatedRows, isIndirect))
  if (insertedRows.length > 0) statements.push(undoOf('INSERT', table, insertedRows))
  return statements
}

function updateOf(
  { table, target }: TouchedTable,
  rows: readonly TouchedRow[],
  isIndirect: boolean,
): TableUndo {
  const assigned = target?.columns ?? []
  const columns = isIndirect || !table.isPortable ? withChanged(table, rows, assigned) : assigned
  const update = undoOf('UPDATE', table, rows, table.primaryKey.length > 0 ? columns : undefined)
  const { beforeImage, afterImage } = update.undo
  if (beforeImage.rows.every((row, i) => haveSameKey(row, afterImage.rows[i]!))) return update
  // Two rows can share a deferrable key until the commit.
  if (table.isKeyDeferrable || !(isIndirect || allowsNewKey(table))) {
    const keys = table.primaryKey.map(({ name }) => name)
    throw refuseNewKey(table, keys.find((name) => columns.includes(name)) ?? keys[0]!)
  }
  return { table, undo: { ...update.undo, locks: [beforeImage] }, changesKey: true }
}

/** Adds the columns that triggers and cascades have changed. */
function withChanged(
  { columns }: Table,
  rows: readonly TouchedRow[],
  assigned: readonly string[],
): readonly string[] {
  const changed = columns.filter((_, i) => rows.some((row) => row.before![i] !== row.after![i]))
  return [...assigned, ...changed.map(({ name }) => name)]
}

/** @param updatedColumns columns that an UPDATE sets. */
function undoOf(
  sqlType: RecordedStatement['sqlType'],
  table: Table,
  rows: readonly TouchedRow[],
  updatedColumns?: readonly string[],
): TableUndo {
  const emptyImage = { tableName: table.name, rows: [] }
  const imageOf = (state: 'before' | 'after'): LockableRecords =>
    recordsOf(
      table,
      rows.map((row) => row[state]!),
      updatedColumns,
    )
  const beforeImage = sqlType === 'INSERT' ? emptyImage : imageOf('before')
  const afterImage = sqlType === 'DELETE' ? emptyImage : imageOf('after')
  return { table, undo: { sqlType, tableName: table.name, beforeImage, afterImage } }
}

/** Orders the records so that the undo deletes child rows first and restores parent rows first. */
function orderForUndo(statements: readonly TableUndo[]): readonly TableUndo[] {
  const ordered = [...statements]
  // Each round places at least one record. With cyclic foreign keys no order is correct.
  for (let round = 1; round < ordered.length; round++) {
    for (let i = 1; i < ordered.length; i++) {
      const [first, second] = [ordered[i - 1]!, ordered[i]!]
      const isOutOfOrder =
        (second.undo.sqlType === 'INSERT' && referencesTable(first.table, second.table)) ||
        (first.undo.sqlType === 'DELETE' && referencesTable(second.table, first.table))
      if (isOutOfOrder) ordered.splice(i - 1, 2, second, first)
    }
  }
  return ordered
}

function referencesTable(child: Table, parent: Table): boolean {
  return child.oid !== parent.oid && child.references.some((key) => key.parent.oid === parent.oid)
}
