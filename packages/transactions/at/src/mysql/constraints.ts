/**
 * The global locks for the unique keys and foreign keys of a table (../constraint-locks.ts).
 *
 * Only the server knows which values are equal. So the query that reads an image also reads each
 * part of these keys, and reads text as its weight in the column's collation.
 */
import type { RawValue } from '@settee/drivers/internal/mysql'
import { ConstraintLocks, type KeyValue } from '../constraint-locks.ts'
import type { LockableRecords, LockableRow } from '../lock-keys.ts'
import { quoteName, readExpression } from './column-types.ts'
import type { KeyColumns } from './foreign-keys.ts'
import type { Column, Constraint, IndexPart, KeyPart, Table } from './table.ts'

export interface ImageRow extends LockableRow {
  readonly parts?: ReadonlyMap<KeyPart, RawValue> | undefined
}

/** Stands for an expression whose value cannot be read. All of its values share one lock. */
const unknownPart: KeyPart = { read: () => '0' }

export function hasUnknownPart({ parts }: Constraint): boolean {
  return parts.includes(unknownPart)
}

export function describeConstraints(
  table: Pick<Table, 'name' | 'columns' | 'uniqueKeys' | 'foreignKeys' | 'references'>,
  nameOf: (schema: string, table: string) => string,
): readonly Constraint[] {
  const { columns } = table
  const wholeParts = new Map(columns.map((column) => [column, columnPart(column, undefined)]))
  const partOf = ({ column, length, expression = '' }: IndexPart): KeyPart => {
    if (column === undefined) return expressionPart(expression, columns)
    return length === undefined ? wholeParts.get(column)! : columnPart(column, length)
  }
  const constraints: Constraint[] = []
  const add = (method: Constraint['method'], key: string, parts: readonly IndexPart[]): void => {
    const used = parts.flatMap(
      ({ column, expression = '' }) => column ?? columnsIn(expression, columns),
    )
    constraints.push({ method, key, parts: parts.map(partOf), sources: sourcesOf(used, columns) })
  }
  for (const { name, parts } of table.uniqueKeys) {
    // The lock of a row covers its key, unless a collation makes different texts equal.
    if (name === 'PRIMARY' && !parts.some(({ column }) => /_c[is]/.test(column?.collation ?? '')))
      continue
    const names = parts.map(({ column }) => column?.name ?? name)
    add('changeUniqueValue', `${table.name}(${names.join(' ')})`, parts)
  }
  const keyOf = (parent: KeyColumns): string =>
    `${nameOf(parent.schema, parent.table)}(${parent.columns.join(' ')})`
  const partsAt = (end: KeyColumns): IndexPart[] =>
    columnsNamed(end.columns, columns).map((column) => ({ column }))
  for (const { child, parent } of table.foreignKeys)
    add('changeReference', keyOf(parent), partsAt(child))
  for (const [key, parent] of new Map(
    table.references.map((one) => [keyOf(one.parent), one.parent]),
  ))
    add('changeParentKey', key, partsAt(parent))
  return constraints
}

/** The columns of these names, in any letter case. */
export function columnsNamed(names: readonly string[], columns: readonly Column[]): Column[] {
  return names.flatMap(
    (name) => columns.find((one) => one.name.toLowerCase() === name.toLowerCase()) ?? [],
  )
}

/** Replaces each generated column with the stored columns from which it is computed. */
export function sourcesOf(used: readonly Column[], columns: readonly Column[]): Column[] {
  const found = new Set(used)
  for (const { expression } of found)
    for (const one of columnsIn(expression, columns)) found.add(one)
  return [...found].filter(({ isGenerated }) => !isGenerated)
}

/** The CHECK constraints, each with the rest of its line in the table's definition. */
export function checksOf({ definition }: Table): readonly string[] {
  return definition.match(/\bCHECK \(.*$/gm) ?? []
}

/** The catalog quotes every column name in an expression. */
export function columnsIn(expression: string, columns: readonly Column[]): Column[] {
  return columns.filter(({ name }) =>
    expression.toLowerCase().includes(quoteName(name.toLowerCase())),
  )
}

function columnPart(source: Column, length: number | undefined): KeyPart {
  const { name, type, collation, isGenerated } = source
  const read = (prefix: string): string => {
    const column = prefix + quoteName(name)
    const sql = length === undefined ? column : `LEFT(${column}, ${length})`
    if (type.kind === 'bytes') return `HEX(${sql})`
    if (type.kind === 'enum' || type.kind === 'set') return `(${sql} + 0)`
    if (type.charset === undefined) return readExpression(type, sql)
    const keepsSpaces = /_0900_|_nopad_/.test(collation) && !type.typeSql.startsWith('char')
    return keepsSpaces ? `HEX(WEIGHT_STRING(${sql}))` : readTrimmedWeight(sql)
  }
  const isPadded = type.charset === undefined && type.kind !== 'bytes'
  const isInteger = /^(?:small|medium|big)?int\b/.test(type.typeSql) && !isGenerated
  return { read, isPadded, integerColumn: isInteger ? name : undefined }
}

/** Also trims characters that have the weight of a space, such as the no-break space. */
function readTrimmedWeight(sql: string): string {
  const space = `WEIGHT_STRING(CONCAT(LEFT(${sql}, 0), ' '))`
  return `HEX(TRIM(TRAILING ${space} FROM WEIGHT_STRING(RTRIM(${sql}))))`
}

/** A part of a functional index. Only MySQL has them. */
function expressionPart(escapedExpression: string, columns: readonly Column[]): KeyPart {
  const expression = escapedExpression.replaceAll(/\\'([^\\'`]*)\\'/g, "'$1'")
  // The text of these types depends on the session, or differs between equal values.
  const hasInexactColumn = columnsIn(
    expression.replaceAll(/`\w+` is (?:not )?null/g, ''),
    columns,
  ).some(({ type }) => ['timestamp', 'float', 'double', 'decimal'].includes(type.kind))
  // The catalog does not print escapes and other than ASCII exactly, and no query can read an array.
  if (hasInexactColumn || /^$|[^ -~]|[\\?/]| array\)/.test(expression)) return unknownPart
  return {
    read(prefix) {
      const sql = `(${expression.replaceAll(/`(?:[^`]|``)+`/g, (name) => prefix + name)})`
      return `IF(CHARSET(${sql}) = 'binary', HEX(CAST(${sql} AS BINARY)), ${readTrimmedWeight(sql)})`
    },
  }
}

/** The parts that an image needs if the statement may change these columns. */
export function partsOf({ constraints }: Table, changed: readonly Column[]): readonly KeyPart[] {
  const affected = constraints.filter(({ sources }) => sources.some((one) => changed.includes(one)))
  return [...new Set(affected.flatMap(({ parts }) => parts))]
}

/** The locks for a change. The images of an UPDATE have their rows in the same order. */
export function constraintLocksOf(
  { constraints }: Table,
  beforeRows: readonly ImageRow[],
  afterRows: readonly ImageRow[],
): readonly LockableRecords[] {
  const readParts = (beforeRows[0] ?? afterRows[0])?.parts
  if (readParts === undefined) return []
  const locks = new ConstraintLocks()
  for (const { method, key, parts, sources } of constraints) {
    if (!parts.every((part) => readParts.has(part))) continue
    // For its children, a parent's key changes even if the collation finds the new value equal.
    const comparesSources = method === 'changeParentKey' || parts.includes(unknownPart)
    for (let i = 0; i < Math.max(beforeRows.length, afterRows.length); i++) {
      const [before, after] = [valueOf(parts, beforeRows[i]), valueOf(parts, afterRows[i])]
      const isChanged =
        before?.join() !== after?.join() ||
        (comparesSources &&
          sources.some((one) => textIn(beforeRows[i], one) !== textIn(afterRows[i], one)))
      if (isChanged) locks[method](key, before, after)
    }
  }
  return locks.records
}

function textIn(row: ImageRow | undefined, { name }: Column): string | undefined {
  return row?.fields.find((field) => field.name === name)?.value?.text
}

function valueOf(parts: readonly KeyPart[], row: ImageRow | undefined): KeyValue {
  const texts: string[] = []
  for (const part of parts) {
    const text = row?.parts?.get(part)?.toString()
    if (text === undefined) return undefined
    texts.push(part.isPadded === true ? text.replaceAll(padding, '') : text)
  }
  return texts
}

/** Leading zeros, the sign of zero, and zeros at the end of a fraction. */
const padding = /^0+(?=\d)|^-(?=0$)|\.0+$|(?<=\.\d+)0+$/g
