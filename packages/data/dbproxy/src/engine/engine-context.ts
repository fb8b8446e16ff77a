/** The view that a session has of its engine. Sessions import this instead of engine.ts. */
import type { CompiledRules } from '../core/layout.ts'
import type { HoldCommit } from '../shards/commit-holds.ts'
import type { Catalog } from './catalog.ts'
import type { CommitPauses } from './commit-pauses.ts'
import type { Ids, MoveWatch, Shard } from './components.ts'
import type { Deadlocks } from './deadlocks.ts'
import type { Dialect, ParseResult } from './dialect.ts'
import type { EngineOptions, Limits } from './options.ts'
import type { RouteCache } from './route-cache.ts'
import type { StateWatch } from './state-watch.ts'
import type { Statistics } from './statistics.ts'

export interface EngineContext {
  readonly dialect: Dialect
  readonly rules: CompiledRules
  readonly limits: Limits
  readonly tx: EngineOptions<object>['tx']
  readonly onStatement: EngineOptions<object>['onStatement']
  /** In the order of the rules. */
  readonly shards: readonly Shard[]
  readonly catalog: Catalog
  readonly state: StateWatch
  readonly routeCache: RouteCache
  readonly deadlocks: Deadlocks
  readonly ids: Ids
  /** Undefined unless the rules declare a move. */
  readonly watch: MoveWatch | undefined
  readonly statistics: Statistics
  readonly pauses: CommitPauses
  /** Whether the user has turned the common snapshot off. */
  readonly isPerShard: boolean
  /** Undefined without a coordinator. */
  readonly holdCommit: HoldCommit | undefined
  parse(text: string, mode: string): Promise<ParseResult>
}
