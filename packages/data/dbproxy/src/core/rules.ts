/** The types of the sharding rules that users write. layout.ts validates and compiles the rules. */

/**
 * How the values of a shard key are read. `timestamp` is a date or time without a time zone (DATE,
 * DATETIME). A `timestamptz` value must include its offset.
 */
export type KeyType = 'integer' | 'text' | 'uuid' | 'timestamp' | 'timestamptz'

/**
 * `sequence`: dense integers from a table on the first shard. The other kinds begin with a
 * timestamp.
 */
export type IdKind = 'sequence' | 'snowflake' | 'uuidv7'

/** Write integers above 2^53 as strings. */
export type KeyLiteral = string | number

/** How the value of a shard key selects a shard. */
export type Distribution<Shard extends string = string> =
  /** Distributes rows evenly by a hash of the key. The order of the list matters. */
  | { readonly hash: readonly Shard[] }
  /**
   * Ranges in ascending order. The last range may omit `below`. Not supported for `text` and `uuid`
   * keys.
   */
  | { readonly range: readonly { readonly below?: KeyLiteral; readonly shard: Shard }[] }
  /**
   * Assigns the days, months or years since 1970 to the shards round-robin, in UTC for
   * `timestamptz`.
   */
  | {
      readonly time: { readonly every: 'day' | 'month' | 'year'; readonly shards: readonly Shard[] }
    }
  /** Lists the key values of each shard. Rows with other values are refused. */
  | { readonly list: { readonly [Name in Shard]?: readonly KeyLiteral[] } }

/** On which shards the rows of a table are stored. */
export type Placement<Shard extends string = string> =
  | ({ readonly key: string; readonly type: KeyType } & Distribution<Shard>)
  /**
   * Stores each row on the shard of the rows in the table `with` that have the same key value, so
   * that the tables can be joined.
   */
  | { readonly key: string; readonly with: string }
  /** A broadcast table: every shard has a copy of all rows. */
  | { readonly everywhere: true }
  /** Stores all rows on one shard. */
  | { readonly shard: Shard }

/** The placement of a table, and how its ids and unique keys are handled. */
export type TableRule<Shard extends string = string> = Placement<Shard> & {
  /** The columns for which an id is generated when an INSERT omits them. */
  readonly ids?: Readonly<Record<string, IdKind>>
  /** Lets each shard enforce the table's unique keys and exclusion constraints only for its own rows. */
  readonly uniquePerShard?: boolean
  /** The placement of the rows until `settee dbproxy move` has switched to the new shards. */
  readonly from?: Placement<Shard>
}

/** The sharding rules: the shards, and how each table is spread over them. */
export interface Rules<Shard extends string = string> {
  /**
   * Identifies these databases to the coordinator. Must not change while transactions are running.
   */
  readonly name: string
  /** The first shard stores all tables without a rule. */
  readonly shards: readonly [Shard, ...Shard[]]
  readonly tables: Readonly<Record<string, TableRule<NoInfer<Shard>>>>
}
