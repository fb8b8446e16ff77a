/** The steps of a write over several shards. Each step except the last returns the next step. */
import { firstFrom, type Piece, type Sql } from './compose.ts'
import type { Context } from './context.ts'
import type { Table } from './layout.ts'
import type { KeyedTable } from './narrow.ts'
import type { Outline } from './outline.ts'
import type { Range } from './ranges.ts'
import type { IdKind } from './rules.ts'
import type { UniqueKey } from './key-definitions.ts'
import { differsByShard, isTimeFunction } from './write-checks.ts'

export interface WritePart {
  readonly shard: number
  readonly sql: Sql
  /** The indexes of its rows in the client's INSERT. */
  readonly rows?: readonly number[]
  /**
   * The number of rows whose new key was checked. The statement must not change more rows than
   * that.
   */
  readonly maxCount?: number
  /**
   * MySQL: the queries for the keys of the written rows. If one list finds too few rows, the next
   * list is tried.
   */
  readonly readBack?: readonly ReadBack[]
  /** The keys of the rows before an UPDATE. These values need no claim. */
  readonly oldRows?: LookupResult
}

export interface ReadBack {
  readonly queries: readonly Sql[]
  /** Whether they are locking reads. A plain read takes the transaction's snapshot. */
  readonly locks: boolean
}

/** The cross-shard keys whose new values must be claimed after a write. */
export interface KeyCheck {
  readonly table: Table
  /** The table's name as the statement spells it, and its offset. */
  readonly target: string
  readonly start: number
  readonly keys: readonly UniqueKey[]
  readonly hasTriggers: boolean
  /** Whether it may change existing rows, whose new ids the sequences have not skipped. */
  readonly isUpdate: boolean
  /** The keys for which the statement would skip, update or replace a row, instead of failing. */
  readonly upsertKeys: readonly UniqueKey[]
  /** PostgreSQL: whether the client has asked for rows, besides the addresses that are added. */
  readonly hasReturning?: boolean | undefined
  /** MySQL: whether the server counts each written row of this table once, and no other rows. */
  readonly isCountExact?: boolean
}

export interface IdDemand {
  readonly table: string
  readonly column: string
  readonly kind: IdKind
  /** The indexes of the rows that need an id. */
  readonly rows: readonly number[]
  /** The ids that the client supplied for the other rows. */
  readonly explicitIds: readonly bigint[]
  /** Whether only the highest of the supplied ids is known. */
  readonly isUpperBound?: boolean
}

export interface Writes {
  readonly kind: 'write'
  readonly parts: readonly WritePart[]
  /** Each shard runs the same statement, and the client gets the result of one shard. */
  readonly isBroadcast: boolean
  /** MySQL: whether all shards must use the same current time. */
  readonly usesTime?: boolean
  readonly check?: KeyCheck | undefined
}

export interface IdsStep {
  readonly kind: 'ids'
  readonly demands: readonly IdDemand[]
  /**
   * Whether the INSERT may skip rows on a conflict. Then only the server knows which of the ids it
   * stored.
   */
  readonly mayConflict: boolean
  /** MySQL: the statement calls LAST_INSERT_ID() itself. */
  readonly usesLastId: boolean
  /** @param ids the generated ids, one list for each demand. */
  fill(ids: readonly (readonly string[])[]): WritePlan
}

export type LookupResult = readonly (readonly (string | null)[])[]

/** Queries whose results determine the next step of the write. */
export interface Lookup {
  readonly kind: 'lookup'
  readonly queries: readonly WritePart[]
  /** The queries lock rows, which must stay locked until the write. */
  readonly locks: boolean
  /**
   * @param results the rows of each query.
   * @throws SETTEE_DBPROXY_REFUSED, or a duplicate key error in the server's format.
   */
  next(results: readonly LookupResult[]): WritePlan
}

export type WritePlan = Writes | IdsStep | Lookup

/**
 * Returns a test for whether an expression has the same value in a lookup as in the following
 * write.
 * @param forbiddenPositions additional positions that the expression must not contain.
 */
export function createRepeatabilityTest(
  { outline, context }: { readonly outline: Outline; readonly context: Context },
  forbiddenPositions: readonly { readonly start: number }[] = [],
): (range: Range) => boolean {
  // LAST_INSERT_ID() is repeatable, because the engine sets its value on each shard in advance.
  const calls = outline.calls.filter(
    ({ name }) =>
      name !== 'last_insert_id' && (differsByShard(context, name) || isTimeFunction(context, name)),
  )
  const positions = [...calls, ...forbiddenPositions].toSorted(
    (one, other) => one.start - other.start,
  )
  return ({ start, end }) =>
    outline.variables === 'none' && (positions[firstFrom(positions, start)]?.start ?? end) >= end
}

/** Builds SQL that converts an expression to the text from which a shard key is read. */
export function asKeyText(
  value: Piece,
  keyedTable: Partial<KeyedTable>,
  { grammar }: Context,
): Piece {
  if (grammar.name === 'mysql')
    return keyedTable.isBinary === true ? ['HEX(', value, ')'] : ['CAST((', value, ') AS CHAR)']
  return [
    '(',
    value,
    keyedTable.type?.startsWith('time') === true ? `)::${keyedTable.type}::text` : ')::text',
  ]
}

export function chunksOf<Item>(items: readonly Item[], size: number): Item[][] {
  const length = Math.ceil(items.length / size)
  return Array.from({ length }, (_, at) => items.slice(at * size, (at + 1) * size))
}
