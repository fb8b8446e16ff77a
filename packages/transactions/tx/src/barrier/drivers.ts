/**
 * Runs a local transaction on each supported driver. Drivers are recognised by their shape; none is
 * imported.
 */
import { systemClock, tolerateLostConnections, type SetteeError } from '@settee/kit/internal'
import { badOption, txError } from '../errors.ts'
import type * as PgPipeline from './pg-pipeline.ts'
import type { SqlStatement } from './rule.ts'
import { dialects, hasCode, isTableMissing, type Dialect } from './table.ts'

/**
 * The database operations that a barrier uses. Implement them to run work in the transactions of an
 * ORM:
 *
 * ```ts
 * const once = barrier<Transaction<Schema>>({
 *   dialect: 'postgres',
 *   transaction: (run) => kysely.transaction().execute(run),
 *   rowsOf: async (trx, text) => (await sql.raw(text).execute(trx)).rows,
 * })
 * ```
 */
export interface BarrierDatabase<Connection> {
  readonly dialect: Dialect
  /** Commits when `run` resolves; otherwise rolls back and rejects. */
  transaction(run: (connection: Connection) => Promise<void>): PromiseLike<unknown>
  /**
   * Runs a statement without parameters on `connection`. For a SELECT it returns the array of rows.
   */
  rowsOf(connection: Connection, sql: string): unknown
}

export const statementShortcut: unique symbol = Symbol.for('settee.barrier.statementShortcut')
export const shortcut: unique symbol = Symbol.for('settee.barrier.shortcut')

/** A database with the optimisations of a known driver. */
export interface DriverDatabase<Connection> extends BarrierDatabase<Connection> {
  /**
   * Commits `work` together with the statement `claim`, if `claim` changes a row. Returns false if
   * nothing was done.
   */
  [shortcut]?(claim: string, work: (connection: Connection) => unknown): Promise<boolean>
  /** The same in one round trip, with the values of a new record. */
  [statementShortcut]?(claim: readonly string[], statement: SqlStatement): Promise<boolean>
}

/** SQLSTATE codes of PostgreSQL. */
export const inFailedTransaction = '25P02'
const noSuchCursor = '34000'

/**
 * The supported drivers, in this order: `pg`; `mysql2/promise` and `mariadb`; a plain `node:sqlite`
 * database; a SQLite pool of `at`.
 */
export type Driver =
  | { readonly totalCount: number; connect(): Promise<unknown> }
  | { getConnection(): Promise<unknown> }
  | SqliteDatabase
  | { readonly query: unknown; transaction(run: never): Promise<unknown> }

/** The connection type that the work receives for a driver. */
export type ConnectionOf<Database> = Database extends {
  readonly totalCount: number
  connect: { (): Promise<infer Client>; (...args: never[]): unknown }
}
  ? Client
  : Database extends { getConnection(): Promise<infer Connection> }
    ? Connection
    : Database extends { transaction(run: (client: infer Client) => never): unknown }
      ? Client
      : Database

interface PgClient {
  query(sql: string): Promise<{ readonly rows: unknown; readonly command: string }>
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
  release(isBroken: boolean): void
}

interface MysqlConnection {
  query(sql: string): Promise<readonly unknown[]>
  release(): unknown
  destroy(): void
}

interface StatementConnection {
  query(sql: string, values: unknown[]): unknown
  prepare(sql: string): { run(...values: unknown[]): unknown }
}

interface SqliteDatabase {
  readonly isTransaction: boolean
  exec(sql: string): void
  prepare(sql: string): { all(): unknown }
}

/** @throws SETTEE_TX_BAD_OPTION for an unsupported database. */
export function databaseOf(driver: object): DriverDatabase<unknown> {
  const has = (...names: string[]): boolean => names.every((name) => name in Object(driver))
  const customDatabase = driver as BarrierDatabase<unknown>
  if (has('transaction', 'rowsOf') && Object.hasOwn(dialects, customDatabase.dialect))
    return customDatabase
  if (has('connect', 'totalCount')) return adaptPg(driver as never)
  if (has('getConnection', 'pool')) return adaptMysql2(driver as never)
  if (has('getConnection', 'activeConnections')) return adaptMysql(driver as never, (rows) => rows)
  if (has('begin', 'unsafe')) throw refusePostgresJs()
  if (has('prepare', 'isTransaction')) return adaptSqlite(driver as never)
  if (has('transaction', 'connect', 'query', 'end')) {
    return {
      dialect: 'sqlite',
      transaction: (run) => customDatabase.transaction(run),
      rowsOf: queryPgRows,
    }
  }
  throw badOption(
    'barrier() takes a pool of pg, mysql2/promise or mariadb, a database of node:sqlite, ' +
      'a client of redis or ioredis, ' +
      'or { dialect, transaction, rowsOf } with the dialect postgres, mysql or sqlite',
  )
}

/** Returns the work that runs `statement` on a connection of any supported driver. */
export function workOf(statement: SqlStatement): (connection: unknown) => unknown {
  const { sql, values = [] } = Object(statement) as SqlStatement
  if (typeof sql !== 'string' || !Array.isArray(values))
    throw badOption(
      'the work of a barrier must be a function, or { sql, values } with a string and an array',
    )
  return (connection) => {
    const db = connection as Partial<StatementConnection>
    if (db.query !== undefined) return db.query(sql, [...values])
    if (db.prepare !== undefined) return db.prepare(sql).run(...values)
    throw badOption('{ sql, values } needs a connection with query(sql, values); pass a function')
  }
}

export function refusePostgresJs(): SetteeError {
  return badOption(
    'barrier() takes pg, but not postgres: when a connection is lost, that driver runs the rest ' +
      'of its transaction on the next one, and the work would happen twice',
  )
}

export function rolledBack(cause?: unknown): SetteeError {
  return txError(
    'SETTEE_TX_BARRIER_ROLLED_BACK',
    'the work in a barrier returned, but the database had already aborted its transaction; ' +
      'do not catch the errors of statements there, or roll back to a savepoint',
    { cause },
  )
}

async function queryPgRows(client: PgClient, sql: string): Promise<unknown> {
  return (await client.query(sql)).rows
}

function adaptPg(pool: { connect(): Promise<PgClient> }): DriverDatabase<PgClient> {
  tolerateLostConnections(pool)
  let pipeline: Promise<typeof PgPipeline> | undefined
  async function withClient<Result>(run: (client: PgClient) => Promise<Result>): Promise<Result> {
    const client = await pool.connect()
    let isBroken = false
    const onError = (): void => void (isBroken = true)
    // Without a listener, a lost connection would crash the process.
    client.on('error', onError)
    try {
      return await run(client)
    } catch (error) {
      await client.query('ROLLBACK').catch(onError)
      throw error
    } finally {
      client.release(isBroken)
      client.off('error', onError)
    }
  }
  return {
    dialect: 'postgres',
    rowsOf: queryPgRows,
    transaction: (run) =>
      withClient(async (client) => {
        await client.query('BEGIN')
        await run(client)
        if ((await client.query('COMMIT')).command !== 'COMMIT') throw rolledBack()
      }),
    [shortcut]: (claim, work) => withClient((client) => claimAndWork(client, claim, work)),
    async [statementShortcut](claim, statement) {
      const { claimAndRun } = await (pipeline ??= import('./pg-pipeline.ts'))
      return withClient((client) => claimAndRun(client, claim, statement))
    },
  }
}

/**
 * Runs the claim and the work in two extra round trips instead of five. A cursor ends with its
 * transaction, so CLOSE fails if the work has ended that transaction, and the COMMIT after it can
 * only commit the transaction that holds the claim. No prepared statements are used, because a
 * connection pooler may switch the session.
 */
async function claimAndWork(
  client: PgClient,
  claim: string,
  work: (client: PgClient) => unknown,
): Promise<boolean> {
  const results: unknown = await client
    .query(`BEGIN; ${claim}; DECLARE settee_barrier CURSOR FOR SELECT`)
    .catch((error: unknown) => {
      if (!isTableMissing(error, 'settee_barrier')) throw error
      return []
    })
  if ((results as { readonly rowCount: unknown }[])[1]?.rowCount !== 1) {
    await client.query('ROLLBACK')
    return false
  }
  await work(client)
  await client.query('CLOSE settee_barrier; COMMIT').catch((error: unknown) => {
    if (hasCode(error, inFailedTransaction)) throw rolledBack(error)
    if (!hasCode(error, noSuchCursor)) throw error
    throw badOption(
      'the work in a barrier has ended its transaction, and may have committed; leave COMMIT and ROLLBACK to the barrier',
    )
  })
  return true
}

function adaptMysql2(pool: {
  readonly pool: unknown
  getConnection(): Promise<MysqlConnection>
}): BarrierDatabase<MysqlConnection> {
  // The driver's own listener takes only the first error of a connection.
  tolerateLostConnections(Object(pool.pool) as object)
  return adaptMysql(pool, ([rows]) => rows)
}

function adaptMysql(
  pool: { getConnection(): Promise<MysqlConnection> },
  extractRows: (result: readonly unknown[]) => unknown,
): BarrierDatabase<MysqlConnection> {
  return {
    dialect: 'mysql',
    rowsOf: async (connection, sql) => extractRows(await connection.query(sql)),
    async transaction(run) {
      const connection = await pool.getConnection()
      let isCommitted = false
      let hadAutocommit = false
      try {
        const result = await connection.query('SELECT 1 FROM DUAL WHERE @@autocommit = 1')
        hadAutocommit = (extractRows(result) as unknown[]).length > 0
        // BEGIN is not enough: a deadlock ends that transaction, and work that catches the error
        // would autocommit its later statements.
        await connection.query('SET autocommit = 0')
        await run(connection)
        await connection.query('COMMIT')
        isCommitted = true
      } finally {
        try {
          if (!isCommitted) await connection.query('ROLLBACK')
          if (hadAutocommit) await connection.query('SET autocommit = 1')
          await connection.release()
        } catch {
          connection.destroy()
        }
      }
    },
  }
}

/**
 * For each database, a promise that resolves when the most recently queued barrier transaction
 * ends.
 */
const queueTails = new WeakMap<SqliteDatabase, Promise<unknown>>()
const queueTimeoutMs = 30_000

function adaptSqlite(database: SqliteDatabase): BarrierDatabase<SqliteDatabase> {
  return {
    dialect: 'sqlite',
    rowsOf: (_, sql) => database.prepare(sql).all(),
    transaction: (run) =>
      runQueued(database, async () => {
        database.exec('BEGIN IMMEDIATE')
        try {
          await run(database)
          database.exec('COMMIT')
        } finally {
          if (database.isTransaction) database.exec('ROLLBACK')
        }
      }),
  }
}

function runQueued(database: SqliteDatabase, run: () => Promise<void>): Promise<void> {
  return new Promise((resolve, reject) => {
    let hasTimedOut = false
    const timer = systemClock.after(queueTimeoutMs, () => {
      hasTimedOut = true
      const text = `another barrier call has held SQLite for ${queueTimeoutMs} ms`
      reject(txError('SETTEE_TX_POOL_TIMEOUT', `${text}; it hangs, or it waits for this call`))
    })
    const runIfInTime = async (): Promise<void> => {
      timer.cancel()
      if (!hasTimedOut) await run().then(resolve, reject)
    }
    queueTails.set(database, (queueTails.get(database) ?? Promise.resolve()).then(runIfInTime))
  })
}
