/** The input of the planners. */
import type { Sql } from './compose.ts'
import type { Context } from './context.ts'
import type { ReadOperand } from './narrow.ts'
import type { Outline } from './outline.ts'

/** One execution of a statement. */
export interface Execution {
  readonly sql: Sql
  readonly outline: Outline
  readonly context: Context
  readonly read: ReadOperand
  /** What earlier attempts of an upsert have found on other shards. */
  readonly conflicts?: readonly Conflict[]
}

/** A shard that has a row with the same value of a unique key. */
export interface Conflict {
  readonly keyName: string
  readonly shard: number
}
