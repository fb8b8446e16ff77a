/**
 * The inputs of the planner besides the statement: the rules, catalog information and the dialect's
 * grammar.
 */
import type { Constraints } from './constraints.ts'
import type { Layout, Table } from './layout.ts'
import type { TableName } from './ranges.ts'
import type { UniqueKey } from './key-definitions.ts'

export interface ColumnFacts {
  /** In lower case. */
  readonly name: string
  /** The database generates its values (serial, identity or AUTO_INCREMENT). */
  readonly isAutoIncrement: boolean
  readonly exactName: string
  readonly defaultSql: string | undefined
  /** Whether the column is MySQL's BINARY(16). */
  readonly isBinaryUuid: boolean
  /** The largest value of an integer column. */
  readonly maxValue: bigint | undefined
  /** Whether the column has MySQL's ON UPDATE CURRENT_TIMESTAMP. */
  readonly hasOnUpdateTime: boolean
  /**
   * SQL that rounds or truncates the value `%s` as the column would. Undefined if the type does
   * neither.
   */
  readonly storedSql: string | undefined
  /** Whether the column stores an instant that is displayed in the session's time zone. */
  readonly isZoned?: boolean
  readonly isFloat?: boolean
  /** Whether the column is NOT NULL. */
  readonly isRequired?: boolean
}

export interface TableFacts extends Constraints {
  readonly columns: readonly ColumnFacts[]
  /** Read only for broadcast tables, and for tables whose keys Settee keeps across shards. */
  readonly uniqueKeys: readonly UniqueKey[]
  /** The columns that triggers may assign. Set only for a table with triggers and cross-shard keys. */
  readonly triggerColumns?: readonly string[] | undefined
  /** False when tables of this name in several schemas have their columns in different orders. */
  readonly isOrderKnown: boolean
  /** The name of the shard key column in its original case. */
  readonly keyName?: string | undefined
  readonly hasLooseKeyCollation: boolean
  /**
   * The range of a numeric key, or of the length of a text key. MySQL may truncate values outside
   * it.
   */
  readonly keyBounds: readonly [bigint, bigint] | undefined
  /** The key column stores only multiples of this number, which for a time is in µs. */
  readonly keyStep: number
}

/** User-defined database objects, by lower-case name. */
export interface Definitions {
  /** The database name of the first shard, which is the name that clients see. */
  readonly database: string | undefined
  readonly aggregates: ReadonlySet<string>
  readonly views?: ReadonlySet<string>
  /** PostgreSQL: for each table without triggers, the columns whose default changes `lastval()`. */
  readonly serialColumns?: ReadonlyMap<
    string,
    readonly { readonly name: string; readonly position: number }[]
  >
  /** Routines that may write. */
  readonly volatile: ReadonlySet<string>
  /** PostgreSQL: functions that are IMMUTABLE and return one value, in all their overloads. */
  readonly immutable: ReadonlySet<string>
  /**
   * Scalar functions that return the same result on each shard, judged by their declaration and
   * source.
   */
  readonly stable: ReadonlySet<string>
  /** Routines that use the time, random values or the order of rows, however they are declared. */
  readonly varying: ReadonlySet<string>
  /**
   * PostgreSQL: all functions except aggregates. `setReturning` lists the functions that return
   * several rows.
   */
  readonly routines: ReadonlySet<string>
  readonly setReturning: ReadonlySet<string>
  /**
   * Views and routines that may access data outside the first shard, each with a description of
   * that access for error messages.
   */
  readonly shardedAccess: ReadonlyMap<string, string>
  /** The code of views and routines. For a PostgreSQL view, only the names that it uses. */
  readonly sources: ReadonlyMap<string, string>
  /** PostgreSQL: the code of the trigger functions in PL/pgSQL, if their name is unambiguous. */
  readonly triggerCode: ReadonlyMap<string, string>
}

/** A column as a server describes it. */
export interface ColumnType {
  readonly type: number
  readonly flags?: number
  readonly decimals?: number
}

export interface Grammar {
  readonly name: 'postgres' | 'mysql'
  readonly aggregates: ReadonlySet<string>
  /** Built-in functions whose results differ between two servers. */
  readonly volatile: RegExp
  /**
   * Built-in functions that write, or that use state which exists only in one session or only on
   * the primary.
   */
  readonly stateful: RegExp
  readonly quote: (name: string) => string
  /**
   * The extra columns through which the engine reads a value exactly, in any result format. Each
   * entry is the SQL before and after the value. The first column has the value's own type.
   */
  readonly expose: readonly (readonly [string, string])[]
  /** SQL that adds up partial counts, with the same result type as `count`. */
  totalCount(column: string): string
  /** SQL that adds up partial sums, with the same result type as a partial sum. */
  totalSum(column: string, type: ColumnType | undefined): string
}

export interface Context {
  readonly grammar: Grammar
  readonly layout: Layout
  readonly shardNames: readonly string[]
  readonly definitions: Definitions
  /** Undefined if the catalog has not been read, or the table does not exist. */
  factsOf(table: Table): TableFacts | undefined
}

/** Undefined for a table without a rule. */
export function tableOf(context: Context, { name, schema }: TableName): Table | undefined {
  const isInOtherSchema =
    context.grammar.name === 'mysql'
      ? schema !== undefined && schema !== (context.definitions.database ?? schema)
      : schema === 'pg_catalog' || schema === 'information_schema'
  return isInOtherSchema ? undefined : context.layout.get(name)
}

export function isAggregate({ grammar, definitions }: Context, name: string): boolean {
  return grammar.aggregates.has(name) || definitions.aggregates.has(name)
}

/** Whether a call of the function may return different results on two servers. */
export function isVolatile({ grammar, definitions }: Context, name: string): boolean {
  return (
    grammar.volatile.test(name) || grammar.stateful.test(name) || definitions.volatile.has(name)
  )
}
