/**
 * Plans how the engine finds the rows that a write has stored, so that it can claim their values of
 * cross-shard keys. PostgreSQL returns the address of each row. MySQL has no RETURNING, so the rows
 * are selected by values that the statement is known to store.
 */
import { refuse } from '../errors.ts'
import { commas, compose, type Piece } from './compose.ts'
import type { Context } from './context.ts'
import type { Execution } from './execution.ts'
import type { Table } from './layout.ts'
import type { Expression } from './outline.ts'
import type { Range } from './ranges.ts'
import type { KeyPart, UniqueKey } from './key-definitions.ts'
import { isSetByTrigger, keyCellsSql, literalSql } from './unique-keys.ts'
import { chunksOf, type KeyCheck, type ReadBack } from './write-plan.ts'

/** The maximum number of rows that one condition names, because a server's stack is limited. */
export const rowsPerQuery = 500

/** A column by which written rows can be found. */
export type Locator = Pick<KeyPart, 'sql' | 'kind'> & { readonly column: string }

/** SQL that finds a row, and the columns that it compares. */
export interface RowCondition {
  readonly condition: Piece
  readonly columns: readonly string[]
}

/**
 * Returns SQL for the value as its column would store it. For example, 1.26 is stored as 1.3 in a
 * DECIMAL(5,1).
 */
export function asStoredValue(
  value: Expression | string,
  table: Table,
  column: string,
  context: Context,
): Piece {
  const facts = context.factsOf(table)?.columns.find(({ name }) => name === column)
  const [before, after] = facts?.storedSql?.split('%s') ?? []
  if (before !== undefined && after !== undefined) return [before, '(', value, ')', after]
  // A number is put in quotes, so that it takes the type of the column that it is compared with.
  const operand = typeof value === 'string' ? undefined : value.operand
  return operand?.kind === 'number' && !operand.cast ? `'${operand.text}'` : ['(', value, ')']
}

export function quoteColumn(table: Table, column: string, context: Context): string {
  const facts = context.factsOf(table)?.columns.find(({ name }) => name === column)
  return context.grammar.quote(facts?.exactName ?? column)
}

/** PostgreSQL: makes a statement return the address of each row, in two hidden columns. */
export function returnAddresses(statement: Piece, { hasReturning }: KeyCheck, alias = ''): Piece {
  return [
    statement,
    hasReturning === true ? '\n, ' : '\nRETURNING ',
    `${alias}tableoid, ${alias}ctid`,
  ]
}

/**
 * MySQL: the columns that identify a row best, among those whose stored value is known: the primary
 * key, or else the shard key and the known parts of all keys. They may match additional rows.
 * @throws SETTEE_DBPROXY_REFUSED if no value is known.
 */
export function chooseLocators(
  { table, start }: Pick<KeyCheck, 'table' | 'start'>,
  isKnown: (column: string) => boolean,
  context: Context,
): Locator[] {
  const facts = context.factsOf(table)!
  const isUsable = (part: Partial<KeyPart>): part is Locator =>
    part.column !== undefined &&
    part.isGenerated !== true &&
    !facts.columns.some(({ name, hasOnUpdateTime }) => hasOnUpdateTime && name === part.column) &&
    isKnown(part.column) &&
    !isSetByTrigger(facts, part.column)
  const primaryParts = facts.uniqueKeys.find(({ isPrimary }) => isPrimary)?.parts
  const column = table.key!.toLowerCase()
  const isBinary = facts.columns.some((one) => one.name === column && one.isBinaryUuid)
  const kind = isBinary ? 'bytes' : table.type === 'integer' ? 'integer' : 'printed'
  const shardKey: Locator = { column, sql: quoteColumn(table, column, context), kind }
  const candidates = primaryParts?.every(isUsable)
    ? primaryParts
    : [
        shardKey,
        ...facts.uniqueKeys.flatMap(({ parts }) => parts).filter((one) => one.kind !== 'printed'),
      ]
  const locators = new Map(candidates.filter(isUsable).map((one) => [one.column, one]))
  if (locators.size > 0) return [...locators.values()]
  throw refuse(
    start,
    `the changed rows of "${table.name}" cannot be found again to check their unique keys`,
    'add a primary key, and pass its value as a parameter or leave it unchanged',
  )
}

/** MySQL: a select list that prints the value of each locator as a literal. */
export function locatorCells(
  locators: readonly Locator[],
  valueOf: (locator: Locator) => Piece,
): Piece {
  return commas(locators.map((one) => literalSql('mysql', one.kind, valueOf(one))))
}

/** MySQL: the condition for a row whose columns have these values. */
export function locate(
  locators: readonly Pick<Locator, 'column' | 'sql'>[],
  values: readonly (Piece | null | undefined)[],
): RowCondition {
  return {
    condition: locators.map(({ sql }, at) => [
      at === 0 ? '' : ' AND ',
      sql,
      ' <=> ',
      values[at] ?? 'NULL',
    ]),
    columns: locators.map(({ column }) => column),
  }
}

export function anyOf(rows: readonly Pick<RowCondition, 'condition'>[]): Piece {
  return rows.map(({ condition }, at) => [at === 0 ? '' : ' OR ', condition])
}

/**
 * MySQL: the queries that read the keys of these rows. If each row is named by its primary key, they
 * are locking reads, which take no snapshot, and add no lock to rows that the write holds.
 */
export function readRowsWhere(
  { keys, table, target }: KeyCheck,
  rows: readonly RowCondition[],
  { sql, outline, context }: Execution,
): ReadBack {
  const primaryKey = context.factsOf(table)!.uniqueKeys.find(({ isPrimary }) => isPrimary)
  const isCompared = ({ column, prefixLength }: KeyPart): boolean =>
    !prefixLength && rows.every(({ columns }) => columns.includes(column!))
  const locks = primaryKey?.parts.every(isCompared) === true
  const select = `SELECT ${keyCellsSql('mysql', keys)} FROM ${target}${locks ? ' FORCE INDEX (PRIMARY)' : ''} WHERE `
  const queries = chunksOf(rows, rowsPerQuery).map((chunk) =>
    compose(sql, outline, [select, anyOf(chunk), locks ? ' LOCK IN SHARE MODE' : '']),
  )
  return { queries, locks }
}

export function keyCheckOf(
  table: Table,
  target: Range,
  keys: readonly UniqueKey[],
  { sql, context }: Execution,
): KeyCheck {
  const hasTriggers = context.factsOf(table)!.triggerColumns !== undefined
  const text = sql.text.slice(target.start, target.end)
  return {
    table,
    start: target.start,
    target: text,
    keys,
    hasTriggers,
    isUpdate: true,
    upsertKeys: [],
  }
}
