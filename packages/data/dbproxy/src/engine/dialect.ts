/** The interface that hides the differences between PostgreSQL and MySQL from the engine. */
import type { Piece, Sql } from '../core/compose.ts'
import type { ColumnType, Grammar } from '../core/context.ts'
import type { LogicByTable } from '../core/logic.ts'
import type { Outline } from '../core/outline.ts'
import type { TableName } from '../core/ranges.ts'
import type { GeneralPlan } from '../core/select-plans.ts'
import type { RunSql } from './components.ts'
import type { Cell } from './ports.ts'

/** A value as read through the columns of {@link Grammar.expose}. */
export interface ExposedValue {
  readonly column: ColumnType
  readonly cells: readonly Cell[]
}

/** A value that JavaScript's `<` orders in the same way as the server. */
export type Comparable = number | bigint | string

export type ParseResult =
  | { readonly kind: 'one'; readonly outline: Outline }
  | { readonly kind: 'many'; readonly texts: readonly string[] }
  /** The parser failed, but the server may still accept the text. */
  | { readonly kind: 'unreadable'; readonly error: Error }

/** A dialect's part of the general path, for one execution. */
export interface Transfer {
  /**
   * One query per gathered table, with three columns: the table's index, the row as text, and the
   * name of a column whose value that text does not preserve (or NULL).
   */
  readonly queries: readonly Piece[]
  /** The maximum size of the rows that the host accepts in one statement, in bytes. */
  readonly maxBytes: number
  /**
   * Runs the client's statement on the host.
   * @param rows the texts of each gathered table.
   */
  finish<Result>(
    rows: readonly (readonly string[])[],
    open: (sql: Sql) => Promise<Result>,
  ): Promise<Result>
}

/** Runs an internal statement on the session's connection to a shard. */
export type QueryShard = (shard: number, sql: Sql) => Promise<readonly (readonly Cell[])[]>

export interface Dialect extends Grammar {
  /**
   * Loads the parser. If a text matches `mode.matters`, the caller must pass the result of the
   * query `mode.sql` as the parser's `mode`.
   */
  loadParser(): Promise<(text: string, mode: string, maxDepth?: number) => ParseResult>
  readonly mode: { readonly sql: string; readonly matters: RegExp } | undefined
  /**
   * A query for the user-defined objects. Each row has a kind (such as `view`, `routine`,
   * `immutable`, `set`, `volatile`, `aggregate`, `operator` or `database`), a name and a source.
   */
  readonly definitionsSql: string
  /**
   * Returns one row per column: name, key type, the step between stored keys, loose collation (1 or 0),
   * auto-increment (1 or 0), default, ON UPDATE time (1 or 0), column order known (1 or 0), lower
   * bound (MySQL only), upper bound, BINARY(16) (1 or 0), the SQL that rounds or truncates `%s`
   * as the column would, and NOT NULL (1 or 0).
   */
  columnsSql(table: string): string
  /** Reads the triggers, policies and similar logic of one shard. */
  readLogic(run: RunSql): Promise<LogicByTable>
  /** A query that returns the rows for `readConstraints`. */
  constraintsSql(): string
  /** A query that returns the rows for `readUniqueKeys`. */
  uniqueKeysSql(table: string): string
  /**
   * A query for the exact name of each table, view, index or trigger (MySQL) whose lower-case name
   * is `name`.
   */
  existsSql(name: string): string
  /** Returns a row with the view's query, if that query can replace the view. */
  viewSql(name: TableName): string
  /**
   * SQL that limits row lock waits. `outlivesTransaction` is true if the limit remains set after
   * the transaction. In PostgreSQL, it returns the backend's process id.
   */
  lockWait(ms: number): { readonly sql: string; readonly outlivesTransaction: boolean }
  literalOf(value: ExposedValue): string
  isNull(value: ExposedValue): boolean
  /** Returns undefined if the order needs a collation, more digits, or the server. */
  comparableOf(value: ExposedValue): Comparable | undefined
  /**
   * Describes the tables of the general path, and defines how their rows are sent to the host
   * shard.
   */
  transfer(plan: GeneralPlan, runQuery: QueryShard): Promise<Transfer>
  /** Lets a server sort the values, and returns the rank of each value in the order of `values`. */
  rank(
    values: readonly ExposedValue[],
    runQuery: (text: string) => Promise<readonly (readonly Cell[])[]>,
  ): Promise<number[]>
}

/**
 * Begins a SELECT on a separate connection that soon fails if its table is locked. A schema change
 * that blocks it may be waiting for the caller's transaction. MariaDB reads the first comment, and
 * MySQL the second.
 */
export const briefSelect = {
  postgres: 'SET LOCAL lock_timeout = 100; SELECT',
  mysql:
    '/*M! SET STATEMENT lock_wait_timeout = 1 FOR */ SELECT /*+ SET_VAR(lock_wait_timeout = 1) */',
} as const
