/** Finds the row that an UPDATE names by its primary key, before the statement runs. */
import type { BoundValue } from '@settee/drivers/internal/mysql'
import { walkMysql, type Expression, type UpdateStatement } from '@settee/sql/internal/mysql'
import { quoteName } from './column-types.ts'
import type { Fragment, ParameterUse } from './sql-fragment.ts'
import type { Column, Table } from './table.ts'

/** The constant that the condition requires of each column, by its name in lower case. */
export type Equalities = ReadonlyMap<string, string | bigint | Pick<ParameterUse, 'index'>>

/** Expressions that may wait for a lock, or have an effect that a rollback does not undo. */
const unsafeKinds: ReadonlySet<unknown> = new Set([
  'query',
  'select',
  'assign',
  'sequenceValue',
  'default',
])
const safeFunctions =
  /^(?:abs|coalesce|concat|current_(?:date|timestamp)|date_(?:add|sub)|greatest|if|ifnull|least|lower|now|nullif|round|unix_timestamp|upper|utc_timestamp)$/i

/** Undefined unless the statement concerns only its own table, and can be repeated after a rollback. */
export function findEqualities(statement: UpdateStatement): Equalities | undefined {
  const { where, isMultiTable, isIgnore, orderBy, limit } = statement
  if (where === undefined || isMultiTable || isIgnore || orderBy || limit) return undefined
  let isSafe = true
  walkMysql(statement, (node) => {
    const one = node as Expression
    if (one.kind === 'call') isSafe &&= one.schema === undefined && safeFunctions.test(one.name)
    else isSafe &&= !unsafeKinds.has(one.kind)
  })
  return isSafe ? new Map(equalitiesIn(where.condition)) : undefined
}

function equalitiesIn(
  condition: Expression,
): [string, NonNullable<ReturnType<Equalities['get']>>][] {
  if (condition.kind === 'parenthesizedExpression') return equalitiesIn(condition.expression)
  if (condition.kind === 'logical' && condition.operator === 'and')
    return condition.operands.flatMap(equalitiesIn)
  if (condition.kind !== 'binary' || condition.operator !== '=') return []
  const { left, right } = condition
  if (left.kind !== 'column') return []
  const name = left.column.name.toLowerCase()
  if (right.kind === 'parameter') return [[name, { index: right.index }]]
  if (right.kind === 'string' && right.charset === undefined) return [[name, right.value]]
  return right.kind === 'number' && right.type === 'integer' ? [[name, BigInt(right.text)]] : []
}

/** The value of a key column. Undefined if the comparison could match several stored values. */
export function keyValueOf(
  equalities: Equalities,
  column: Column,
  values: readonly BoundValue[],
): string | bigint | undefined {
  const constant = equalities.get(column.name.toLowerCase())
  return readKeyValue(column, typeof constant === 'object' ? values[constant.index] : constant)
}

const otherJdbcType = 1111
const printedUuid = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/

/** Like {@link keyValueOf}, for a value that the column is compared with. */
export function readKeyValue({ type }: Column, value: BoundValue): string | bigint | undefined {
  // MariaDB accepts several spellings of a UUID or an IP address.
  if (type.kind === 'text' && type.jdbcType === otherJdbcType)
    return typeof value === 'string' && printedUuid.test(value) ? value : undefined
  // These characters are the same in every character set of a client.
  if (type.kind === 'text')
    return typeof value === 'string' && /^[\w.:@/+-]{1,255}$/.test(value) ? value : undefined
  if (type.kind !== 'integer') return undefined
  if (typeof value === 'number') return Number.isSafeInteger(value) ? BigInt(value) : undefined
  if (typeof value === 'string') return /^-?\d{1,20}$/.test(value) ? BigInt(value) : undefined
  return typeof value === 'bigint' ? value : undefined
}

/**
 * The condition on the key with the statement's own parameters, if they name exactly one row. Unlike
 * a condition with literals, it lets a prepared statement be used again for other rows.
 */
export function parameterKeyCondition(
  equalities: Equalities | undefined,
  { primaryKey }: Table,
  values: readonly BoundValue[],
): Fragment | undefined {
  const parts: (string | ParameterUse)[] = []
  for (const column of primaryKey) {
    const constant = equalities?.get(column.name.toLowerCase())
    if (typeof constant !== 'object') return undefined
    const value = keyValueOf(equalities!, column, values)
    // The server may compare a larger integer as a double.
    if (typeof value !== 'string' && !Number.isSafeInteger(Number(value))) return undefined
    parts.push(' AND ', `${quoteName(column.name)} = `, { ...constant, isCount: false })
  }
  return parts.slice(1)
}
