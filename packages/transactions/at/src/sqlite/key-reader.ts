/**
 * Computes the value that a row has in a unique or foreign key. A changeset lacks generated columns
 * and the results of expressions, and the earlier version of a row is no longer in its table. So
 * SQLite evaluates them in an empty copy of the table, in memory.
 */
import type { DatabaseSync } from 'node:sqlite'
import { prepareExact, prepareExactArrays } from './exact-statements.ts'
import { sqlite } from './node-sqlite.ts'
import type { SqliteValue } from './sqlite-value.ts'
import type { TableConstraint } from './table-constraints.ts'
import { queryRows, quoteName, type TableSchema } from './table-schema.ts'

export interface KeyReader {
  /** If false, `read` returns '' for each computed part, and ignores the condition. */
  readonly isExact: boolean
  /** Returns undefined for a row that a partial index omits. */
  read(row: readonly SqliteValue[]): readonly SqliteValue[] | undefined
}

export function createKeyReader(
  database: DatabaseSync,
  table: TableSchema,
  { parts, condition }: TableConstraint,
): KeyReader {
  const readStored: KeyReader['read'] = (row) =>
    parts.map(({ position }) => (position === undefined ? '' : row[position]!))
  if (condition === undefined && parts.every(({ position }) => position !== undefined))
    return { isExact: true, read: readStored }

  const [definition] = queryRows(
    database,
    `SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = $1`,
    table.name,
  )
  const name = quoteName(table.name)
  const copy = new sqlite.DatabaseSync(':memory:', { enableForeignKeyConstraints: false })
  try {
    copy.exec('PRAGMA ignore_check_constraints = ON')
    copy.prepare(String(definition!['sql'])).run()
    const clear = prepareExact(copy, `DELETE FROM ${name}`)
    const insert = prepareExact(
      copy,
      `INSERT INTO ${name} VALUES (${table.columns.map(() => '?').join()})`,
    )
    const select = prepareExactArrays(
      copy,
      `SELECT ${parts.map(({ sql }) => sql).join()} FROM ${name} WHERE ${condition ?? 1}`,
    )
    return {
      isExact: true,
      read(row) {
        clear.run()
        insert.run(...row)
        return select.get() as SqliteValue[] | undefined
      },
    }
  } catch {
    // The copy lacks the functions and collations that the application has defined.
    copy.close()
    return { isExact: false, read: readStored }
  }
}
