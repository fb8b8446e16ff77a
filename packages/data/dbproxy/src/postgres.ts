/**
 * Presents several PostgreSQL databases as one, in-process, through `pg`.
 *
 * ```ts
 * import { sharded } from 'settee/dbproxy/postgres'
 *
 * const pool = sharded({ rules, pools: { s0: new pg.Pool(first), s1: new pg.Pool(second) }, tx })
 * await pool.query('SELECT * FROM orders WHERE customer = $1', [7])
 * ```
 */
import {
  isDriverPool,
  queryClassOf,
  type AtPool,
  type PgModuleLike,
  type PgPool,
} from '@settee/drivers/internal/postgres'
import { checkDriver } from '@settee/drivers/internal/versions'
import { tolerateLostConnections } from '@settee/kit/internal'
import { extendClient, extendPool } from './routed/postgres/classes.ts'
import type { ClientClass, DriverPool, PoolClass } from './routed/postgres/classes.ts'
import { ignore } from './routed/pending-work.ts'
import { mapPools, type Pools } from './shards/given-pools.ts'
import { createEngine } from './engine/engine.ts'
import type { EngineOptions } from './engine/options.ts'
import { badOption } from './errors.ts'
import { postgresDialect } from './postgres/dialect.ts'

/**
 * The Pool of `pg`, with an additional method `transaction(fn)`. That method runs BEGIN, calls `fn`
 * once, and then runs COMMIT, or ROLLBACK if `fn` throws.
 */
export type ShardedPool<Pool extends PgPool> = AtPool<Pool>

/**
 * Creates a `pg` Pool over the pools of the shards. It takes ownership of them: `end()` ends them.
 *
 * It has the settings of the first shard's pool (`types`, timeouts, `allowExitOnIdle`), and as many
 * clients as the smallest pool. Each client keeps the connections that it has used. A connection
 * that is lost while idle is replaced, and never crashes the process. For global transactions, wrap
 * the pools of the shards in `at()` or `xa()`, not this pool.
 *
 * @throws SETTEE_DBPROXY_BAD_OPTION, SETTEE_DBPROXY_BAD_RULES, SETTEE_DRIVER_UNSUPPORTED.
 */
export function sharded<Pool extends PgPool, Shard extends string>(
  options: EngineOptions<Pool, Shard> & { readonly pools: Pools<Pool> },
): ShardedPool<Pool> {
  const { engine, userPools, maxSize, end } = openEngine(options)
  const firstPool = engine.shards[0]!.primary.pool as DriverPool
  const Client = extendClient(firstPool.Client, engine)
  const Pool = extendPool(firstPool.constructor as PoolClass, Client, maxSize, end)
  // The shards' pools already run these two hooks on each connection.
  const pool = new Pool({ ...firstPool.options, onConnect: undefined, verify: undefined })
  for (const one of userPools) one.on('error', (...args) => pool.emit('error', ...args))
  return pool as unknown as ShardedPool<Pool>
}

/**
 * Returns the module `pg` with sharded clients and pools, for an ORM that creates its own: `driver`
 * of TypeORM, `_driver` of Knex, `dialectModule` of Sequelize. The ORM's address settings are
 * ignored. The ORM must not keep more clients than the smallest shard pool allows, or the extra
 * clients wait without ever being served. After closing the ORM, call `end()` on the result to end
 * the pools of the shards.
 *
 * @throws SETTEE_DBPROXY_BAD_OPTION, SETTEE_DBPROXY_BAD_RULES, SETTEE_DRIVER_UNSUPPORTED.
 */
export function shardedDriver<Module extends PgModuleLike, Shard extends string>(
  module: Module,
  options: EngineOptions<PgPool, Shard>,
): Module & { end(): Promise<void> } {
  if (!('Client' in module && 'Pool' in module)) {
    throw badOption('shardedDriver() of settee/dbproxy/postgres takes the module of pg')
  }
  checkDriver(module, 'pg')
  const { engine, maxSize, end } = openEngine(options)
  const Client = extendClient(module.Client as unknown as ClientClass, engine)
  const Pool = extendPool(module.Pool as unknown as PoolClass, Client, maxSize, async () => {})
  // `native` and `default` would let an ORM bypass sharding.
  const driver = { ...module, Client, Pool, native: null, end }
  return 'default' in module ? Object.assign(driver, { default: driver }) : driver
}

interface OpenedEngine {
  readonly engine: ReturnType<typeof createEngine>
  readonly userPools: ReadonlySet<DriverPool>
  readonly maxSize: number
  readonly end: () => Promise<void>
}

function openEngine(options: EngineOptions<PgPool>): OpenedEngine {
  const userPools = new Set<DriverPool>()
  mapPools(options.pools, (pool) => userPools.add(checkPool(pool)))
  const engine = createEngine(postgresDialect, options)
  for (const pool of userPools) {
    pool.on('error', ignore)
    tolerateLostConnections(pool)
  }
  return {
    engine,
    userPools,
    maxSize: Math.min(...[...userPools].map((pool) => pool.options.max)),
    async end() {
      await engine.close()
      await Promise.all([...userPools].map(async (pool) => pool.ending || (await pool.end())))
    },
  }
}

function checkPool(pool: unknown): DriverPool {
  const isPool = typeof pool === 'object' && pool !== null && isDriverPool(pool)
  const driverPool = pool as DriverPool
  if (isPool) checkDriver(driverPool, 'pg')
  // The client of pg-native has a different query queue, and is not supported.
  if (isPool && queryClassOf(new driverPool.Client()) !== undefined) return driverPool
  throw badOption(
    'each entry of `pools` must be a Pool of pg 8, or `{ primary, replicas }` with such pools',
  )
}
