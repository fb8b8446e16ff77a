/**
 * Which rows the result of a statement depends on, as far as its text shows. Each dialect describes
 * the blocks of a statement, and this file draws the conclusions for every table in them:
 *
 *     its condition names the key                  those rows, whether or not they exist
 *     each result row shows its key                those rows, and the rows that a change may hide
 *     anything else, such as an aggregate          the whole table
 */
import { anyName } from '@settee/tx/internal/resource'

/** A value in a condition. Parameters count from 0; with `isList`, one is an array of values. */
export type Operand =
  | { readonly parameter: number; readonly isList?: true }
  | { readonly literal: unknown }

export interface ColumnRef {
  /** The table's alias; undefined if the name stands alone. */
  readonly qualifier: string | undefined
  /** `anyName` for `*`. */
  readonly column: string
}

/** The term `column = value` or `column IN (values)`, which every row of the block must satisfy. */
export interface Equality extends ColumnRef {
  readonly operands: readonly Operand[]
}

export interface TableName {
  readonly schema: string | undefined
  readonly name: string
}

export interface BlockTable extends TableName {
  readonly alias: string
  /** Whether it is the right side of a LEFT JOIN. */
  readonly isOptional?: boolean
  /** Whether the statement changes or locks its rows. */
  readonly isTarget?: boolean
  /** Whether it is the target of an INSERT that has stored all its rows if it has stored one. */
  readonly skipsNoRow?: boolean
}

export interface Output {
  /** The name in the result; undefined for `*`, and if the server chooses it. */
  readonly name: string | undefined
  /** Undefined for an expression. */
  readonly source: ColumnRef | undefined
}

/** The parts of a block that returns or changes each matching row by itself. */
export interface RowwiseParts {
  readonly outputs: readonly Output[]
  /** The columns in WHERE, and those in ORDER BY if there is a limit. */
  readonly filterColumns: readonly ColumnRef[]
  readonly joinColumns: readonly ColumnRef[]
  readonly offset: Operand | undefined
}

/** One SELECT, UPDATE or DELETE, without its subqueries. */
export interface Block {
  readonly tables: readonly BlockTable[]
  readonly equalities: readonly Equality[]
  /** Only the outermost block can have them. */
  readonly rowwise?: RowwiseParts | undefined
}

/** One occurrence of a table in a statement. */
export interface Source extends TableName {
  readonly isTarget: boolean
  readonly skipsNoRow?: boolean | undefined
  readonly equalities: ReadonlyMap<string, readonly Operand[]>
  readonly result: SourceResult | undefined
}

/** How the result shows which rows of a source have matched. */
export interface SourceResult {
  /** The name of each column in the result. `anyName` is a key if all have their own names. */
  readonly names: ReadonlyMap<string, string>
  /** In lower case. */
  readonly conditionColumns: readonly string[]
  /** The result shows all matching rows only if this is 0. */
  readonly offset: Operand | undefined
}

export function sourcesOf({ tables, equalities, rowwise }: Block): Source[] {
  return tables.map((table) => ({
    schema: table.schema,
    name: table.name,
    isTarget: table.isTarget === true,
    skipsNoRow: table.skipsNoRow,
    equalities: new Map(
      equalities.filter((one) => mayBelongTo(one, table)).map((one) => [one.column, one.operands]),
    ),
    result: rowwise && describeResult(table, tables, rowwise),
  }))
}

function describeResult(
  table: BlockTable,
  tables: readonly BlockTable[],
  { outputs, filterColumns, joinColumns, offset }: RowwiseParts,
): SourceResult | undefined {
  // In `LEFT JOIN b … WHERE b.id IS NULL`, a row of `b` that is not returned hides a row of `a`.
  const isOnOptional = (ref: ColumnRef): boolean =>
    tables.some((other) => other.isOptional && mayBelongTo(ref, other))
  if (table.isOptional && filterColumns.some(isOnOptional)) return undefined
  const names = new Map<string, string>()
  for (const { name, source } of outputs)
    if (source && mayBelongTo(source, table)) names.set(source.column, name ?? source.column)
  const columns = [...filterColumns, ...joinColumns].flatMap((ref) => {
    if (ref.qualifier !== undefined) return mayBelongTo(ref, table) ? [ref.column] : []
    // A name may also stand for a whole row, or for an output.
    if (ref.column === table.alias) return [anyName]
    const named = outputs.filter(({ name }) => name?.toLowerCase() === ref.column.toLowerCase())
    return [ref.column, ...named.map(({ source }) => source?.column ?? anyName)]
  })
  return { names, conditionColumns: [...new Set(columns.map((one) => one.toLowerCase()))], offset }
}

function mayBelongTo({ qualifier }: ColumnRef, { alias }: BlockTable): boolean {
  return qualifier === undefined || qualifier === alias
}
