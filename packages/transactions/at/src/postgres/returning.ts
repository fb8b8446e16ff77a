/**
 * Appends an image to the user's columns in the RETURNING clause:
 *
 * ```
 * RETURNING <user's columns>, mark, t.*               the inserted or deleted row
 * RETURNING <user's columns>, mark, old.*, new.*      PostgreSQL 18 and later: before and after
 * RETURNING <user's columns>, mark, xmax <> 0, t.*    earlier: whether it existed, and after
 * ```
 *
 * The column `mark` separates the two. It holds the version of the table, or NULL if the session
 * prints dates or floats in a lossy format.
 */
import { quoteIdentifier } from '@settee/drivers/internal/postgres'
import type { RangeVar, ReturningClause, SqlText } from '@settee/sql/internal/postgres'
import { markerSql } from './catalog/table-version.ts'
import { quoteLiteral } from './internal-query.ts'
import { aliasOf, referenceOf, relationOf, type ImageForm } from './plan.ts'

/** Name of the column that separates the user's columns from the image. */
export const markerName = 'settee:image'

/** SQL for `value`, or for NULL if the session prints any type in a lossy format. */
export const nullIfLossySql = (value: string): string =>
  "CASE WHEN pg_catalog.current_setting('DateStyle') LIKE 'ISO%' AND " +
  "pg_catalog.current_setting('IntervalStyle') <> 'sql_standard' AND " +
  "pg_catalog.current_setting('client_encoding') = 'UTF8' AND " +
  `pg_catalog.current_setting('extra_float_digits')::int > 0 THEN ${value} END`

/** SQL for the oid of the table that `target` resolves to in the session. */
export const oidOf = (target: RangeVar): string =>
  `${quoteLiteral(referenceOf(relationOf(target)))}::pg_catalog.regclass`

/** SQL for the version of that table, and the session's role. */
export const versionOf = (target: RangeVar): string => markerSql(oidOf(target))

/**
 * Makes the images of a statement say that no row existed, because an INSERT into a partitioned
 * table cannot return xmax. The server's counts then show a row that the dry run has missed.
 */
export function withoutXmax(text: string): string {
  return text.replaceAll(
    /"\.xmax <> 0\)(?=, (?:ROW\("|"(?:[^"]|"")+"\.\*$))/g,
    '".tableoid IS NULL)',
  )
}

/** The marker column, for a SELECT or RETURNING list. */
export const markerColumnSql = (value: string): string => `(${value}) AS "${markerName}"`

/** A statement that has a RETURNING clause or may be given one. */
export interface Returning {
  readonly target: RangeVar
  readonly clause: ReturningClause | undefined
  readonly image: ImageForm
  /** All names of tables and aliases of the statement. */
  readonly names: ReadonlySet<string>
}

/** The aliases of the old and the new row. */
export interface RowNames {
  readonly old: string
  readonly new: string
}

const defaultRowNames: RowNames = { old: 'old', new: 'new' }

/** The parts of a statement around its RETURNING list; the list is empty when it has none. */
export interface ReturningText {
  readonly head: string
  /** The user's RETURNING list, including options such as `WITH (OLD AS o)`. */
  readonly list: string
  /** The options that AT mode adds. */
  readonly options: string
}

export function splitReturning(sql: SqlText, returning: Returning): ReturningText & RowNames {
  const keyword = sql.find('RETURNING')
  return {
    head: sql.text.slice(0, keyword?.start ?? sql.end),
    list: keyword === undefined ? '' : sql.text.slice(keyword.end, sql.end),
    ...chooseRowAliases(returning),
  }
}

/** The whole statement, with `columns` after the user's columns. */
export function joinReturning({ head, list, options }: ReturningText, columns: string): string {
  return `${head} RETURNING ${options}${list}${list === '' ? '' : ', '}${columns}`
}

/** The image's columns for {@link joinReturning}. */
export function imageColumns(
  target: RangeVar,
  image: ImageForm,
  names: RowNames = defaultRowNames,
): string {
  const marker = markerColumnSql(nullIfLossySql(versionOf(target)))
  const alias = aliasOf(target)
  switch (image) {
    case 'both':
      return `${marker}, ${names.old}.*, ${names.new}.*`
    case 'touched':
      return `${marker}, (${alias}.xmax <> 0), ${alias}.*`
    default:
      return `${marker}, ${alias}.*`
  }
}

/** A table named `old` or `new` shadows the row alias, which then needs a different name. */
function chooseRowAliases({ clause, image, names }: Returning): RowNames & { options: string } {
  const userOptions = (clause?.options ?? []).flatMap((option) =>
    'ReturningOption' in option ? [option.ReturningOption] : [],
  )
  const nameOf = (option: string): string | undefined =>
    userOptions.find((one) => one.option === option)?.value
  if (userOptions.length > 0 || image !== 'both' || !(names.has('old') || names.has('new'))) {
    return {
      old: quoteIdentifier(nameOf('RETURNING_OPTION_OLD') ?? defaultRowNames.old),
      new: quoteIdentifier(nameOf('RETURNING_OPTION_NEW') ?? defaultRowNames.new),
      options: '',
    }
  }
  return {
    old: '"settee:old"',
    new: '"settee:new"',
    options: 'WITH (OLD AS "settee:old", NEW AS "settee:new") ',
  }
}

/** The names of all tables, aliases and WITH clauses below a node. */
export function namesOf(node: unknown, names: Set<string> = new Set()): Set<string> {
  if (typeof node !== 'object' || node === null) return names
  for (const [key, value] of Object.entries(node) as [string, unknown][]) {
    const isName = key === 'relname' || key === 'aliasname' || key === 'ctename'
    if (isName && typeof value === 'string') names.add(value)
    else namesOf(value, names)
  }
  return names
}
