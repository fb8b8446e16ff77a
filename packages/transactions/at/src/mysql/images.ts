/**
 * Reads rows as images, in a lossless form, and builds the conditions that find them by primary
 * key.
 */
import { memoize, refuse } from '@settee/drivers/internal'
import type { MysqlSession, RawValue } from '@settee/drivers/internal/mysql'
import { epochMs } from '../undo/jackson-time.ts'
import type { Field, Row, TableRecords } from '../undo/undo-log.ts'
import { inQuotes } from '../in-quotes.ts'
import {
  canonicalText,
  isSameValue,
  quoteName,
  readExpression,
  toUndoValue,
  writeLiteral,
} from './column-types.ts'
import { partsOf, type ImageRow } from './constraints.ts'
import { lockTextsOf } from './lock-keys.ts'
import type { Column, KeyPart, Table } from './table.ts'

/** Rows of a table, with their global lock keys. */
export interface Image extends TableRecords {
  readonly rows: readonly ImageRow[]
}

/** What an image query reads. The parts of keys follow the columns. */
export type ImageColumn = Column | KeyPart

/** The columns of a SELECT that reads an image. */
export function imageColumns(columns: readonly ImageColumn[], alias: string): string {
  const prefix = `${quoteName(alias)}.`
  return columns
    .map((one) =>
      'read' in one ? one.read(prefix) : readExpression(one.type, prefix + quoteName(one.name)),
    )
    .join(', ')
}

/** The columns that an image can have: all except generated columns. */
export function storedColumns(table: Table): readonly Column[] {
  return table.columns.filter(({ isGenerated }) => !isGenerated)
}

/** What phase one reads of a whole row. */
export const recordedColumns: (table: Table) => readonly ImageColumn[] = memoize((table: Table) => [
  ...storedColumns(table),
  ...partsOf(table, table.columns),
])

/** The columns that both rows have, with different values. */
export function changedColumns({ columns }: Table, left: Row, right: Row): readonly Column[] {
  return columns.filter(({ name, type }) => {
    const [one, other] = [fieldOf(left, name), fieldOf(right, name)]
    return one !== undefined && other !== undefined && !isSameValue(type, one.value, other.value)
  })
}

/** Converts result rows to an image. Drops duplicates, and rows of outer joins that have no key. */
export function imageOf(
  table: Table,
  columns: readonly ImageColumn[],
  rows: readonly (readonly RawValue[])[],
): Image {
  const rowsByKey = new Map<string, ImageRow>()
  for (const raw of rows) {
    const row = rowOf(table, columns, raw)
    if (row !== undefined) rowsByKey.set(rows.length === 1 ? '' : keyOf(table, row), row)
  }
  return { tableName: table.name, rows: [...rowsByKey.values()] }
}

function rowOf(
  table: Table,
  columns: readonly ImageColumn[],
  raw: readonly RawValue[],
): ImageRow | undefined {
  const fields: Field[] = []
  let parts: Map<KeyPart, RawValue> | undefined
  for (let i = 0; i < columns.length; i++) {
    const column = columns[i]!
    if ('read' in column) {
      parts ??= new Map()
      parts.set(column, raw[i]!)
      continue
    }
    const { name, type, isPrimaryKey } = column
    const value = toUndoValue(type, raw[i]!)
    if (value === undefined) {
      throw refuse(
        `a change to table ${inQuotes(table.name)}`,
        type.kind === 'json'
          ? `its JSON column "${name}" holds a value that SQL cannot read or write exactly`
          : `a value of its column "${name}" has no exact and unambiguous form in UTF-8`,
        'change the row outside of the global transaction',
      )
    }
    if (isPrimaryKey && value === null) return undefined
    fields.push({ name, isPrimaryKey, jdbcType: type.jdbcType, value })
  }
  return { fields, lockTexts: lockTextsOf(table, fields), parts }
}

/** A row's primary key as one canonical string, whichever client recorded the row. */
export function keyOf(table: Table, row: Row): string {
  return JSON.stringify(
    table.primaryKey.map(({ name, type }) => canonicalText(type, valueIn(row, name))),
  )
}

/** Identifies a row among those of all tables. */
export function rowIdOf(table: Table, row: Row): string {
  return `${table.sql} ${keyOf(table, row)}`
}

export function fieldOf(row: Row, name: string): Field | undefined {
  return row.fields.find((field) => field.name === name)
}

/** The value of a column that the image must contain. */
export function valueIn(row: Row, name: string): Field['value'] {
  return fieldOf(row, name)!.value
}

/**
 * Maximum number of values in one IN list. MariaDB turns a longer list into a subquery, which locks
 * all rows.
 */
const maxInValues = 900

/**
 * A condition that selects `rows` by primary key, regardless of session settings.
 * @param alias the table's alias; undefined when the statement has only this table.
 */
export function keyCondition(table: Table, rows: readonly Row[], alias?: string): string {
  if (rows.length === 0) return 'FALSE'
  const prefix = alias === undefined ? '' : `${quoteName(alias)}.`
  const { primaryKey } = table
  return valuesCondition(
    primaryKey,
    rows,
    primaryKey.map(({ name }) => prefix + quoteName(name)),
  )
}

/**
 * The condition that `targets` have the values that one of `rows` has in `columns`. The server
 * tests each row against every alternative, so the most varied column becomes an IN list.
 * @param targets a column as SQL for each of `columns`.
 */
export function valuesCondition(
  columns: readonly Column[],
  rows: readonly Row[],
  targets: readonly string[],
): string {
  const listOf = (i: number, someRows: readonly Row[]): string =>
    inCondition(
      targets[i]!,
      someRows.map((row) => literalOf(columns[i]!, row)),
    )
  if (columns.length === 1) return listOf(0, rows)
  const counts = columns.map(({ name, type }) =>
    type.kind === 'timestamp' ? 0 : new Set(rows.map((row) => valueIn(row, name)?.text)).size,
  )
  const listed = counts.indexOf(Math.max(2, ...counts))
  const groups = Map.groupBy(rows, (row) =>
    columns
      .flatMap((column, i) => (i === listed ? [] : equalitySql(column, targets[i]!, row)))
      .join(' AND '),
  )
  const alternatives = Array.from(groups, ([equalities, group]) =>
    listed === -1 ? `(${equalities})` : `(${equalities} AND ${listOf(listed, group)})`,
  )
  return `(${alternatives.join(' OR ')})`
}

/** Splits keys over several queries, because the cost of a long condition can be quadratic. */
export function* inChunks(rows: readonly Row[]): Generator<readonly Row[]> {
  for (let i = 0; i < rows.length; i += maxInValues) yield rows.slice(i, i + maxInValues)
}

/** The SQL condition that a column has one of the values. `literals` must not be empty. */
export function inCondition(columnSql: string, literals: readonly string[]): string {
  const lists: string[] = []
  for (let i = 0; i < literals.length; i += maxInValues) {
    lists.push(`${columnSql} IN (${literals.slice(i, i + maxInValues).join(', ')})`)
  }
  return `(${lists.join(' OR ')})`
}

function equalitySql(column: Column, sql: string, row: Row): string {
  if (column.type.kind !== 'timestamp') return `${sql} = ${literalOf(column, row)}`
  const { ms, nanos } = epochMs(valueIn(row, column.name)!.text)!
  // The zero date, whose UNIX_TIMESTAMP is 0.
  if (ms < 0) return `UNIX_TIMESTAMP(${sql}) = 0`
  const micros = String(nanos / 1000).padStart(6, '0')
  return `UNIX_TIMESTAMP(${sql}) = ${Math.floor(ms / 1000)}.${micros}`
}

function literalOf({ name, type }: Column, row: Row): string {
  return writeLiteral(type, valueIn(row, name))
}

const selectListOf = memoize((columns: readonly ImageColumn[]) => imageColumns(columns, 't'))

/**
 * The table as `t`, for a locking read. A read by primary key names that index, because in a small
 * table the server would otherwise scan and lock all rows.
 * @param isByKey whether the condition selects the rows by the table's key.
 */
export function sourceOf({ sql, keyName, primaryKey }: Table, isByKey: boolean): string {
  // Another key can be renamed, and the condition on a TIMESTAMP cannot use an index.
  const canForce =
    keyName === 'PRIMARY' && primaryKey.every(({ type }) => type.kind !== 'timestamp')
  return isByKey && canForce ? `${sql} AS t FORCE INDEX (PRIMARY)` : `${sql} AS t`
}

export function buildReadQuery(
  table: Table,
  columns: readonly ImageColumn[],
  condition: string,
): string {
  return `SELECT ${selectListOf(columns)} FROM ${sourceOf(table, true)} WHERE ${condition} FOR UPDATE`
}

/** Reads and locks the rows that match `condition`, which selects them by key. */
export async function readImage(
  session: MysqlSession,
  table: Table,
  columns: readonly ImageColumn[],
  condition: string,
): Promise<Image> {
  const { rows } = await session.run(buildReadQuery(table, columns, condition))
  return imageOf(table, columns, rows)
}

/** Reads and locks the rows that have the keys of `keys`. The result is indexed by {@link keyOf}. */
export async function readRowsByKey(
  session: MysqlSession,
  table: Table,
  columns: readonly ImageColumn[],
  keys: readonly Row[],
): Promise<Map<string, ImageRow>> {
  const rows = new Map<string, ImageRow>()
  for (const chunk of inChunks(keys)) {
    const image = await readImage(session, table, columns, keyCondition(table, chunk))
    for (const row of image.rows) rows.set(keyOf(table, row), row)
  }
  return rows
}
