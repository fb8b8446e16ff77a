/**
 * Determines the rows that an INSERT or REPLACE will create or conflict with, from the values of
 * its unique keys. Key expressions such as UUID() are evaluated first, and the statement inserts
 * their results.
 */
import { refuse } from '@settee/drivers/internal'
import { textLiteral, type BoundValue, type RawValue } from '@settee/drivers/internal/mysql'
import { inQuotes } from '../in-quotes.ts'
import { quoteName } from './column-types.ts'
import { runInternal, type Execution } from './execution.ts'
import type { InsertPlan, InsertValue } from './plan.ts'
import { join, type Fragment } from './sql-fragment.ts'
import { storedKey } from './stored-key.ts'
import type { Column, Table, UniqueKey } from './table.ts'
import { normalizersOf } from './triggers.ts'

/** A key value: SQL, the next AUTO_INCREMENT value, NULL, or unknown. */
export type KeyValue =
  | {
      readonly kind: 'sql'
      readonly sql: Fragment
      /** True if `sql` gives the stored value only while the session's clock is stopped. */
      readonly readsClock?: boolean
    }
  | { readonly kind: 'auto' | 'null' | 'unknown' }

export interface InsertRow {
  valueOf(column: Column): KeyValue
}

export interface InsertRows {
  readonly rows: readonly InsertRow[]
  /** The statement, with computed values in place of their expressions. */
  readonly text: Fragment
}

/**
 * The condition that a row has the values of `key`; undefined when no row can have them.
 * @param isUpsert also matches the values as their columns would store them.
 */
export function keyMatch(
  table: Table,
  key: UniqueKey,
  row: InsertRow,
  isUpsert: boolean,
): Fragment | undefined {
  const parts: Fragment[] = []
  for (const column of key.columns) {
    const value = row.valueOf(column)
    if (value.kind === 'unknown') throw refuseUnknown(column)
    if (value.kind !== 'sql') return undefined
    const equals = `${quoteName(column.name)} =`
    const exactMatch = join(equals, value.sql)
    const storedValue = isUpsert ? storedKey(column.type, value.sql) : undefined
    const otherMatches = [
      storedValue,
      normalizedValue(table, column, storedValue ?? value.sql),
    ].flatMap((sql) => (sql === undefined ? [] : [` OR ${equals} `, ...sql]))
    parts.push(otherMatches.length === 0 ? exactMatch : ['(', ...exactMatch, ...otherMatches, ')'])
  }
  return ['(', ...parts.flatMap((part, i) => (i === 0 ? part : [' AND ', ...part])), ')']
}

/** The value as a trigger may store it; undefined if it is the same, or unknown. */
function normalizedValue(table: Table, column: Column, value: Fragment): Fragment | undefined {
  const functions = normalizersOf(table, column) ?? []
  if (functions.length === 0) return undefined
  const conversion = ` USING ${column.type.charset}) COLLATE ${column.collation}`
  return [`${functions.join('(')}(CONVERT(`, ...value, conversion + ')'.repeat(functions.length)]
}

export function refuseUnknown({ name }: Column): Error {
  return refuse(
    'an INSERT',
    `the value of key column ${inQuotes(name)} is not known before the statement runs`,
    'specify the value in the statement',
  )
}

/** The rows of a statement with VALUES or SET. */
export async function valueRows(
  execution: Execution,
  plan: InsertPlan,
  table: Table,
  keys: readonly UniqueKey[],
): Promise<InsertRows> {
  if (plan.source.kind !== 'rows') return { rows: [], text: plan.text }
  const keyColumns = new Set(keys.flatMap(({ columns }) => columns))
  const names = columnNames(plan, table)
  const computedValues = new Map<InsertValue, Fragment>()
  const keyExpressions: { readonly value: InsertValue; readonly column: Column }[] = []
  for (const values of plan.source.rows) {
    for (const column of keyColumns) {
      const value = values[indexOf(names, column)]
      if (value?.kind === 'expression' && !value.namesColumns)
        keyExpressions.push({ value, column })
    }
  }
  const literals = await computeValues(execution, keyExpressions)
  const replacements = new Map<InsertValue, Fragment>()
  for (const [i, { value }] of keyExpressions.entries()) {
    replacements.set(value, [variableOf(i)])
    computedValues.set(value, literals[i]!)
  }
  const mustBeExact = plan.isReplace || plan.onDuplicate !== undefined
  const rows = plan.source.rows.map((values) => ({
    valueOf: (column: Column): KeyValue => {
      const value = values[indexOf(names, column)]
      if (value === undefined) return defaultOf(column)
      const key = describeValue(execution, column, value, computedValues)
      const isExact = key.kind !== 'sql' || !mustBeExact || isStoredAsIs(column, key.sql)
      return isExact ? key : { kind: 'unknown' }
    },
  }))
  return { rows, text: replacements.size === 0 ? plan.text : plan.rewrite(replacements) }
}

/** The columns that the values belong to, in lower case. */
function columnNames({ columns }: InsertPlan, table: Table): readonly string[] {
  const names =
    columns ?? table.columns.filter(({ isInvisible }) => !isInvisible).map(({ name }) => name)
  return names.map((name) => name.toLowerCase())
}

function indexOf(names: readonly string[], { name }: Column): number {
  return names.indexOf(name.toLowerCase())
}

/** The value of a column that the statement omits. */
function defaultOf(column: Column): KeyValue {
  if (column.isAutoIncrement) return { kind: 'auto' }
  switch (column.defaultKind) {
    case 'constant':
      return { kind: 'sql', sql: [`DEFAULT(${quoteName(column.name)})`] }
    case 'null':
      return { kind: column.isNullable ? 'null' : 'unknown' }
    case 'expression': {
      const sql = column.clockDefault && storedKey(column.type, [column.clockDefault])
      return sql ? { kind: 'sql', sql, readsClock: true } : { kind: 'unknown' }
    }
  }
}

function describeValue(
  execution: Execution,
  column: Column,
  value: InsertValue,
  computedValues: ReadonlyMap<InsertValue, Fragment>,
): KeyValue {
  const { values } = execution
  switch (value.kind) {
    case 'default':
      return defaultOf(column)
    case 'null':
      return nullOf(column)
    case 'expression': {
      const sql = computedValues.get(value)
      if (sql === undefined) return { kind: 'unknown' }
      return sql.length === 0 ? nullOf(column) : { kind: 'sql', sql }
    }
    case 'constant': {
      const bound = value.parameter === undefined ? undefined : values[value.parameter]
      if (value.parameter !== undefined && (bound === null || bound === undefined)) {
        return nullOf(column)
      }
      const sql =
        value.parameter === undefined
          ? constantOf(column, value.text)
          : [boundLiteral(column, bound)]
      return requestsAutoIncrement(execution, column, sql) ? { kind: 'auto' } : { kind: 'sql', sql }
    }
  }
}

function nullOf(column: Column): KeyValue {
  if (column.isAutoIncrement) return { kind: 'auto' }
  return { kind: column.isNullable ? 'null' : 'unknown' }
}

/**
 * Whether a column stores a value as written, so that a comparison finds the conflicting row.
 * Counterexamples: 1.4 is stored as 1, and 2 in an ENUM as its second member. For dates, decimals
 * and truncated strings, see {@link storedKey}.
 */
function isStoredAsIs({ isAutoIncrement, type }: Column, sql: Fragment): boolean {
  const [text] = sql
  if (sql.length !== 1 || typeof text !== 'string' || text.startsWith('@')) return true
  const isNumber = /^(['"]?)[-+]?\d+(\.\d*)?\1$/.test(text)
  const isText = /^(?:n|_\w+ ?(?:[xX](?='))?)?['"]/i.test(text)
  switch (type.kind) {
    case 'integer':
      if (/^(true|false)$/i.test(text)) return !isAutoIncrement
      return /^(['"]?)-?\d+\1$/.test(text) && !(isAutoIncrement && /-0+['"]?$/.test(text))
    case 'enum':
      return isText && !isNumber
    case 'set':
      return isText && !isNumber && !text.includes(',')
    case 'text':
      return type.charset === undefined || isText
    default:
      return true
  }
}

/** Zero requests the next AUTO_INCREMENT value, unless the mode is NO_AUTO_VALUE_ON_ZERO. */
function requestsAutoIncrement({ state }: Execution, column: Column, sql: Fragment): boolean {
  if (!column.isAutoIncrement || state.sqlMode.includes('NO_AUTO_VALUE_ON_ZERO')) return false
  return sql.length === 1 && typeof sql[0] === 'string' && /^['"]?0+(\.0*)?['"]?$/.test(sql[0])
}

/** A number that the server converts to exactly the same text. */
const plainNumber = /^(?!-0+(\.0+)?$)-?(0|[1-9]\d*)(\.\d+)?$/

/** Quotes a number for a text column. A numeric comparison would match both '1' and '01'. */
function constantOf({ type }: Column, text: Fragment): Fragment {
  const [first] = text
  const isNumber = text.length === 1 && typeof first === 'string' && plainNumber.test(first)
  return isNumber && type.charset !== undefined ? [`'${first}'`] : text
}

/** A parameter value as an SQL literal of the column's type. */
function boundLiteral({ type }: Column, value: BoundValue): string {
  if (value instanceof Uint8Array) return `X'${Buffer.from(value).toString('hex')}'`
  const text = typeof value === 'boolean' ? String(Number(value)) : String(value)
  return keyLiteral(type.kind, text)
}

function keyLiteral(kind: Column['type']['kind'], text: string): string {
  const isNumeric = kind === 'integer' || kind === 'decimal' || kind === 'bit'
  if (isNumeric && /^-?\d+(\.\d+)?$/.test(text)) return text
  if (kind === 'bytes') return `X'${Buffer.from(text).toString('hex')}'`
  return textLiteral(text)
}

function variableOf(i: number): string {
  return `@settee_key_${i}`
}

/** Evaluates the key expressions and returns them as SQL. An empty fragment means NULL. */
async function computeValues(
  execution: Execution,
  keyExpressions: readonly { readonly value: InsertValue; readonly column: Column }[],
): Promise<readonly Fragment[]> {
  if (keyExpressions.length === 0) return []
  const variables = keyExpressions.map((_, i) => variableOf(i))
  const list = keyExpressions.flatMap(({ value }, i) =>
    i === 0 ? value.text : [', ', ...value.text],
  )
  await runInternal(execution, ['SELECT ', ...list, ` INTO ${variables.join(', ')}`])
  const columns = keyExpressions.map(({ column }, i) => probeColumn(column, variables[i]!))
  const { rows } = await runInternal(execution, [`SELECT ${columns.join(', ')}`])
  return keyExpressions.map(({ column }, i) => rawLiteral(column, rows[0]![i]!))
}

/** The expression that reads a value for a column before it is stored. */
function probeColumn({ type }: Column, sql: string): string {
  if (type.charset !== undefined) return `CAST(CONVERT(${sql} USING utf8mb4) AS BINARY)`
  return type.kind === 'bit' ? `(${sql} + 0)` : sql
}

/** A result of {@link probeColumn} as SQL; empty for NULL. */
function rawLiteral({ type }: Column, raw: RawValue): Fragment {
  if (raw === null) return []
  if (typeof raw === 'string') return [keyLiteral(type.kind, raw)]
  return [
    type.charset === undefined ? `X'${raw.toString('hex')}'` : keyLiteral('text', raw.toString()),
  ]
}

/** Whether an integer column would round the value. */
function isFraction({ type }: Column, raw: RawValue): boolean {
  return type.kind === 'integer' && /\.\d*[1-9]|e-/.test(String(raw))
}

/** The key values of the rows of INSERT … SELECT. */
export async function queryRows(
  execution: Execution,
  plan: InsertPlan,
  table: Table,
  keys: readonly UniqueKey[],
): Promise<InsertRows> {
  if (plan.source.kind !== 'query') return { rows: [], text: plan.text }
  const names = columnNames(plan, table)
  const columns = [...new Set(keys.flatMap((key) => key.columns))]
  const listedColumns = columns.filter((column) => indexOf(names, column) !== -1)
  const { maxRows } = execution.environment.limits
  const isUpsert = plan.isReplace || plan.onDuplicate !== undefined
  const aliases = names.map((_, i) => `c${i}`)
  const list = listedColumns.map((column) => probeColumn(column, aliases[indexOf(names, column)]!))
  const { rows } = await runInternal(
    execution,
    join(
      `WITH settee_rows (${aliases.join(', ')}) AS (`,
      plan.source.query,
      `) SELECT ${list.length === 0 ? '1' : list.join(', ')} FROM settee_rows LIMIT ${maxRows + 1}`,
    ),
  )
  return {
    text: plan.text,
    rows: rows.map((raw) => ({
      valueOf: (column: Column): KeyValue => {
        const columnIndex = listedColumns.indexOf(column)
        if (columnIndex === -1) return defaultOf(column)
        const sql = rawLiteral(column, raw[columnIndex]!)
        if (sql.length === 0) return nullOf(column)
        if (isUpsert && isFraction(column, raw[columnIndex]!)) return { kind: 'unknown' }
        return requestsAutoIncrement(execution, column, sql)
          ? { kind: 'auto' }
          : { kind: 'sql', sql }
      },
    })),
  }
}
