/**
 * The SQL with which sums and averages keep the type and the digits that they have in one database.
 *
 *     PostgreSQL   avg(real)               adds in float8, while sum(real) adds in float4
 *     MySQL        FLOAT(M,D), DOUBLE(M,D) adds with all digits, but sends only D decimals
 *     MySQL        DISTINCT of FLOAT, BIT, YEAR or ZEROFILL, whose text is not the number
 *
 * The cases of MySQL need other partial columns, so they are planned again once the types are known.
 */
import { replace, type Piece } from './compose.ts'
import type { ColumnType } from './context.ts'
import {
  fastPathSupport,
  hasFixedDecimals,
  postgresTypes,
  type TypeUse,
} from './fast-path-support.ts'
import type { FunctionCall } from './outline.ts'

/** The protocol's codes of FLOAT, DOUBLE, BIT, YEAR, and the types that may have ZEROFILL. */
const mysqlNumberTypes = new Set([0, 1, 2, 3, 4, 5, 8, 9, 13, 16, 246])

/** Whether MySQL's shards must send another form of a sum, or of the operand of a DISTINCT sum. */
export function needsConversion(column: ColumnType, use: TypeUse): boolean {
  if (hasFixedDecimals(column)) return true
  return mysqlNumberTypes.has(column.type) && !fastPathSupport.mysql.hasType(column, use)
}

/** PostgreSQL: the partial sum of an average. */
export function buildWideSum({ nameEnd, end, operand }: FunctionCall): Piece {
  const call = { start: nameEnd, end }
  if (operand === undefined) return ['sum', call]
  // Multiplication turns a real into a float8. It only supplies the type, because it would round a
  // long interval.
  return ['sum', replace(call, [[operand, [' coalesce(', operand, ', (', operand, ') * 1)']]])]
}

export function buildAverage(sums: string, count: string, type: number | undefined): string {
  // PostgreSQL has no average of money, and reports that itself.
  if (type === postgresTypes.money) return `avg(${sums})`
  // An average starts from 0, so it is never -0.
  const zero = type === postgresTypes.float8 ? ' + 0' : ''
  return `((sum(${sums})${zero}) / nullif(${count}, 0))`
}

/**
 * MySQL: a DOUBLE with the digits of `exact` and the fixed decimals of `rounded`.
 * @param count if given, the result is divided by it.
 */
export function buildFixedDouble(
  rounded: string,
  exact: string,
  decimals: number,
  count?: string,
): string {
  // A quotient shows more decimals than its dividend.
  const factor = count === undefined ? 1 : 1_000_000_000
  const divide = (value: string, by: number): string =>
    count === undefined ? value : `(${value}) / NULLIF(CAST(${count} AS DECIMAL(30)) * ${by}, 0)`
  const scaled = `${rounded} * 0 + CAST(${exact} * ${factor} AS DECIMAL(65, ${decimals}))`
  // A larger sum has no digits after the point, and might not fit the DECIMAL.
  return `IF(ABS(${exact}) < 1e20, ${divide(scaled, factor)}, ${divide(rounded, 1)})`
}

/** MySQL stores a partial sum of more than 65 digits as the largest DECIMAL. */
export function isClippedSum(text: string): boolean {
  return /^-?[9.]{65,}$/.test(text)
}
