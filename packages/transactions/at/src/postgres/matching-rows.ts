/** Passes rows as one array for each column, so that one statement text fits any number of rows. */
import { quoteIdentifier, type Connection } from '@settee/drivers/internal/postgres'
import type { Column, Table } from './catalog/table.ts'
import { queryRows, type RawRow } from './internal-query.ts'

/** Values in the order of a table's columns. A value is undefined if it is not known. */
export type Cells = readonly (string | null | undefined)[]

export function pick<Item>(items: readonly Item[], indexes: readonly number[]): Item[] {
  return indexes.map((i) => items[i]!)
}

export function namesSql(columns: readonly Pick<Column, 'name'>[], prefix = ''): string[] {
  return columns.map(({ name }) => prefix + quoteIdentifier(name))
}

/** The columns of {@link unnestSql}, cast to their types. */
export function castsSql(columns: readonly Pick<Column, 'typeSql'>[]): string[] {
  return columns.map((column, i) => `v.v${i}::${column.typeSql}`)
}

/**
 * A FROM item with at least one row of text values. Its column `n` counts the rows from 1.
 * @param parameters the statement's parameters, to which the arrays are added.
 */
export function unnestSql(rows: readonly Cells[], parameters: unknown[]): string {
  const arrays = rows[0]!.map((_, i) => `$${parameters.push(rows.map((row) => row[i]))}::text[]`)
  const names = arrays.map((_, i) => `v${i}`).join(', ')
  return `unnest(${arrays.join(', ')}) WITH ORDINALITY AS v (${names}, n)`
}

export interface RowSearch {
  readonly table: Table
  /** Default: all of the table. */
  readonly fromSql?: string
  /** The names of the compared columns, with the types of the values. */
  readonly columns: readonly Pick<Column, 'name' | 'typeSql'>[]
  readonly values: readonly Cells[]
  /** LIMIT and locking clauses; the table's alias is `t`. */
  readonly tail?: string
}

/** Returns for each value the complete rows that have it. */
export async function findMatchingRows(
  client: Connection,
  { table, fromSql = table.fromSql, columns, values, tail = '' }: RowSearch,
): Promise<RawRow[][]> {
  if (values.length === 0) return []
  const parameters: unknown[] = []
  const text =
    `SELECT v.n, ${namesSql(table.columns, 't.').join(', ')} ` +
    `FROM ${unnestSql(values, parameters)} JOIN ${fromSql} AS t ` +
    `ON (${namesSql(columns, 't.').join(', ')}) = (${castsSql(columns).join(', ')}) ${tail}`
  const matches = values.map((): RawRow[] => [])
  for (const [n, ...row] of await queryRows(client, text, parameters)) {
    matches[Number(n) - 1]!.push(row)
  }
  return matches
}
