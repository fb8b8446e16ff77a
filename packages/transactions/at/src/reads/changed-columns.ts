/** Tells the coordinator how a branch can have kept rows out of the results of other transactions. */
import { anyName, type ChangedColumns } from '@settee/tx/internal/resource'
import { escapeTable } from '../lock-keys.ts'
import type { StatementUndoLog } from '../undo/undo-log.ts'

/** An UPDATE of more columns counts as one of all, so that the registration stays small. */
const maxColumns = 32

export function changedColumnsOf(statements: readonly StatementUndoLog[]): ChangedColumns {
  const tables = new Map<string, Set<string>>()
  for (const { sqlType, tableName, afterImage } of statements) {
    const columns = tables.getOrInsertComputed(tableName, () => new Set())
    if (sqlType === 'DELETE') columns.add(anyName)
    if (sqlType !== 'UPDATE') continue
    for (const { fields } of afterImage.rows)
      for (const { name, isPrimaryKey } of fields) if (!isPrimaryKey) columns.add(name)
  }
  return Object.fromEntries(
    tables.entries().map(([name, columns]) => describeTable(name, [...columns])),
  )
}

/** Like {@link changedColumnsOf}, for a statement that has not run yet. */
export function plannedColumnsOf(
  { sqlType, tableName }: Pick<StatementUndoLog, 'sqlType' | 'tableName'>,
  updatedColumns: readonly string[],
): ChangedColumns {
  const columns = { INSERT: [], UPDATE: updatedColumns, DELETE: [anyName] }[sqlType]
  return Object.fromEntries([describeTable(tableName, columns)])
}

function describeTable(name: string, columns: readonly string[]): [string, string[]] {
  const names = columns.length > maxColumns ? [anyName] : columns.map((one) => one.toLowerCase())
  return [escapeTable(name), names]
}
