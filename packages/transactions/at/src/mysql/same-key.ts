/**
 * Query builders write a whole row back, so `SET id = ?` usually assigns the row's current key.
 * Such an UPDATE runs; an UPDATE that would change a key is refused, unless the key is changeable.
 * The SELECT that finds the rows also compares each key with its new value. A collation may treat
 * different keys as equal, so the rows are read again by their exact keys after the statement.
 */
import { refuse } from '@settee/drivers/internal'
import { inQuotes } from '../in-quotes.ts'
import { quoteName } from './column-types.ts'
import type { NamedTableUse } from './plan.ts'
import { cascadesOf } from './row-effects.ts'
import type { Fragment } from './sql-fragment.ts'
import type { Column, Table } from './table.ts'

/** An assignment to a column of a primary key. */
export interface KeyAssignment {
  readonly table: Table
  readonly column: Column
  /**
   * An expression for a SELECT list. It is 1 if the row keeps its key, or if an outer join has
   * found no row.
   */
  readonly test: Fragment
}

/** @throws SETTEE_TX_UNSUPPORTED_SQL when the value is not known before the statement runs. */
export function keyAssignmentOf(
  [use, table]: readonly [NamedTableUse, Table],
  column: Column,
  value: Fragment | undefined,
): KeyAssignment {
  if (value === undefined) throw table.refusal ?? refuseNewKey(table, column)
  const key = `${quoteName(use.alias)}.${quoteName(column.name)}`
  if (column.type.charset !== undefined && isChangeableKey(table, column)) {
    const [open, close] = ['CAST(CONVERT((', ') USING utf8mb4) AS BINARY)']
    return {
      table,
      column,
      test: [`(${key} IS NULL OR ${open}${key}${close} = ${open}`, ...value, `${close})`],
    }
  }
  return { table, column, test: [`(${key} IS NULL OR ${key} = (`, ...value, '))'] }
}

/**
 * Whether the schema provides for changes of a key column: they cascade, the table is a join table,
 * or a unique key stands in for the primary key.
 */
export function isChangeableKey(table: Table, column: Column): boolean {
  const keyNames = table.primaryKey.map(({ name }) => name.toLowerCase())
  return (
    keyNames.length === table.columns.length ||
    table.foreignKeys.some(({ child }) => child.columns.some((name) => keyNames.includes(name))) ||
    table.keyName !== 'PRIMARY' ||
    cascadesOf(table, { event: 'UPDATE', columns: [column] }).length > 0
  )
}

/** The primary key column called `name` (case-insensitive), if there is one. */
export function keyColumnOf({ primaryKey }: Table, name: string): Column | undefined {
  return primaryKey.find((column) => column.name.toLowerCase() === name.toLowerCase())
}

export function refuseNewKey(table: Table, column: Column): Error {
  return refuse(
    `an UPDATE of key column "${column.name}" of table ${inQuotes(table.name)}`,
    'a rollback cannot find the row once its primary key has changed',
    'insert a new row and delete the old one',
  )
}
