/** The options of an engine, for all frontends. */
import { countRange, durationOrZeroRange, durationRange, sizeRange } from '@settee/kit/internal'
import type { Clock, Meter, Tracer } from '@settee/kit/internal'
import type { TransactionHost } from '@settee/tx/internal/resource'
import type { CompiledRules } from '../core/layout.ts'
import type { Rules } from '../core/rules.ts'
import type { Shard as ShardServers } from './components.ts'
import type { DialectName } from './ports.ts'
import type { Statistics } from './statistics.ts'

/**
 * The servers of a shard. The engine detects which of them accepts writes, and follows a failover.
 */
export type ShardPools<Pool> = Pool | { readonly primary: Pool; readonly replicas: readonly Pool[] }

/** How a statement was routed, for `onStatement` and `settee dbproxy audit`. */
export interface Finding {
  /** The statement without its literals. */
  readonly text: string
  /**
   * `scatter` reads several shards. `cross` writes to several shards, by itself or together with
   * the rest of its transaction.
   */
  readonly verdict: 'one' | 'scatter' | 'cross' | 'refused'
  readonly reason?: string
}

/** Created by `monitorSharding`. */
export interface ShardingMonitor {
  readonly meter: Meter
  readonly tracer: Tracer
  watch(engine: MonitoredEngine): EngineWatch
}

/** What a monitor reads from an engine. */
export interface MonitoredEngine {
  readonly dialect: { readonly name: DialectName }
  readonly rules: CompiledRules
  readonly limits: Limits
  readonly shards: readonly ShardServers[]
  readonly statistics: Statistics
}

export interface EngineWatch {
  /** Resolves when each shard has been probed once. */
  readonly checked: Promise<unknown>
  /** The shards whose primary does not respond. */
  readonly downShards: readonly string[]
  stop(): void
}

/** The rules, the pools and the limits of a sharded pool. */
export interface EngineOptions<Pool, Shard extends string = string> {
  readonly rules: Rules<Shard>
  /** The sharded pool takes ownership of these pools: it holds their connections and ends them. */
  readonly pools: Readonly<Record<NoInfer<Shard>, ShardPools<Pool>>>
  /**
   * With `tx`, a write to several shards is one global transaction, and a read of several shards has
   * a common snapshot. Without it, both are refused.
   */
  readonly tx?: TransactionHost & {
    run<Result>(
      options: { name: string; timeoutMs?: number },
      work: () => Promise<Result>,
    ): Promise<Result>
  }
  /**
   * With `per-shard`, reads across shards need no coordinator and may use replicas, but can see a
   * transaction on only some of its shards. Default `common`.
   */
  readonly snapshot?: 'common' | 'per-shard'
  /** Maximum time to wait for a connection to a shard, in ms. Default 10,000. */
  readonly connectTimeoutMs?: number
  /**
   * Maximum time to wait for a row lock in a transaction over several shards, in ms. It also ends
   * a deadlock across shards if the login may not see the lock waits. Default 10,000.
   */
  readonly lockWaitMs?: number
  /**
   * Maximum size of the groups or RETURNING rows that are buffered for one statement, in bytes.
   * Default 8 MiB.
   */
  readonly maxMergeBytes?: number
  /**
   * Maximum number of rows that the general path of a read gathers on one shard. Default 100,000.
   */
  readonly maxGatherRows?: number
  /** Maximum size of the gathered rows as text, in bytes. Default 32 MiB. */
  readonly maxGatherBytes?: number
  /**
   * Maximum length of an SQL text, in characters outside of string literals. For PostgreSQL, the
   * number of tokens is also limited to one twentieth of this. Default 4 Mi.
   */
  readonly maxStatementLength?: number
  /** Maximum nesting depth of parentheses. Default 256. */
  readonly maxStatementDepth?: number
  /**
   * Maximum time to wait for a replica to catch up before a read goes to the primary, in ms.
   * Default 20.
   */
  readonly replicaWaitMs?: number
  /** Called for each statement. Setting it slows down all statements. */
  readonly onStatement?: (finding: Finding) => void
  /**
   * Shows the pool in the console. Without it, statements are still counted and traced if `tx` is
   * set.
   */
  readonly monitor?: ShardingMonitor
  /** Default: the system clock. */
  readonly clock?: Clock
  /**
   * For a check that must leave no trace: the pool creates no tables, and records no rules.
   * @internal
   */
  readonly isProbe?: boolean
}

export const limitTable = {
  connectTimeoutMs: [10_000, durationRange],
  lockWaitMs: [10_000, durationRange],
  maxMergeBytes: [8 * 2 ** 20, sizeRange],
  maxGatherRows: [100_000, countRange],
  maxGatherBytes: [32 * 2 ** 20, sizeRange],
  maxStatementLength: [4 * 2 ** 20, countRange],
  maxStatementDepth: [256, countRange],
  replicaWaitMs: [20, durationOrZeroRange],
} as const

export type Limits = Readonly<Record<keyof typeof limitTable, number>>
