/**
 * Extracts images from a statement's result, in which marker columns separate them from the
 * caller's own columns, and converts them to the records of an undo log.
 */
import { refuse } from '@settee/drivers/internal'
import {
  rawText,
  type PgField,
  type PgQuery,
  type PgResult,
  type PgSession,
} from '@settee/drivers/internal/postgres'
import type { LockableRecords, LockableRow } from '../../lock-keys.ts'
import type { Field, Row, UndoValue } from '../../undo/undo-log.ts'
import type { Table } from '../catalog/table.ts'
import { parseMarker, type Marker } from '../catalog/table-version.ts'
import { keyText } from '../catalog/value-keys.ts'
import { toUndoValue } from '../column-values.ts'
import type { RawRow } from '../internal-query.ts'
import { markerName } from '../returning.ts'

export interface Image {
  /** Undefined without rows. */
  readonly marker: Marker | undefined
  readonly fields: readonly PgField[]
  readonly rows: readonly RawRow[]
}

/** Runs `text` in place of the query's own text, and returns the values unparsed. */
export async function runRaw(client: PgSession, query: PgQuery, text: string): Promise<PgResult> {
  // Omits the statement name, which would clash with the original text outside of the transaction.
  const result = await client.query({
    text,
    values: query.values === undefined || query.values.length === 0 ? undefined : query.values,
    rowMode: 'array',
    types: rawText,
    prepare: query.prepare,
  })
  if (result.fields.some((field) => field.format === 'binary')) {
    throw refuse('a change', 'the connection requests binary results', 'set binary: false')
  }
  return result
}

/** Runs `text` and splits its result into the caller's columns and the images after the markers. */
export async function runWithImages(
  client: PgSession,
  query: PgQuery,
  text: string,
): Promise<{ result: PgResult; images: readonly Image[] }> {
  const result = await runRaw(client, query, text)
  const { fields } = result
  const rows = result.rows as RawRow[]
  const markerIndexes = fields
    .map((field, i) => (field.name === markerName ? i : -1))
    .filter((i) => i >= 0)
  const images = markerIndexes.map((markerIndex, i) => {
    const end = markerIndexes[i + 1] ?? fields.length
    const marker = readMarker(rows[0]?.[markerIndex])
    const ownFields = fields.slice(markerIndex + 1, end)
    return {
      marker,
      fields:
        result.hasCachedFields && marker
          ? ownFields.map((field) => ({ ...field, tableID: marker.oid }))
          : ownFields,
      rows: rows.map((row) => row.slice(markerIndex + 1, end)),
    }
  })
  return { result: takeColumns(result, markerIndexes[0] ?? fields.length), images }
}

/** Refuses NULL, which means that the session prints values in a lossy format. */
export function readMarker(text: string | null | undefined): Marker | undefined {
  if (text !== null) return text === undefined ? undefined : parseMarker(text)
  throw refuse(
    'a change',
    'the session prints dates, intervals, floats or text in a lossy format',
    "SET DateStyle = 'ISO', IntervalStyle = 'postgres', extra_float_digits = 1 and " +
      "client_encoding = 'UTF8'",
  )
}

/** The first `count` columns of the result, unparsed: the driver parses them for the caller. */
export function takeColumns(result: PgResult, count: number): PgResult {
  const rows = count === 0 ? [] : (result.rows as RawRow[]).map((row) => row.slice(0, count))
  return Object.assign(result, { fields: result.fields.slice(0, count), rows })
}

/**
 * Converts rows to records, without generated columns. An UPDATE keeps only the key and `updatedColumns`.
 */
export function recordsOf(
  table: Table,
  rows: readonly RawRow[],
  updatedColumns?: readonly string[],
): LockableRecords {
  const recordOf = (row: RawRow): LockableRow => {
    const fields: Field[] = []
    const key: string[] = []
    table.columns.forEach((column, i) => {
      const { name, isPrimaryKey, jdbcType } = column
      const isRecorded =
        isPrimaryKey || updatedColumns === undefined || updatedColumns.includes(name)
      if (column.isGenerated || !isRecorded) return
      const value = toUndoValue(column.typeName, row[i]!)
      fields.push({ name, isPrimaryKey, jdbcType, value })
      if (isPrimaryKey) key.push(keyText(column, value?.text ?? ''))
    })
    return { fields, lockTexts: key.length > 0 ? [key] : [] }
  }
  return { tableName: table.name, rows: rows.map(recordOf) }
}

/** Normalises decimals, because another client may have written the same number differently. */
function comparableText(value: UndoValue): string | undefined {
  if (value?.javaType !== 'java.math.BigDecimal') return value?.text
  return value.text.includes('.') ? value.text.replace(/\.?0+$/, '') : value.text
}

/** Whether two rows with the same columns have the same primary key. */
export function haveSameKey(row: Row, otherRow: Row): boolean {
  return row.fields.every(
    ({ isPrimaryKey, value }, i) =>
      !isPrimaryKey || comparableText(value) === comparableText(otherRow.fields[i]!.value),
  )
}

/** The primary key values as text, in key order. They are NULL if the row does not exist. */
export function rawKey(table: Table, row: RawRow): readonly (string | null)[] {
  return table.primaryKey.map((column) => row[table.columns.indexOf(column)]!)
}

/**
 * Parses a row that the server printed as a composite value: `(1,"a ""b""",)`. A NULL column is
 * empty.
 */
export function parseRecord(text: string): RawRow {
  const cells: (string | null)[] = []
  for (let at = 1; at < text.length; at++) {
    let cell = ''
    let isNull = true
    let isQuoted = false
    for (; isQuoted || (text[at] !== ',' && text[at] !== ')'); at++) {
      isNull = false
      if (text[at] === '"' && isQuoted && text[at + 1] === '"') cell += text[at++]
      else if (text[at] === '"') isQuoted = !isQuoted
      else if (text[at] === '\\') cell += text[++at]
      else cell += text[at]
    }
    cells.push(isNull ? null : cell)
  }
  return cells
}
