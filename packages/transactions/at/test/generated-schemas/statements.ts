/** Generates the statements of a local transaction, mostly for rows that exist. */
import type { Choices } from './choices.ts'
import { formatRows, formatValue } from './schema-sql.ts'
import { columnOf, valuesByType } from './schema.ts'
import type { Dump, ForeignKey, Row, Schema, Table } from './schema.ts'

export interface Statement {
  readonly sql: string
  readonly kind: string
  readonly table: string
  /** Matches the refusal that the manual documents for this statement, if there is one. */
  readonly refusal?: RegExp | undefined
}

export interface Source {
  readonly choices: Choices
  readonly schema: Schema
  readonly dump: Dump
  /** Statements store it in the column `writer`. */
  readonly writer: string
}

type Generate = (source: Source, table: Table) => Omit<Statement, 'table'>

export function generateStatements(source: Source): Statement[] {
  const { chance, between, pick } = source.choices
  const statements = Array.from({ length: chance(0.65) ? 1 : between(2, 3) }, (): Statement => {
    const cascade = chance(0.25) ? generateCascade(source) : undefined
    if (cascade !== undefined) return cascade
    const table = pick(source.schema.tables)
    const generate = table.hasRoutines && chance(0.3) ? writeIndirectly : pick(generators)
    return { ...generate(source, table), table: table.name }
  })
  if (statements.length < 3 || chance(0.6)) return statements
  const mark = (sql: string): Statement => ({ sql, kind: 'savepoint', table: '' })
  const undone = [mark('SAVEPOINT s'), statements[1]!, mark('ROLLBACK TO SAVEPOINT s')]
  return statements.toSpliced(1, 1, ...undone)
}

/** Prefers a value that no row has, which another transaction may just have freed. */
function pickValue({ choices, dump }: Source, table: Table, column: string): string | null {
  const { type, isNullable } = columnOf(table, column)
  if (isNullable && choices.chance(0.1)) return null
  const all = valuesByType[type]
  const unused = all.filter((value) => dump[table.name]!.every((row) => row[column] !== value))
  if (unused.length === 0 || choices.chance(0.1)) return choices.pick(all)
  return choices.chance(0.5) ? unused[0]! : choices.pick(unused)
}

function pickRow({ choices, dump }: Source, table: Table): Row {
  const rows = dump[table.name]!
  return choices.pick(rows.length > 0 ? rows : table.rows)
}

function pickReference(source: Source, table: Table, key: ForeignKey): Row {
  const parent = pickRow(source, key.parent)
  const [isNull, isUpperCase] = [source.choices.chance(0.15), source.choices.chance(0.2)]
  const entries = key.columns.map((name, place) => {
    const { type, isNullable } = columnOf(table, name)
    const value = parent[key.parentColumns[place]!] ?? null
    if (isNullable && (isNull || value === null)) return [name, null]
    if (value === null) return [name, valuesByType[type][0]]
    return [name, type === 'caseless' && isUpperCase ? value.toUpperCase() : value]
  })
  return Object.fromEntries(entries) as Row
}

function generateRow(source: Source, table: Table): Row {
  const row: Row = {}
  for (const { name } of table.columns) row[name] = pickValue(source, table, name)
  for (const key of table.foreignKeys) Object.assign(row, pickReference(source, table, key))
  return row
}

function formatPairs(table: Table, row: Row, columns: readonly string[]): string[] {
  return columns.map((name) => `${name} = ${formatValue(table, name, row[name])}`)
}

function generateCondition(source: Source, table: Table, chanceOfSeveral: number): string {
  const { chance, pick } = source.choices
  if (chance(chanceOfSeveral)) return pick(['zone = 0', 'active = 1', 'code > 2', 'amount < 3'])
  const columns = table.key.length > 0 ? table.key : ['id']
  return formatPairs(table, pickRow(source, table), columns).join(' AND ')
}

/** Without capture, AT mode may refuse to change a row's key, also through a cascade. */
function findKeyRefusal(schema: Schema, table: Table, columns: readonly string[]) {
  if (schema.hasCapture) return undefined
  const changed = new Set(columns.map((name) => `${table.name}.${name}`))
  for (const column of changed) {
    for (const { name, key, foreignKeys } of schema.tables) {
      if (key.some((part) => `${name}.${part}` === column)) return /key/
      for (const one of foreignKeys.filter(({ onUpdate }) => onUpdate === 'CASCADE')) {
        const place = one.parentColumns.findIndex((part) => `${one.parent.name}.${part}` === column)
        if (place >= 0) changed.add(`${name}.${one.columns[place]}`)
      }
    }
  }
  return undefined
}

const insert: Generate = (source, table) => {
  const { chance } = source.choices
  if (table.keyKind === 'no key' && chance(0.4)) {
    const sql = `INSERT INTO ${table.name} ${formatRows(table, [pickRow(source, table)], '')}`
    return { kind: 'insert of an equal row', sql }
  }
  const rows = Array.from({ length: chance(0.15) ? 2 : 1 }, () => generateRow(source, table))
  const sql = `INSERT INTO ${table.name} ${formatRows(table, rows, source.writer)}`
  return { kind: 'insert', sql }
}

const upsert: Generate = (source, table) => {
  if (table.keyKind === 'no key') return insert(source, table)
  const { schema, choices, writer } = source
  const row = choices.chance(0.6) ? pickRow(source, table) : generateRow(source, table)
  const isPostgres = schema.dialect === 'postgres'
  const clause = isPostgres
    ? `ON CONFLICT (${table.key.join(', ')}) DO UPDATE SET`
    : 'ON DUPLICATE KEY UPDATE'
  const column = choices.pick(['amount', 'code'])
  const value = formatValue(table, column, pickValue(source, table, column))
  const isInexact = !isPostgres && table.uniques.some(({ kind }) => kind !== 'plain')
  // A documented limit: outside of global transactions it runs unchecked, with a warning.
  if (isInexact && writer === 'outside') return insert(source, table)
  return {
    kind: 'upsert',
    sql: `INSERT INTO ${table.name} ${formatRows(table, [row], writer)} ${clause} ${column} = ${value}`,
    refusal: isInexact ? /key/ : findKeyRefusal(schema, table, [column]),
  }
}

const remove: Generate = (source, table) => {
  const returning = source.schema.dialect === 'postgres' && source.choices.chance(0.3)
  const sql = `DELETE FROM ${table.name} WHERE ${generateCondition(source, table, 0.2)}`
  return { kind: 'delete', sql: returning ? `${sql} RETURNING *` : sql }
}

const addAmount: Generate = (source, table) => ({
  kind: 'update of an amount',
  sql: `UPDATE ${table.name} SET amount = amount + 0.25 WHERE ${generateCondition(source, table, 0.3)}`,
})

function update(source: Source, table: Table, kind: string, values: Row): ReturnType<Generate> {
  const columns = Object.keys(values)
  const pairs = [...formatPairs(table, values, columns), `writer = '${source.writer}'`]
  const returning = source.schema.dialect === 'postgres' && source.choices.chance(0.3)
  const sql = `UPDATE ${table.name} SET ${pairs.join(', ')} WHERE ${generateCondition(source, table, 0.1)}`
  const refusal = findKeyRefusal(source.schema, table, columns)
  return { kind, sql: returning ? `${sql} RETURNING *` : sql, refusal }
}

const changeValue: Generate = (source, table) => {
  const column = source.choices.pick(['code', 'code', 'name', 'name', 'active'])
  return update(source, table, 'update', { [column]: pickValue(source, table, column) })
}

const changeKey: Generate = (source, table) => {
  if (!source.schema.hasCapture && source.choices.chance(0.6)) return changeValue(source, table)
  const column = source.choices.pick(['id', 'id', 'zone'])
  const kind = table.key.includes(column) ? 'update of a key' : 'update'
  return update(source, table, kind, { [column]: pickValue(source, table, column) })
}

const move: Generate = (source, table) => {
  if (table.foreignKeys.length === 0) return changeValue(source, table)
  const reference = pickReference(source, table, source.choices.pick(table.foreignKeys))
  return update(source, table, 'update of a reference', reference)
}

/** Deletes or changes a parent whose children follow it. */
function generateCascade(source: Source): Statement | undefined {
  const { choices, schema, dump } = source
  const event = choices.pick(['onDelete', 'onUpdate', 'onUpdate'])
  const references = schema.tables.flatMap(({ name, foreignKeys }) =>
    foreignKeys
      .filter((key) => key[event] === 'CASCADE' || key[event] === 'SET NULL')
      .filter(
        (key) => event === 'onDelete' || schema.hasCapture || key.parentColumns !== key.parent.key,
      )
      .flatMap((key) =>
        dump[name]!.map((row) => ({ key, values: key.columns.map((one) => row[one]) })),
      )
      .filter(({ values }) => !values.includes(null)),
  )
  if (references.length === 0) return undefined
  const { key, values } = choices.pick(references)
  const { parent, parentColumns } = key
  const table = parent.name
  const pairs = parentColumns.map(
    (name, place) => `${name} = ${formatValue(parent, name, values[place])}`,
  )
  const where = `WHERE ${pairs.join(' AND ')}`
  if (event === 'onDelete') return { kind: 'delete', table, sql: `DELETE FROM ${table} ${where}` }
  const column = parentColumns.at(-1)!
  const value = formatValue(parent, column, pickValue(source, parent, column))
  const refusal = findKeyRefusal(schema, parent, [column])
  return {
    kind: 'update',
    table,
    sql: `UPDATE ${table} SET ${column} = ${value} ${where}`,
    refusal,
  }
}

/** Rows take each other's unique values, in a way that does not depend on the server's plan. */
const renumber: Generate = (source, table) => {
  const isDeferred = table.uniques.some((one) => one.columns.includes('code') && one.timing !== '')
  const postgres = isDeferred ? '5 - code WHERE code < 5' : 'code + 10 WHERE code < 3'
  const change = source.schema.dialect === 'postgres' ? postgres : 'code + 1 ORDER BY code DESC'
  const refusal = findKeyRefusal(source.schema, table, ['code'])
  return { kind: 'renumbering', sql: `UPDATE ${table.name} SET code = ${change}`, refusal }
}

const writeIndirectly: Generate = (source, table) => {
  const { name } = table
  const kind = source.choices.pick(['view', 'function', 'procedure'])
  const code = pickRow(source, table)['code']
  if (kind === 'function') return { kind, sql: `SELECT ${name}_add(${code})` }
  if (kind === 'procedure') return { kind, sql: `CALL ${name}_remove(${code})` }
  const { sql } = source.choices.pick([insert, changeValue, remove])(source, table)
  return { kind, sql: sql.replace(name, `${name}_view`) }
}

const weights: readonly (readonly [Generate, number])[] = [
  [insert, 6],
  [remove, 3],
  [changeValue, 4],
  [move, 3],
  [addAmount, 2],
  [changeKey, 2],
  [upsert, 2],
  [renumber, 1],
]
const generators = weights.flatMap(([generate, length]) => Array.from({ length }, () => generate))
