/** The unique keys and exclusion constraints of a table, read from the database catalog. */
import type { Table } from './layout.ts'

type Row = readonly (string | null)[]

/**
 * How values are compared. Equal values of the kinds `integer`, `uuid`, `string` and `printed` have
 * the same text. `unknown` is an expression of MySQL, whose catalog does not give its type.
 */
export type PartKind =
  | 'integer'
  | 'uuid'
  | 'string'
  | 'printed'
  | 'hashed'
  | 'collated'
  | 'bytes'
  | 'number'
  | 'instant'
  | 'unknown'

export interface KeyPart {
  /** In lower case. Undefined for an expression. */
  readonly column: string | undefined
  /** The quoted column, or the expression. */
  readonly sql: string
  readonly kind: PartKind
  /** The type in PostgreSQL, and the collation in MySQL. */
  readonly type: string
  /** MySQL: the number of leading characters that the index covers. */
  readonly prefixLength?: number | undefined
  /** MySQL: whether it is a generated column. */
  readonly isGenerated?: boolean
}

export interface UniqueKey {
  readonly name: string
  /** The quoted name of the table, in PostgreSQL with its schema. */
  readonly tableSql: string
  readonly isPrimary: boolean
  readonly parts: readonly KeyPart[]
  /** The condition of a partial index. */
  readonly predicate: string | undefined
  readonly areNullsEqual: boolean
  /** Whether all rows with equal values are on one shard, whose index then suffices. */
  readonly isLocal: boolean
  /** Whether it uses a column that the server computes. */
  readonly isComputed: boolean
  /** Set for a constraint that cannot be kept across shards, such as `an exclusion constraint`. */
  readonly unsupportedKind: string | undefined
}

/**
 * @param rows one for each part, in order: the key's name, its traits as words, its predicate, and
 *   the part's column, SQL, kind, type, prefix length and traits, and the table.
 */
export function readUniqueKeys(table: Table, rows: readonly Row[]): UniqueKey[] {
  return [...Map.groupBy(rows, ([name]) => name!)].map(([name, partRows]) => {
    const [, traits, predicate] = partRows[0]!
    const has = (trait: string): boolean =>
      traits!.includes(trait) || partRows.some((row) => row[8]!.includes(trait))
    const parts = partRows.map(([, , , column, sql, kind, type, prefixLength, partTraits]) => ({
      isGenerated: partTraits!.includes('computed'),
      column: column?.toLowerCase(),
      // MySQL's catalog puts a backslash before each quote and backslash of an expression.
      sql: kind === 'unknown' ? sql!.replaceAll(/\\(['\\])/g, '$1') : sql!,
      kind: kind as PartKind,
      type: type ?? '',
      prefixLength: prefixLength ? Number(prefixLength) : undefined,
    }))
    const isShardKey = ({ column }: KeyPart, at: number): boolean =>
      column !== undefined &&
      column === table.key?.toLowerCase() &&
      !partRows[at]![8]!.includes('inexact')
    const kinds = ['an exclusion constraint', 'a deferrable key', 'a multi-valued key']
    return {
      name,
      tableSql: partRows[0]![9]!,
      isPrimary: has('primary'),
      parts,
      predicate: predicate ?? undefined,
      areNullsEqual: has('nulls'),
      isLocal: parts.some(isShardKey),
      isComputed: has('computed'),
      unsupportedKind: kinds.find((kind) => has(kind.split(' ')[1]!)),
    }
  })
}

/** The columns of each key that covers all rows at all times, and has no expression. */
export function findColumnKeys(keys: readonly UniqueKey[]): string[][] {
  return keys
    .filter(({ predicate, unsupportedKind }) => (predicate ?? unsupportedKind) === undefined)
    .filter(({ parts }) => parts.every(({ column }) => column !== undefined))
    .map(({ parts }) => parts.map(({ column }) => column!))
}
