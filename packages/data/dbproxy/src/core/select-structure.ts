/** The structure of a whole SELECT, including its subqueries, as a cross-shard read needs it. */
import type { Named, Range, TableName } from './ranges.ts'

export interface ColumnUse extends Range {
  /** `table` and `name` are as written, after the server's case folding of unquoted names. */
  readonly table: string | undefined
  readonly name: string
}

/** One of the AND-ed conditions of a WHERE or ON clause. It contains no subquery. */
export interface Conjunct extends Range {
  readonly columns: readonly ColumnUse[]
  readonly constructs: readonly string[]
}

/** A reference to a table. The range covers the name, including ONLY or PARTITION. */
export interface Reference extends Range {
  readonly table: TableName
  /** The SQL after FROM in the query that reads its rows from a shard. */
  readonly source: string
  readonly alias: string
  readonly hasAlias: boolean
  /** True for a star, a whole-row reference, a natural join or a list of column aliases. */
  readonly usesAllColumns: boolean
  /**
   * The conditions that may be pushed down. A row that fails one of them cannot affect the result,
   * provided that the condition refers to no other table.
   */
  readonly conjuncts: readonly Conjunct[]
  /** MySQL: the index hints after the table name. */
  readonly indexHints?: Range | undefined
  /** MySQL: the outputs of the enclosing query that may be its columns, and have no alias. */
  readonly plainOutputs?: readonly ColumnUse[]
  /** PostgreSQL: the word TABLE of `TABLE orders`. */
  readonly command?: Range | undefined
  /**
   * PostgreSQL: the plain columns in the GROUP BY of the enclosing query, and the offset after that
   * clause.
   */
  readonly grouping?: { readonly columns: readonly ColumnUse[]; readonly end: number } | undefined
  /** PostgreSQL: the whole row is used as one value. */
  readonly isWholeRow?: boolean
  /**
   * PostgreSQL: each `name` of `alias.name`. A name that is not a column calls a function with the
   * row.
   */
  readonly members?: readonly string[] | undefined
}

export interface SelectStructure {
  /** The kinds of syntax nodes, as fast-path-support.ts lists them. */
  readonly constructs: readonly Named[]
  readonly references: readonly Reference[]
  /** All column names in the statement, in lower case. */
  readonly columnNames: ReadonlySet<string>
  /**
   * The first construct that needs the real table instead of a copy of its rows, named for an error
   * message.
   */
  readonly obstacle: Named | undefined
  /** PostgreSQL: each `schema.` before `table.column`. */
  readonly qualifiers: readonly (Range & { readonly table: string })[]
  /**
   * MySQL: the outputs without an alias, which the server names after their SQL text. `name` is
   * that text as a quoted name.
   */
  readonly unnamed: readonly (Range & { readonly name: string })[]
  /** The names of all its WITH queries, in lower case. */
  readonly withNames: ReadonlySet<string>
  /** MySQL: the offset of the first query in the outermost WITH clause. */
  readonly withStart: number | undefined
  /** MySQL: the offset of the first SELECT of the outermost query. */
  readonly selectStart: number | undefined
}

export interface JoinSides {
  readonly kind: 'inner' | 'left' | 'right' | 'full'
  readonly on: readonly Conjunct[]
  /** With USING or NATURAL, an unqualified name may refer to the columns of both sides. */
  readonly mergesColumns: boolean
}

/**
 * Returns the conditions that may be pushed down to each side of a join. An outer join keeps rows
 * that its ON clause rejects.
 */
export function pushThrough(
  { kind, on, mergesColumns }: JoinSides,
  outerConjuncts: readonly Conjunct[],
): { left: readonly Conjunct[]; right: readonly Conjunct[] } {
  const pushableConjuncts = mergesColumns
    ? outerConjuncts.filter(({ columns }) => columns.every(({ table }) => table !== undefined))
    : outerConjuncts
  if (kind === 'left') return { left: pushableConjuncts, right: on }
  if (kind === 'right') return { left: on, right: pushableConjuncts }
  const allConjuncts = kind === 'inner' ? [...pushableConjuncts, ...on] : []
  return { left: allConjuncts, right: allConjuncts }
}
