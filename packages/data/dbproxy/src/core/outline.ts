/**
 * An outline is the dialect-independent description of a statement, limited to what matters for
 * sharding. Parts of a condition that are not understood are omitted, which can only add shards to
 * a route. Offsets refer to the client's text.
 */
import type { Named, Range, TableName } from './ranges.ts'
import type { KeyType } from './rules.ts'
import type { SelectStructure } from './select-structure.ts'

export interface ColumnName {
  /** The name in the letter case that the server uses for comparisons. */
  readonly table: string | undefined
  /** In lower case. */
  readonly column: string
  /** PostgreSQL: the name in its original case, because `"Price"` and `price` are two columns. */
  readonly spelled?: string
}

/** Represents the columns inside a subquery, which may belong to any outer query. */
export const unknownColumn: ColumnName = { table: '\0', column: '' }

/** The name as the server compares it. */
export function exactName({ column, spelled }: ColumnName): string {
  return spelled ?? column
}

/**
 * A value that is known before the statement runs. `cast` is set if the SQL casts the value, and
 * names the key type whose values that cast leaves unchanged.
 */
export type Operand = { readonly start: number; readonly cast?: KeyType } & (
  | { readonly kind: 'string' | 'number'; readonly text: string }
  | { readonly kind: 'parameter'; readonly index: number }
  | { readonly kind: 'null' }
)

export type Comparison = '<' | '<=' | '>' | '>='

export type Condition =
  | { readonly kind: 'and' | 'or'; readonly parts: readonly Condition[] }
  | { readonly kind: 'in'; readonly column: ColumnName; readonly operands: readonly Operand[] }
  | {
      readonly kind: 'inArray' | Comparison
      readonly column: ColumnName
      readonly operand: Operand
    }
  | { readonly kind: 'same'; readonly column: ColumnName; readonly other: ColumnName }
  | { readonly kind: 'inQuery'; readonly column: ColumnName; readonly query: Query }

/** A condition that restricts no key. */
export const anyRow: Condition = { kind: 'and', parts: [] }

/** An expression, if it is a bare column or an operand. */
export interface Term {
  readonly column?: ColumnName | undefined
  readonly operand?: Operand | undefined
}

export type Source =
  | {
      readonly kind: 'table'
      readonly table: TableName
      readonly alias: string
      /** The alias renames the table's columns. */
      readonly isRenamed: boolean
    }
  | {
      readonly kind: 'derived'
      readonly query: Query
      readonly alias: string
      readonly isLateral: boolean
      readonly isRenamed: boolean
    }
  /** A table function, or a join whose alias hides the names of its tables. */
  | { readonly kind: 'opaque'; readonly alias: string; readonly queries: readonly Query[] }
  | {
      readonly kind: 'inner' | 'left' | 'right' | 'full'
      readonly left: Source
      readonly right: Source
      readonly on: Condition
      readonly using: readonly string[]
    }

export interface WithTable {
  /** In its original case. */
  readonly name: string
  readonly query: Query
  readonly isRenamed: boolean
  readonly isRecursive: boolean
}

export interface Output extends Term {
  /** The name in the letter case that the server uses for comparisons. */
  readonly name: string | undefined
  /** Set for `*` and `t.*`. */
  readonly star?: { readonly table: string | undefined } | undefined
}

export interface Query {
  readonly start: number
  readonly with: readonly WithTable[]
  readonly from: readonly Source[]
  readonly where: Condition
  /** The subqueries in its expressions, and the operands of a UNION. */
  readonly subqueries: readonly Query[]
  readonly outputs: readonly Output[]
  /** The function calls in its outputs, WHERE, HAVING and ORDER BY, except window functions. */
  readonly calls: readonly { readonly name: string; readonly columns: readonly ColumnName[] }[]
  /** Set if the query has GROUP BY or HAVING. */
  readonly groupBy: readonly Term[] | undefined
  /** The values that DISTINCT compares. Undefined without DISTINCT. */
  readonly distinct: readonly Output[] | undefined
  /** PARTITION BY of each window. */
  readonly windows: readonly (readonly Term[])[]
  readonly orderBy: readonly Term[]
  readonly hasLimit: boolean
  readonly offset: Term | undefined
  /** The name of a feature of the query that works on one shard only, such as `UNION`. */
  readonly singleShardFeature: string | undefined
}

export const emptyQuery: Query = {
  start: 0,
  with: [],
  from: [],
  where: anyRow,
  subqueries: [],
  outputs: [],
  calls: [],
  groupBy: undefined,
  distinct: undefined,
  windows: [],
  orderBy: [],
  hasLimit: false,
  offset: undefined,
  singleShardFeature: undefined,
}

export type Expression = Range & Term

export interface Item extends Expression {
  /** The name of its result column. Undefined for a star. */
  readonly name: string | undefined
  /**
   * MySQL: the server derives the name from the text, by rules that depend on version and SQL mode.
   */
  readonly isNameGuessed?: boolean
}

export interface OrderItem extends Expression {
  readonly isDescending: boolean
  readonly isNullFirst: boolean
}

export interface FunctionCall extends Range {
  readonly name: string
  readonly isWindow: boolean
  /** The offset after the function name. */
  readonly nameEnd: number
  readonly isDistinct: boolean
  /** Set if there is exactly one argument, and neither ORDER BY nor FILTER. */
  readonly argument: Expression | undefined
  /** PostgreSQL: the only argument, without ALL or DISTINCT before it and ORDER BY after it. */
  readonly operand?: Range | undefined
}

/** The clauses of the outermost SELECT, from which the planner builds new statements. */
export interface Clauses {
  /** The offset of the keyword SELECT. A WITH clause comes before it. */
  readonly selectStart: number
  /** MySQL: the optimizer hint comment after SELECT. */
  readonly hint?: Range | undefined
  readonly items: readonly Item[]
  /** The offset after the last item, including its alias. */
  readonly itemsEnd: number
  /** The offset after FROM and WHERE. */
  readonly whereEnd: number
  readonly groupBy: readonly Expression[]
  readonly having: Range | undefined
  readonly orderBy: readonly OrderItem[]
  /** The offset at which LIMIT or a locking clause could begin. */
  readonly orderEnd: number
  readonly count: Term | undefined
  readonly offset: Term | undefined
  readonly lock: Range | undefined
  /**
   * `calls`, `columns` and `subqueries` cover the items, HAVING and ORDER BY, outside of
   * subqueries, in the order of the text.
   */
  readonly calls: readonly FunctionCall[]
  readonly columns: readonly Expression[]
  readonly subqueries: readonly number[]
  /**
   * The name of a feature that cannot be applied to the merged rows of all shards, such as
   * `DISTINCT ON`.
   */
  readonly singleShardFeature: string | undefined
}

export interface Assignment {
  readonly column: ColumnName
  readonly value: Term
  /** The value is DEFAULT, or may be. */
  readonly isDefault: boolean
  readonly start: number
}

/** The parts of an UPDATE, from which the planner builds a SELECT. */
export interface UpdateParts {
  /** The WITH clause. */
  readonly head: Range
  readonly tables: readonly Range[]
  /** The names of its tables, without their aliases. */
  readonly names: readonly Range[]
  /** Includes the keyword WHERE. */
  readonly where: Range | undefined
  /** The value of each assignment. Undefined for an assignment to several columns. */
  readonly values: readonly (Range | undefined)[]
  readonly isIgnore: boolean
  /** Set for PostgreSQL. */
  readonly hasReturning?: boolean
}

export interface Change {
  readonly kind: 'change'
  readonly query: Query
  /** The aliases of the tables that the statement may change. */
  readonly targets: readonly string[]
  /** Empty for a DELETE. */
  readonly assignments: readonly Assignment[]
  parts(): UpdateParts
}

export interface InsertRow extends Range {
  readonly values: readonly (Expression & { readonly isDefault: boolean })[]
}

export interface Insert {
  readonly kind: 'insert'
  readonly table: TableName
  /** The range of the table name, including its schema. */
  readonly target: Range
  /** The WITH clause before the INSERT. */
  readonly head: Range
  /** The VALUES list or the SELECT. */
  readonly source: Range
  /** In lower case. Undefined if the statement has no column list. */
  readonly columns: readonly string[] | undefined
  /**
   * The offset of the column list's closing parenthesis. Undefined for `SET a = 1`, which is one
   * row.
   */
  readonly columnsEnd: number | undefined
  /**
   * PostgreSQL: the offset for OVERRIDING SYSTEM VALUE, which allows generated ids in an identity
   * column.
   */
  readonly overrideAt: number | undefined
  readonly rows: readonly InsertRow[]
  readonly select: Query | undefined
  /** Contains the statement's WITH clause and its other subqueries. */
  readonly rest: Query
  /** An existing row may cause a new row to be skipped or turned into an update. */
  readonly mayConflict: boolean
  /** The columns of ON CONFLICT. */
  readonly conflict: readonly string[] | undefined
  /**
   * The assignments on conflict, except those that keep the column's value or take the new row's
   * value.
   */
  readonly assignments: readonly Assignment[]
  /** All columns that are assigned on conflict, in lower case. */
  readonly assignedColumns: readonly string[]
  /** MySQL's REPLACE, which deletes conflicting rows. */
  readonly replaces: boolean
  /** Set for PostgreSQL. */
  readonly hasReturning?: boolean
}

export type TransactionAction = 'begin' | 'commit' | 'rollback' | 'savepoint' | 'release' | 'back'

export interface Control {
  readonly kind: 'control'
  readonly action: TransactionAction
  readonly savepoint: string | undefined
  readonly isChained: boolean
  readonly isReadOnly: boolean
}

export interface Setting {
  readonly kind: 'setting'
  /** `next` applies only to the next transaction (MySQL). */
  readonly scope: 'session' | 'transaction' | 'next'
  /** Identifies the setting: a later setting with the same name supersedes it. */
  readonly name: string
  readonly isAutocommit?: boolean | undefined
  /**
   * PostgreSQL: the settings that the statement's `set_config` calls change. Undefined if a setting
   * name is computed.
   */
  readonly targets?: readonly SettingTarget[] | undefined
  /** PostgreSQL: the constraints that SET CONSTRAINTS names. */
  readonly constraints?: { readonly names: readonly string[]; readonly mode: string } | undefined
}

export interface SettingTarget {
  readonly name: Operand
  readonly isLocal: boolean
}

export interface SchemaChange {
  readonly kind: 'schema'
  /** The tables that the statement creates, alters or drops. */
  readonly targets: readonly TableName[]
  /** The new names of renamed tables, in lower case. */
  readonly newNames: readonly string[]
  /** An index or view that the statement alters or drops. Its shards must be looked up. */
  readonly object: string | undefined
  readonly isView: boolean
  readonly isTemporary: boolean
  readonly copiesRows: boolean
  /** Whether the statement can run inside a transaction. */
  readonly isAtomic: boolean
}

/**
 * LOCK TABLE, TRUNCATE and UNLOCK TABLES. Each shard gets the statement with only its own tables.
 */
export interface TableList {
  readonly kind: 'tables'
  readonly action: 'lock' | 'unlock' | 'truncate'
  /** The range of an item includes the table's alias and, in MySQL, the lock type. */
  readonly items: readonly (Range & { readonly table: TableName })[]
}

export type Body =
  | TableList
  | {
      readonly kind: 'select'
      readonly query: Query
      readonly locks: boolean
      clauses(): Clauses
      structure(): SelectStructure
    }
  | Change
  | Insert
  | Control
  | Setting
  | SchemaChange
  | { readonly kind: 'use'; readonly schema: string }
  /**
   * `report` is a statement that changes nothing, `last` reports on the previous statement, and
   * `reset` is DISCARD ALL.
   */
  | { readonly kind: 'report' | 'last' | 'reset' | 'other' }

export interface Outline {
  readonly body: Body
  /** The end of the statement, without the semicolon. */
  readonly end: number
  /** All table names in the statement, including references to WITH queries. */
  readonly tables: readonly TableName[]
  readonly calls: readonly Named[]
  /** MySQL: each database prefix (`db.`) before a table name. */
  readonly qualifiers: readonly (Range & { readonly schema: string })[]
  /** MySQL: whether the statement reads or sets user variables such as `@a`. */
  readonly variables: 'none' | 'reads' | 'sets'
  /** MySQL: for a query that lists tables, its text with conditions that omit Settee's own. */
  readonly hidingText?: string | undefined
  /** Each `$n` or `?`, in the order of the text. */
  parameters(): readonly (Range & { readonly index: number })[]
}

const mirroredOperators = { '<': '>', '<=': '>=', '>': '<', '>=': '<=' } as const

/** The condition for `left operator right`. */
export function compare(left: Term, operator: string, right: Term): Condition {
  if (operator !== '=' && !Object.hasOwn(mirroredOperators, operator)) return anyRow
  const kind = operator as Comparison | '='
  const { column } = left
  if (column === undefined) {
    if (right.column === undefined) return anyRow
    return compare(right, kind === '=' ? kind : mirroredOperators[kind], left)
  }
  const { operand, column: other } = right
  if (operand === undefined) return kind === '=' && other ? { kind: 'same', column, other } : anyRow
  return kind === '=' ? { kind: 'in', column, operands: [operand] } : { kind, column, operand }
}

/** The condition for `(a, b) IN ((1, 2), (3, 4))`, or for IN with one column. */
export function among(left: readonly Term[], rows: readonly (readonly Term[])[]): Condition {
  const parts = left.map(({ column }, index): Condition => {
    const operands = rows.map((row) => row[index]?.operand)
    if (column === undefined || operands.includes(undefined)) return anyRow
    return { kind: 'in', column, operands: operands as Operand[] }
  })
  return { kind: 'and', parts }
}

export function between(value: Term, low: Term, high: Term): Condition {
  return { kind: 'and', parts: [compare(value, '>=', low), compare(value, '<=', high)] }
}

/** Returns the zero-based index of the output that `GROUP BY 2` or `ORDER BY 2` refers to. */
export function ordinalOf({ operand }: Term): number | undefined {
  const isOrdinal = operand?.kind === 'number' && !operand.cast && /^\d+$/.test(operand.text)
  return isOrdinal ? Number(operand.text) - 1 : undefined
}
