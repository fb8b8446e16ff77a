/**
 * Computes the shards of one execution from its filters and parameter values. This is the hot path.
 */
import { readArray, readInteger, readKey, usPerDay, type Key, type KeyReading } from './keys.ts'
import type { Table } from './layout.ts'
import type { Condition, Operand } from './outline.ts'
import type { KeyType } from './rules.ts'

/**
 * Returns the value of an operand (a string, a number, null or an array), or undefined if the value
 * is unknown.
 */
export type ReadOperand = (operand: Operand, type: KeyType) => unknown

/** A sharded table, with the properties that determine how its shard key is read. */
export interface KeyedTable extends KeyReading {
  readonly table: Table
  readonly keyStep: number
  /** A UUID that is stored as 16 bytes. */
  readonly isBinary: boolean
  readonly keyBounds: readonly [bigint, bigint] | undefined
}

/** Undefined means all shards of the table. */
export type Shards = readonly number[] | undefined

function narrow(filter: Condition, keyedTable: KeyedTable, read: ReadOperand): Shards {
  const { kind } = filter
  if (kind === 'in') {
    return findShardsOfValues(
      filter.operands.map((operand) => valueOf(operand, keyedTable, read)),
      keyedTable,
    )
  }
  if (kind === 'inArray') {
    const value = valueOf(filter.operand, keyedTable, read)
    const elements: unknown = typeof value === 'string' ? readArray(value) : value
    return Array.isArray(elements) ? findShardsOfValues(elements, keyedTable) : undefined
  }
  if (kind !== 'or') return narrowAll(kind === 'and' ? filter.parts : [filter], keyedTable, read)
  const shardsByPart = filter.parts.map((part) => narrow(part, keyedTable, read))
  return shardsByPart.includes(undefined)
    ? undefined
    : [...new Set(shardsByPart.flat() as number[])]
}

/**
 * Returns the shards that satisfy all filters. Lower and upper bounds are first combined into one
 * range, because a single bound cannot select a period such as a month.
 */
export function narrowAll(
  filters: readonly Condition[],
  keyedTable: KeyedTable,
  read: ReadOperand,
): Shards {
  let shards: Shards
  let low: number | bigint = -Infinity
  let high: number | bigint = Infinity
  for (const filter of filters) {
    if (!('operand' in filter) || filter.kind === 'inArray') {
      shards = intersect(shards, narrow(filter, keyedTable, read))
      continue
    }
    const key = readKey(valueOf(filter.operand, keyedTable, read), keyedTable)
    if (key === undefined || typeof key === 'string') continue
    const bound = filter.kind === '<' && typeof key === 'number' ? key - 1 : key
    if (filter.kind.startsWith('>')) low = bound > low ? bound : low
    else high = bound < high ? bound : high
  }
  if (low === -Infinity && high === Infinity) return shards
  return intersect(shards, [...new Set(keyedTable.table.between(low, high))])
}

export function intersect(one: Shards, other: Shards): Shards {
  return one === undefined || other === undefined
    ? (one ?? other)
    : one.filter((shard) => other.includes(shard))
}

function findShardsOfValues(values: readonly unknown[], keyedTable: KeyedTable): Shards {
  const shards: number[] = []
  for (const value of values) {
    if (value === null) continue
    const key = readKey(value, keyedTable)
    if (key === undefined) return undefined
    const shard = keyedTable.table.shardOfNormalizedKey(key)
    if (shard !== undefined && !shards.includes(shard)) shards.push(shard)
  }
  return shards
}

function valueOf(operand: Operand, { type }: KeyedTable, read: ReadOperand): unknown {
  // An operand of another type counts as unknown: the server compares a string with a number
  // numerically, and a cast to another type may change the value.
  const hasOtherType =
    operand.kind === 'number' ? type !== 'integer' : (operand.cast ?? type) !== type
  return hasOtherType ? undefined : read(operand, type)
}

/** Returns the shard of a key that the statement writes, or the reason why it has none. */
export function findWrittenShard(
  operand: Operand | undefined,
  keyedTable: KeyedTable,
  read: ReadOperand,
): number | 'unknown' | 'null' | 'outside' | 'cut' | 'rounded' {
  const value = operand && valueOf(operand, keyedTable, read)
  if (value === null) return 'null'
  const key = readKey(value, keyedTable)
  if (key === undefined) return 'unknown'
  // A BINARY(16) column would store only the first 16 characters of a UUID's text.
  if (keyedTable.isBinary && typeof value === 'string' && operand!.cast !== 'uuid') return 'cut'
  const shard = keyedTable.table.shardOfNormalizedKey(key)
  if (shard === undefined) return 'outside'
  const { keyBounds: bounds } = keyedTable
  const size = bounds && (typeof key === 'string' ? Array.from(key).length : key)
  if (bounds !== undefined && (size! < bounds[0] || size! > bounds[1])) return 'cut'
  return keyedTable.keyStep > 1 && mayRoundToOtherShard(key, shard, keyedTable) ? 'rounded' : shard
}

/** Whether the shard could change when the server rounds or truncates the value for its column. */
function mayRoundToOtherShard(key: Key, shard: number, { table, keyStep }: KeyedTable): boolean {
  if (typeof key === 'string') return false
  const [value, step] = [BigInt(key), BigInt(keyStep)]
  const rest = ((value % step) + step) % step
  // A DATE drops the time, but MySQL first rounds it to seconds.
  const roundsUp = keyStep === usPerDay ? step - rest <= 500_000n : rest * 2n >= step
  const stored = roundsUp ? [value - rest, value - rest + step] : [value - rest]
  return stored.some((one) => table.shardOfNormalizedKey(readInteger(one)!) !== shard)
}
