/**
 * The state that all sessions of one rule set share. ports.ts describes the frontends and their
 * database connections.
 */
import { sqlState } from '@settee/drivers/internal/postgres'
import {
  checkOptionNames,
  numberOptions,
  silentMeter,
  silentTracer,
  systemClock,
  type OptionNames,
} from '@settee/kit/internal'
import { createParseCache } from '@settee/sql/internal/mysql'
import { auditListener } from '../audit/record.ts'
import { compileRules, type CompiledRules } from '../core/layout.ts'
import { checkStatementLimits } from '../core/statement-limits.ts'
import { badOption, refuse } from '../errors.ts'
import { openIds } from '../ids/ids.ts'
import { watchMove } from '../move/watch.ts'
import { addCommitHolds, type HoldCommit } from '../shards/commit-holds.ts'
import { openShard } from '../shards/shard.ts'
import { Catalog } from './catalog.ts'
import { CommitPauses } from './commit-pauses.ts'
import { Deadlocks } from './deadlocks.ts'
import type { Dialect, ParseResult } from './dialect.ts'
import type { EngineContext } from './engine-context.ts'
import { limitTable, type EngineOptions, type EngineWatch, type Limits } from './options.ts'
import type { Ids, MoveWatch, Shard } from './components.ts'
import type { Cell, Frontend, Link, Session } from './ports.ts'
import { ShardedSession } from './session.ts'
import { RouteCache } from './route-cache.ts'
import { StateWatch } from './state-watch.ts'
import { Statistics } from './statistics.ts'

const [undefinedTable, lockNotAvailable] = ['42P01', '55P03']

const optionNames: OptionNames<EngineOptions<object>> = {
  ...limitTable,
  rules: true,
  pools: true,
  tx: true,
  snapshot: true,
  onStatement: true,
  monitor: true,
  clock: true,
  isProbe: true,
}

/** Opens no connection. @throws SETTEE_DBPROXY_BAD_RULES, SETTEE_DBPROXY_BAD_OPTION. */
export function createEngine(dialect: Dialect, options: EngineOptions<object>): Engine {
  return new Engine(dialect, options)
}

export class Engine implements EngineContext {
  readonly dialect: Dialect
  readonly rules: CompiledRules
  readonly limits: Limits
  readonly tx: EngineOptions<object>['tx']
  readonly onStatement: EngineOptions<object>['onStatement']
  readonly shards: readonly Shard[]
  readonly catalog: Catalog
  readonly state: StateWatch
  readonly routeCache: RouteCache
  readonly deadlocks: Deadlocks
  readonly ids: Ids
  readonly watch: MoveWatch | undefined
  readonly statistics: Statistics
  readonly pauses: CommitPauses
  readonly isPerShard: boolean
  readonly holdCommit: HoldCommit | undefined
  readonly monitoring: EngineWatch | undefined
  /**
   * Caches parsed transaction control statements, because BEGIN and COMMIT are as frequent as all
   * other statements together.
   */
  readonly #controlStatementCache = createParseCache<ParseResult>({ maxBytes: 2 ** 18 })

  constructor(dialect: Dialect, options: EngineOptions<object>) {
    checkOptionNames('sharded()', options, optionNames, badOption)
    const { pools, tx, clock = systemClock, isProbe = false } = options
    const rules = compileRules(options.rules)
    const mismatchedName = [...rules.shards, ...Object.keys(pools)].find(
      (name) => pools[name] === undefined || !rules.shards.includes(name),
    )
    if (mismatchedName !== undefined) {
      throw badOption(
        `pools must have exactly one entry for each of the shards ${rules.shards.join(', ')}; "${mismatchedName}" is missing or unknown`,
      )
    }
    const { snapshot = 'common' } = options
    if (!['common', 'per-shard'].includes(snapshot))
      throw badOption(`snapshot must be common or per-shard, not "${snapshot}"`)
    const limits = numberOptions('', options, limitTable, badOption)
    const sharedOptions = { dialect: dialect.name, rulesName: rules.name, tx, limits, clock }
    const shards = rules.shards.map((name) =>
      openShard({ ...sharedOptions, name, pools: pools[name]!, isProbe }),
    )
    this.dialect = dialect
    this.rules = rules
    this.limits = limits
    this.tx = tx
    this.onStatement = options.onStatement ?? auditListener()
    this.shards = shards
    this.pauses = new CommitPauses(rules, tx, limits.connectTimeoutMs)
    this.isPerShard = snapshot === 'per-shard'
    this.holdCommit = tx && addCommitHolds(tx.resources, rules.name)
    this.catalog = new Catalog(dialect, rules, shards, clock)
    this.deadlocks = new Deadlocks({ ...sharedOptions, shards, lockWaitMs: limits.lockWaitMs })
    this.state = new StateWatch(dialect.name, shards, clock, () => this.catalog.forget())
    if (isProbe) this.state.goOnWithoutState()
    this.routeCache = new RouteCache(dialect, this.catalog, this.state)
    this.ids = openIds({
      dialect: dialect.name,
      firstShard: shards[0]!,
      clock,
      highest: (table, column) => this.#readHighestId(table, column),
      exist: (table, column, ids) => this.#doIdsExist(table, column, ids),
    })
    this.watch = rules.from && watchMove({ dialect: dialect.name, rules, shards, clock })
    const { meter = silentMeter, tracer = silentTracer } = options.monitor ?? tx?.resources ?? {}
    this.statistics = new Statistics({ ...sharedOptions, shardNames: rules.shards, meter, tracer })
    this.monitoring = options.monitor?.watch(this)
  }

  openSession<Form, Row, Head, FrontendLink extends Link<Form, Row, Head>>(
    frontend: Frontend<FrontendLink>,
  ): Session<Form, Row, Head, FrontendLink> {
    // The engine treats these types as opaque.
    return new ShardedSession(this, frontend) as unknown as Session<Form, Row, Head, FrontendLink>
  }

  /** Creates the error for a call that the driver layer cannot route. */
  refuse(reason: string, remedy: string): Error {
    return refuse(0, reason, remedy)
  }

  async parse(text: string, mode: string): Promise<ParseResult> {
    const cachedResult = this.#controlStatementCache.get(text)
    if (cachedResult !== undefined) return cachedResult
    checkStatementLimits(text, this.dialect.name, mode, this.limits)
    // The parser is requested again for each text, because it is replaced after a text has
    // exhausted its stack or memory.
    const parsed = (await this.dialect.loadParser())(text, mode, this.limits.maxStatementDepth)
    const isControl = parsed.kind === 'one' && parsed.outline.body.kind === 'control'
    if (isControl && this.dialect.mode?.matters.test(text) !== true)
      this.#controlStatementCache.set(text, parsed, 1000)
    return parsed
  }

  /** Does not end the pools. */
  async close(): Promise<void> {
    this.monitoring?.stop()
    await Promise.all([this.watch?.close(), this.ids.close(), this.state.close()])
    await Promise.all(this.shards.map((shard) => shard.close()))
  }

  async #readHighestId(name: string, column: string): Promise<bigint> {
    const { quote } = this.dialect
    const shardResults = await this.#queryShardsOf(
      name,
      `SELECT max(${quote(column)}) FROM ${quote(name)}`,
    )
    return shardResults
      .map((one) => BigInt(one ?? 0))
      .reduce((max, one) => (one > max ? one : max), 0n)
  }

  async #doIdsExist(name: string, column: string, ids: readonly bigint[]): Promise<boolean> {
    const [table, id] = [this.dialect.quote(name), this.dialect.quote(column)]
    const sql = `SELECT DISTINCT ${id} FROM ${table} WHERE ${id} IN (${ids.join()})`
    // The query needs a lock timeout, because the calling transaction may have locked the table.
    // After a timeout, the ids are treated as not existing.
    const sqlWithTimeout =
      this.dialect.name === 'mysql' ? sql : `SET LOCAL lock_timeout = 1000; ${sql}`
    const cells = await this.#queryShardsOf(name, sqlWithTimeout).catch((error: unknown) => {
      if (sqlState(error) !== lockNotAvailable) throw error
    })
    const existingIds = new Set(cells ?? [])
    return ids.every((one) => existingIds.has(String(one)))
  }

  /** Returns the first column of the rows from all shards of the table. */
  async #queryShardsOf(table: string, sql: string): Promise<Cell[]> {
    const side = this.watch?.side(true) ?? (this.watch === undefined ? 'to' : 'from')
    const shardResults = this.rules[side]!.get(table.toLowerCase())!.shards.map(async (index) => {
      await this.shards[index]!.ready()
      return this.shards[index]!.primary.runQuery(sql).catch((error: unknown) => {
        // A missing table counts as empty: a restore or a migration may fill a new table before it
        // commits the CREATE TABLE.
        if (sqlState(error) === undefinedTable) return []
        throw error
      })
    })
    return (await Promise.all(shardResults)).flat().map(([cell]) => cell ?? null)
  }
}
