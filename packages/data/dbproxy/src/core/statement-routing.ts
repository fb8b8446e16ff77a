/** What routing.ts finds out about a statement without its parameter values. */
import type { Table } from './layout.ts'
import type { KeyedTable, Shards } from './narrow.ts'
import type { Assignment, Condition, Operand, Query } from './outline.ts'
import type { UniqueKey } from './key-definitions.ts'
import type { Analysis, Use } from './uses.ts'

/** A shard key value that the statement stores. */
export interface WrittenKey {
  readonly keyedTable: KeyedTable
  readonly operand: Operand | undefined
  readonly start: number
}

export interface Routing {
  readonly uses: readonly Use[]
  /** The analysis of the statement's query, if it has one. */
  readonly analysis: Analysis | undefined
  readonly outerAggregator: Query | undefined
  /** The shards that unsharded tables require. */
  readonly requiredShards: readonly number[]
  readonly shardedUses: readonly {
    readonly use: Use
    readonly keyedTable: KeyedTable
    readonly filters: readonly Condition[]
  }[]
  readonly writtenKeys: readonly WrittenKey[]
  /** The shards that have all tables of the statement. */
  readonly candidateShards: Shards
  /** The values of id columns. For a blank value, an id must be generated. */
  readonly idOperands: readonly Operand[]
  /**
   * Whether the statement goes to several shards or must be rewritten, regardless of its parameter
   * values.
   */
  readonly needsPlanning: boolean
  /** The statement changes a broadcast table (rule `everywhere`). */
  readonly isBroadcast: boolean
  /** The statement uses the current time, directly or through a column default. */
  readonly usesTime: boolean
  /** Set for an UPDATE of a shard key or a unique column. */
  readonly checkedUpdate: CheckedUpdate | undefined
}

/** A table whose updated rows must be checked. */
export interface CheckedUpdate {
  readonly table: Table
  readonly alias: string
  /** The offset of the table name. */
  readonly start: number
  /** The assignments to this table's columns. */
  readonly assignments: readonly Assignment[]
  readonly uniqueKeys: readonly UniqueKey[]
}
