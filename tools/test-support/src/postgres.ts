/** A real PostgreSQL server for tests, with a pool for each database. */
import { startPostgres } from '@settee/databases/postgres'
import { sharePostgres, type SharedServer } from '@settee/databases/shared'
import pg from 'pg'
import { outsideTransactions } from '@settee/drivers/internal/guard'

export interface TestPostgres {
  readonly url: string
  readonly port: number
  readonly user: string
  readonly password: string
  /** Creates an empty database and a pool on it; {@link TestPostgres.stop} ends the pool. */
  createPool(database: string, options?: pg.PoolConfig): Promise<pg.Pool>
  /** A second pool on a database that exists. */
  openPool(database: string, options?: pg.PoolConfig): pg.Pool
  stop(): Promise<void>
}

export interface TestPostgresOptions {
  /** More arguments for the server, such as `-c` and `max_prepared_transactions=10`. */
  readonly args?: readonly string[]
}

/** Starts a private server, for tests that change its settings or roles, or stall connections. */
export async function startTestPostgres(options: TestPostgresOptions = {}): Promise<TestPostgres> {
  const server = await startPostgres(options)
  const own: TestPostgres = withPools(server, (name) =>
    administration.query(`CREATE DATABASE ${pg.Client.prototype.escapeIdentifier(name)}`),
  )
  const administration = own.openPool('postgres', { max: 1 })
  return own
}

/** Uses the server of the test run; database names must come from `uniqueDatabaseName`. */
export async function shareTestPostgres(): Promise<TestPostgres> {
  const server = await sharePostgres()
  return withPools(server, (name) => server.createDatabase(name))
}

function withPools(
  server: SharedServer,
  createDatabase: (name: string) => Promise<unknown>,
): TestPostgres {
  const { host, port, user, password } = server
  const pools: pg.Pool[] = []

  function openPool(database: string, options: pg.PoolConfig = {}): pg.Pool {
    // Unless a test wraps it, the pool stands for another program, also inside a transaction.
    const pool = outsideTransactions(
      new pg.Pool({ host, port, user, password, database, ...options }),
    )
    // Idle connections break when the server stops; without a listener that would end the process.
    // Those in use have none, as in an application: whoever uses one has to listen.
    pool.on('error', () => {})
    pools.push(pool)
    return pool
  }

  return {
    url: server.url,
    port,
    user,
    password,
    openPool,
    async createPool(database, options) {
      await createDatabase(database)
      return openPool(database, options)
    },
    async stop() {
      // A pool ends when all its clients are back, which a failed test may have kept: not awaited.
      for (const pool of pools) if (!pool.ending) void pool.end()
      await server.stop()
    },
  }
}
