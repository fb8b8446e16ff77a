/**
 * Presents several MySQL or MariaDB databases as one, in-process, through `mysql2`.
 *
 * ```ts
 * import { sharded } from 'settee/dbproxy/mysql'
 *
 * const pools = { s0: mysql.createPool(first), s1: mysql.createPool(second) }
 * await sharded({ rules, pools, tx }).execute('SELECT * FROM orders WHERE customer = ?', [7])
 * ```
 */
import { callbackPoolOf, type Mysql2PoolLike } from '@settee/drivers/internal/mysql'
import { checkDriver } from '@settee/drivers/internal/versions'
import { copyWith, type Connection } from './routed/mysql/link.ts'
import { adoptConnection, createPoolLike, type DriverPool } from './routed/mysql/adopt.ts'
import { isPoolClosed, socketlessOptions } from './routed/mysql/adopt.ts'
import { ignore } from './routed/pending-work.ts'
import { mapPools, type Pools } from './shards/given-pools.ts'
import { createEngine, type Engine } from './engine/engine.ts'
import type { EngineOptions } from './engine/options.ts'
import { badOption } from './errors.ts'
import { mysqlDialect } from './mysql/dialect.ts'

/** The module `mysql2`, not `mysql2/promise`. */
export interface Mysql2ModuleLike {
  createConnection(...args: never[]): object
  createPool(...args: never[]): object
}

/**
 * Creates a `mysql2` pool over the pools of the shards. It takes ownership of them: `end()` ends
 * them.
 *
 * It has the API (callbacks or promises) and the settings of the first shard's pool, and as many
 * connections as the smallest pool. Each connection keeps its connections to the shards that it has
 * used. A connection that is lost while idle is replaced, and never crashes the process. For global
 * transactions, wrap the pools of the shards in `at()` or `xa()`, not this pool. `changeUser` and
 * the binary log are refused.
 *
 * @throws SETTEE_DBPROXY_BAD_OPTION, SETTEE_DBPROXY_BAD_RULES, SETTEE_DRIVER_UNSUPPORTED.
 */
export function sharded<Pool extends Mysql2PoolLike, Shard extends string>(
  options: EngineOptions<Pool, Shard> & { readonly pools: Pools<Pool> },
): Pool {
  const { engine, userPools, maxSize, end } = openEngine(options)
  const firstPool = engine.shards[0]!.primary.pool as DriverPool
  const pool = createPoolLike(firstPool, engine, maxSize, end)
  const firstUserPool = userPools.get(firstPool) as { readonly Promise?: unknown }
  return (firstUserPool === firstPool ? pool : pool.promise(firstUserPool.Promise)) as Pool
}

/**
 * Returns the module `mysql2` with sharded connections and pools, for an ORM that creates its own:
 * `driver` of TypeORM, `_driver` of Knex, `dialectModule` of Sequelize. The ORM's address settings
 * are ignored; its settings for reading rows apply. The ORM must not keep more connections than the
 * smallest shard pool allows, or the extra connections wait without ever being served. After
 * closing the ORM, call `end()` on the result to end the pools of the shards.
 *
 * @throws SETTEE_DBPROXY_BAD_OPTION, SETTEE_DBPROXY_BAD_RULES, SETTEE_DRIVER_UNSUPPORTED.
 */
export function shardedDriver<Module extends Mysql2ModuleLike, Shard extends string>(
  module: Module,
  options: EngineOptions<Mysql2PoolLike, Shard>,
): Module & { end(): Promise<void> } {
  if (!('createPoolPromise' in module)) {
    throw badOption('shardedDriver() of settee/dbproxy/mysql takes the module mysql2 (callbacks)')
  }
  checkDriver(module, 'mysql2')
  const { engine, maxSize, end } = openEngine(options)
  const { Connection, ConnectionConfig } = module as unknown as {
    Connection: new (options: object) => Connection
    ConnectionConfig: new (settings: unknown) => object
  }
  function createConnection(settings: unknown = {}): Connection {
    const config = copyWith(new ConnectionConfig(settings), socketlessOptions)
    const connection = new Connection({ config })
    adoptConnection(connection, engine)
    return connection
  }
  function createPool(settings: unknown = {}): DriverPool {
    // Creates a template pool so that the driver parses the settings. It is never used, so it opens
    // no connection.
    const templatePool = module.createPool(settings as never) as DriverPool
    templatePool.end(ignore)
    return createPoolLike(templatePool, engine, maxSize, async () => {})
  }
  // These exports would let an ORM bypass sharding.
  const bypassNames = Object.keys(module).filter((name) => /^(create|connect$|default$)/.test(name))
  const disabledExports = Object.fromEntries(bypassNames.map((name) => [name, undefined]))
  return { ...module, ...disabledExports, createConnection, createPool, end }
}

interface OpenedEngine {
  readonly engine: Engine
  /** Maps each callback pool to the object that the application passed for it. */
  readonly userPools: ReadonlyMap<DriverPool, unknown>
  readonly maxSize: number
  readonly end: () => Promise<void>
}

function openEngine(options: EngineOptions<Mysql2PoolLike>): OpenedEngine {
  const userPools = new Map<DriverPool, unknown>()
  const pools = mapPools(options.pools, (one) => {
    const pool = toCallbackPool(one)
    userPools.set(pool, one)
    return pool
  })
  const engine = createEngine(mysqlDialect, { ...options, pools })
  const allPools = [...userPools.keys()]
  return {
    engine,
    userPools,
    maxSize: Math.min(...allPools.map((pool) => pool.config.connectionLimit || Infinity)),
    async end() {
      await engine.close()
      // Errors are ignored, because a pool ends even if its server is unreachable.
      const openPools = allPools.filter((pool) => !isPoolClosed(pool))
      await Promise.all(openPools.map((pool) => new Promise((resolve) => pool.end(resolve))))
    },
  }
}

/** Returns the callback pool, which mysql2's promise API wraps. */
function toCallbackPool(userPool: unknown): DriverPool {
  const pool = callbackPoolOf(userPool) as DriverPool | undefined
  if (pool !== undefined) {
    checkDriver(pool, 'mysql2')
    return pool
  }
  throw badOption(
    'each entry of `pools` must be a mysql2 pool, or `{ primary, replicas }` with such pools',
  )
}
