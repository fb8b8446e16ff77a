/**
 * A SELECT whose rows each stem from one shard. Each shard sorts and cuts, and tells the sort keys in
 * hidden columns, by which the streams are merged.
 */
import { refuse } from '../errors.ts'
import { compose, isWithin, type Piece, type Sql } from './compose.ts'
import { tableOf } from './context.ts'
import { readInteger } from './keys.ts'
import { ordinalOf } from './outline.ts'
import type { Clauses, Expression, Item, OrderItem, Query, Term } from './outline.ts'
import type { Execution } from './plan.ts'
import type { Analysis } from './uses.ts'

export interface Select extends Execution {
  readonly query: Query
  readonly clauses: Clauses
  readonly analysis: Analysis
  readonly shards: readonly number[]
}

/** `index` counts the values that a row exposes. */
export type SortKey = Pick<OrderItem, 'start' | 'isDescending' | 'isNullFirst'> & {
  readonly index: number
}

export interface Window {
  readonly offset: number
  /** Infinity without a LIMIT. */
  readonly count: number
}

export interface StreamPlan extends Window {
  readonly kind: 'stream'
  readonly shards: readonly number[]
  readonly sql: Sql
  readonly keys: readonly SortKey[]
}

export function planStream(select: Select): StreamPlan {
  const { clauses, shards, sql, outline } = select
  const window = windowOf(select)
  const expressions = clauses.orderBy.map((key) => {
    const item = itemOf(key, select)
    const alias = clauses.columns.find((one) => !item && isWithin(one, key) && aliasOf(one, select))
    if (alias === undefined) return ofGroup(item ?? key, select)
    const reason = 'ORDER BY computes with the name of an output, which shards cannot tell'
    throw refuse(alias.start, reason, 'select the whole expression, and order by its name')
  })
  const text = [
    { start: 0, end: clauses.itemsEnd },
    expose(expressions, select).map((one, at) => [at + clauses.items.length > 0 ? ', ' : ' ', one]),
    ' ',
    { start: clauses.itemsEnd, end: clauses.orderEnd },
    limitOf(window),
    clauses.lock === undefined ? '' : [' ', clauses.lock],
  ]
  const keys = clauses.orderBy.map((key, index) => ({ ...key, index }))
  return { kind: 'stream', shards, sql: compose(sql, outline, text), keys, ...window }
}

/** Under ONLY_FULL_GROUP_BY, MySQL lets nobody compute with an expression that is grouped by. */
function ofGroup(expression: Expression, select: Select): Piece {
  if (select.context.grammar.name !== 'mysql' || expression.column !== undefined) return expression
  const textOf = ({ start, end }: Expression): string => select.sql.text.slice(start, end)
  const grouped = select.clauses.groupBy.map((key) => textOf(groupedBy(key, select)))
  return grouped.includes(textOf(expression)) ? ['MIN(', expression, ')'] : expression
}

/** What a key of GROUP BY stands for: the output that it numbers or names, else itself. */
export function groupedBy(key: Expression, select: Select): Expression {
  return (ordinalOf(key) === undefined ? aliasOf(key, select) : itemOf(key, select)) ?? key
}

/** Columns for a select list, by which the engine gets these values. */
export function expose(expressions: readonly Piece[], { context }: Select): Piece[] {
  return expressions.flatMap((expression, index) =>
    context.grammar.expose.map(([before, after], part) => [
      `${before}(`,
      expression,
      `)${after} AS settee_k${index}_${part}`,
    ]),
  )
}

/** What one shard has to give at most. */
export function limitOf({ count, offset }: Window): string {
  return count + offset > Number.MAX_SAFE_INTEGER ? '' : ` LIMIT ${count + offset}`
}

export function windowOf({ clauses, read }: Select): Window {
  const numberOf = (term: Term | undefined, none: number): number => {
    const value = term === undefined ? null : term.operand && read(term.operand, 'integer')
    const number = value === null ? none : Number(readInteger(value))
    if (number >= 0) return number
    const reason = 'LIMIT and OFFSET over several shards must be known beforehand'
    throw refuse(clauses.orderEnd, reason, 'pass whole numbers that are not negative')
  }
  return { count: numberOf(clauses.count, Infinity), offset: numberOf(clauses.offset, 0) }
}

/** The output that ORDER BY means by its number or its name. */
export function itemOf(key: Expression, select: Select): Item | undefined {
  const { items } = select.clauses
  const ordinal = ordinalOf(key)
  if (ordinal === undefined) return key.column?.table === undefined ? named(key, select) : undefined
  const item = items[ordinal]
  if (item !== undefined && items.slice(0, ordinal + 1).every(({ name }) => name !== undefined)) {
    return item
  }
  throw refuse(key.start, `it is not known which column ${ordinal + 1} is`, 'write its name')
}

function named({ column }: Expression, { clauses }: Select): Item | undefined {
  const isName = (item: Item): boolean => item.name?.toLowerCase() === column?.column
  return column === undefined ? undefined : clauses.items.find(isName)
}

/** The output that a bare name means where columns of the tables come first. */
export function aliasOf(name: Expression, select: Select): Item | undefined {
  const { column } = name
  const item = column?.table === undefined ? named(name, select) : undefined
  if (item === undefined || item.column?.column === column!.column) return undefined
  const { outline, context } = select
  const isColumn = outline.tables.some((one) => {
    const table = tableOf(context, one)
    return table && context.factsOf(table)?.columns.some((other) => other.name === column!.column)
  })
  return isColumn ? undefined : item
}
