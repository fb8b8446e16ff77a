/**
 * The cross-shard keys of a table, and the SQL that reads and compares their values. The servers evaluate
 * each key's expressions, so Settee imitates no collation and no rounding.
 */
import { refuse } from '../errors.ts'
import type { Piece } from './compose.ts'
import type { Context, Grammar, TableFacts } from './context.ts'
import type { KeyPart, PartKind, UniqueKey } from './key-definitions.ts'
import type { Table } from './layout.ts'
import type { LogicByTable } from './logic.ts'
import { wordsIn } from './plan-schema.ts'
import { readCode } from './routine-code.ts'

type Row = readonly (string | null)[]
type DialectName = Grammar['name']

/** What a row stores in a key. */
export interface KeyValue {
  /** Equal for equal values. Different values of the kind `hashed` may also have the same. */
  readonly identity: string
  /** One SQL literal for each part, or null. */
  readonly literals: Row
}

export function hasGlobalKeys(table: Table): boolean {
  return table.key !== undefined && table.shards.length > 1 && !table.isUniquePerShard
}

/** The unique keys that a single shard cannot enforce. */
export function findCrossShardKeys(table: Table, context: Context): readonly UniqueKey[] {
  if (!hasGlobalKeys(table)) return []
  return context.factsOf(table)?.uniqueKeys.filter(({ isLocal }) => !isLocal) ?? []
}

/** Returns undefined if neither the table nor one of its partitions has a trigger. */
export function findTriggerColumns(
  table: string,
  logic: LogicByTable,
  dialect: DialectName,
): string[] | undefined {
  const lists = (logic.get(table.toLowerCase()) ?? []).map(({ kind, source }) => {
    if (kind === 'partition') return findTriggerColumns(source!, logic, dialect)
    return kind === 'trigger' ? readCode(source ?? '', dialect).assigned : undefined
  })
  return lists.some(Boolean) ? lists.flatMap((list) => list ?? []) : undefined
}

/** Whether a trigger may replace the value that a statement gives to the column. */
export function isSetByTrigger({ triggerColumns = [] }: TableFacts, column: string): boolean {
  return triggerColumns.includes(column)
}

/** The cross-shard keys whose values may change if a statement sets these columns. */
export function findChangedKeys(
  table: Table,
  columns: readonly string[],
  context: Context,
): UniqueKey[] {
  const facts = context.factsOf(table)!
  return findCrossShardKeys(table, context).filter((key) => {
    const expressions = key.parts.flatMap(({ column, sql }) => (column === undefined ? sql : []))
    const code = [...expressions, key.predicate].join(' ')
    const words = new Set(wordsIn(code).map(({ name }) => name))
    const isUsed = (column: string): boolean =>
      key.parts.some((part) => part.column === column) ||
      wordsIn(column).some(({ name }) => words.has(name))
    const mayChange = facts.columns
      .filter(({ name, hasOnUpdateTime }) => hasOnUpdateTime || isSetByTrigger(facts, name))
      .map(({ name }) => name)
    return key.isComputed || [...columns, ...mayChange].some(isUsed)
  })
}

/** Describes the first of the cross-shard keys that cannot be kept. */
export function findUnsupported(
  table: Table,
  keys: readonly UniqueKey[],
): [reason: string, remedy: string] | undefined {
  const key = keys.find(({ unsupportedKind }) => unsupportedKind !== undefined)
  if (key === undefined) return undefined
  return [
    `"${key.name}" of "${table.name}" is ${key.unsupportedKind}, which cannot be kept across shards`,
    `add "${table.key}" to it, compared with =, or write uniquePerShard: true in the table's rule`,
  ]
}

/** @throws SETTEE_DBPROXY_REFUSED if one of the cross-shard keys cannot be kept. */
export function checkSupported(table: Table, keys: readonly UniqueKey[], start: number): void {
  const problem = findUnsupported(table, keys)
  if (problem !== undefined) throw refuse(start, ...problem)
}

/** The part's value in a row. */
function valueSql({ sql, prefixLength }: KeyPart): string {
  return prefixLength === undefined ? sql : `LEFT(${sql}, ${prefixLength})`
}

/** SQL for a text that is equal for equal values, whatever the session's settings are. */
export function canonicalSql(dialect: DialectName, kind: PartKind, value: string): string {
  if (dialect === 'postgres') {
    if (kind !== 'hashed') return `(${value})::text`
    return `CASE WHEN pg_catalog.num_nulls(${value}) = 0 THEN pg_catalog.hash_array_extended(ARRAY[${value}], 0)::text END`
  }
  if (kind === 'integer' || kind === 'number') return `CONCAT(${value} + 0)`
  if (kind === 'instant') return `CONCAT(UNIX_TIMESTAMP(${value}))`
  const bytes = `SHA2(CAST(${value} AS BINARY), 256)`
  if (kind !== 'collated' && kind !== 'unknown') return bytes
  // A collation with PAD SPACE ignores trailing spaces, but its weight strings contain them.
  const [empty, space] = [`LEFT(${value}, 0)`, `CONCAT(LEFT(${value}, 0), ' ')`]
  const trimmed = `TRIM(TRAILING WEIGHT_STRING(${space}) FROM WEIGHT_STRING(RTRIM(${value})))`
  const weights = `SHA2(IF(${space} = ${empty}, ${trimmed}, WEIGHT_STRING(${value})), 256)`
  return kind === 'collated' ? weights : `IF(COLLATION(${value}) = 'binary', ${bytes}, ${weights})`
}

/** SQL with which the server prints a value as a literal. */
export function literalSql<Value extends Piece>(
  dialect: DialectName,
  kind: PartKind,
  value: Value,
): (string | Value)[] {
  if (dialect === 'postgres') return ['pg_catalog.quote_literal((', value, ')::text)']
  if (kind === 'integer' || kind === 'number') return ['CONCAT(', value, ' + 0)']
  if (kind === 'instant') return ["CONCAT('FROM_UNIXTIME(', UNIX_TIMESTAMP(", value, "), ')')"]
  const bytes = ["CONCAT('_binary x''', HEX(CAST(", value, " AS BINARY)), '''')"]
  const text = ["CONCAT('_utf8mb4 x''', HEX(CONVERT(", value, " USING utf8mb4)), '''')"]
  if (kind !== 'unknown') return kind === 'bytes' ? bytes : text
  return ['IF(COLLATION(', value, ") = 'binary', ", ...bytes, ', ', ...text, ')']
}

/** The select list from which {@link readKeyValues} reads. */
export function keyCellsSql(dialect: DialectName, keys: readonly UniqueKey[]): string {
  const cells = keys.flatMap(({ parts, predicate = 'true' }) => {
    // An expression may fail for a row that a partial index does not cover.
    const ifCovered = (cell: string): string => `CASE WHEN ${predicate} THEN ${cell} END`
    const partCells = parts.flatMap((part) => [
      canonicalSql(dialect, part.kind, valueSql(part)),
      literalSql(dialect, part.kind, valueSql(part)).join(''),
    ])
    return ["'1'", ...partCells].map(ifCovered)
  })
  return cells.join(', ')
}

/** Returns the row's value for each key, or undefined where it cannot conflict with another. */
export function readKeyValues(keys: readonly UniqueKey[], row: Row): (KeyValue | undefined)[] {
  let at = 0
  return keys.map(({ parts, areNullsEqual }) => {
    const [isCovered, ...cells] = row.slice(at, (at += 1 + 2 * parts.length))
    const literals = parts.map((_, index) => cells[2 * index + 1] ?? null)
    if (isCovered === null || (literals.includes(null) && !areNullsEqual)) return undefined
    return { identity: JSON.stringify(parts.map((_, index) => cells[2 * index])), literals }
  })
}

/** A condition for the rows that have one of these values. It can use the key's index. */
export function matchSql(
  dialect: DialectName,
  key: UniqueKey,
  values: readonly KeyValue[],
): string {
  const compare = (part: KeyPart, literal: string | null): string => {
    const { sql, type, prefixLength } = part
    if (literal === null) return `${sql} IS NULL`
    if (dialect === 'postgres') return `${sql} = ${literal}::${type}`
    if (prefixLength === undefined) return `${sql} = ${literal}`
    const pattern = literal.replace(/'(\w*)'$/, (_, hex: string) => {
      const text = Buffer.from(hex, 'hex').toString('latin1').replace(/ +$/, '')
      return `'${Buffer.from(`${text.replaceAll(/[!%_]/g, '!$&')}%`, 'latin1').toString('hex')}'`
    })
    return `(${sql} = ${literal} OR ${sql} LIKE ${pattern} ESCAPE '!') AND ${valueSql(part)} = ${literal}`
  }
  const rows = values.map(({ literals }) =>
    key.parts.map((part, at) => compare(part, literals[at]!)).join(' AND '),
  )
  return `(${rows.join(' OR ')})${key.predicate === undefined ? '' : ` AND ${key.predicate}`}`
}

/**
 * MySQL: statements that return the rows with these values, and fail if an open transaction has
 * written or locked one of them. They keep no lock.
 */
export function probeSql(key: UniqueKey, values: readonly KeyValue[]): string[] {
  const from = `${key.tableSql} FORCE INDEX (\`${key.name.replaceAll('`', '``')}\`)`
  return [
    'SET TRANSACTION ISOLATION LEVEL READ COMMITTED',
    `SELECT ${keyCellsSql('mysql', [key])} FROM ${from} WHERE ${matchSql('mysql', key, values)} FOR UPDATE NOWAIT`,
  ]
}

/** Returns the text of each part. */
export function printValue({ literals }: KeyValue): string[] {
  return literals.map((literal) => {
    const [, charset, hex] = /^_(\w+) x'(\w*)'$/.exec(literal ?? '') ?? []
    if (hex !== undefined) return charset === 'binary' ? hex : Buffer.from(hex, 'hex').toString()
    return (literal ?? 'null').replace(/^E?'(.*)'$/s, '$1').replaceAll(/(['\\])\1/g, '$1')
  })
}

/** Builds the error in the server's format, so that an ORM recognizes it as a duplicate key. */
export function duplicateKeyError(
  dialect: DialectName,
  table: Table,
  key: UniqueKey,
  value: KeyValue,
): Error {
  const texts = printValue(value)
  if (dialect === 'mysql') {
    const sqlMessage = `Duplicate entry '${texts.join('-').slice(0, 64)}' for key '${table.name}.${key.name}'`
    const fields = { code: 'ER_DUP_ENTRY', errno: 1062, sqlState: '23000', sqlMessage }
    return Object.assign(new Error(sqlMessage), fields)
  }
  const names = key.parts.map(({ sql }) => sql.replace(/^\((.*?)( COLLATE [^ ]+)?\)$/s, '$1'))
  return Object.assign(new Error(`duplicate key value violates unique constraint "${key.name}"`), {
    severity: 'ERROR',
    code: '23505',
    constraint: key.name,
    table: table.name,
    detail: `Key (${names.join(', ')})=(${texts.join(', ')}) already exists.`,
  })
}
