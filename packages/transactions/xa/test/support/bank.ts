/**
 * A PostgreSQL or MySQL server with accounts, accessed both as the application and as an
 * administrator.
 */
import { at as atMysql, mysqlUndoLogDdl } from '@settee/at/mysql'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import { startMysqlFamily, type DatabaseServer } from '@settee/databases/mysql-flavour'
import { startPostgres } from '@settee/databases/postgres'
import { sleep } from '@settee/kit'
import { mysqlBarrierDdl, outsideTransactions, postgresBarrierDdl } from '@settee/tx'
import type { TransactionHost } from '@settee/tx/internal/resource'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { XaBranch } from '../../src/database.ts'
import { encodeGid, encodeXid } from '../../src/identifier.ts'
import { xa as xaMysql } from '../../src/mysql.ts'
import { xa as xaPostgres, type XaOptions } from '../../src/postgres.ts'

export type Query = (sql: string, timeoutMs?: number) => Promise<Record<string, unknown>[]>

export interface TestPool {
  readonly query: Query
  connect(): Promise<{ readonly query: Query; release(): void }>
  end(): Promise<void>
}

export interface Bank {
  readonly login: { host: string; port: number; user: string; password: string; database: string }
  /** Bypasses XA mode. */
  readonly query: Query
  open(host: TransactionHost, pool: { port: number; size: number }, options?: XaOptions): TestPool
  /** Creates the undo table, and opens a pool in AT mode. */
  openAt(host: TransactionHost): Promise<Omit<TestPool, 'connect'>>
  countPrepared(): Promise<number>
  endByHand(verb: 'COMMIT' | 'ROLLBACK', branch: XaBranch): Promise<unknown>
  /**
   * Prepares a branch without a proof row, as Java does. Returns a function that closes its
   * connection.
   */
  prepareByHand(branch: XaBranch, sql: string): Promise<() => Promise<void>>
  killAndRestart(): Promise<void>
  stop(): Promise<void>
}

const accounts = 'CREATE TABLE account (id int PRIMARY KEY, money int NOT NULL)'
const ignore = (): void => {}

export async function startPostgresBank(): Promise<Bank> {
  const server = await startPostgres()
  const { host, port, user, password } = server
  const login = { host, port, user, password, database: 'postgres' }
  const queryOf =
    (on: pg.Pool | pg.PoolClient): Query =>
    async (text, timeoutMs) =>
      (await on.query({ text, query_timeout: timeoutMs } as pg.QueryConfig)).rows
  const plain = new pg.Pool(login).on('error', ignore)
  const query = queryOf(plain)
  await query(`${accounts}; ${postgresBarrierDdl()}`)
  return {
    login,
    query,
    open(tx, own, options) {
      const pool = xaPostgres(tx, new pg.Pool({ ...login, port: own.port, max: own.size }), options)
      pool.on('error', ignore).on('connect', (client) => client.on('error', ignore))
      return {
        query: queryOf(pool),
        connect: () =>
          pool.connect().then((one) => ({ query: queryOf(one), release: () => one.release() })),
        end: () => pool.end(),
      }
    },
    async openAt(tx) {
      await query(postgresUndoLogDdl())
      const pool = atPostgres(tx, new pg.Pool(login), { resourceId: 'bank' })
      return { query: queryOf(pool), end: () => pool.end() }
    },
    countPrepared: async () => (await query('TABLE pg_prepared_xacts')).length,
    endByHand: (verb, branch) => query(`${verb} PREPARED '${encodeGid(branch)}'`),
    async prepareByHand(branch, sql) {
      await query(`BEGIN; ${sql}; PREPARE TRANSACTION '${encodeGid(branch)}'`)
      return async () => {}
    },
    killAndRestart: () => server.killAndRestart(),
    stop: () => plain.end().finally(() => server.stop()),
  }
}

export async function startMysqlBank(
  start: () => Promise<DatabaseServer> = startMysqlFamily,
): Promise<Bank> {
  const server = await start()
  const { host, port, user, password } = server
  const login = { host, port, user, password, database: 'bank', multipleStatements: true }
  const queryOf =
    (on: mysql.Connection): Query =>
    async (sql, timeout) =>
      (await on.query<mysql.RowDataPacket[]>({ sql, timeout }))[0]
  const administration = outsideTransactions(mysql)
  let plain = await administration.createConnection({ ...login, database: 'mysql' })
  const query: Query = (sql) => queryOf(plain)(sql)
  await query(`CREATE DATABASE bank; USE bank; ${accounts}; ${mysqlBarrierDdl()}`)
  return {
    login,
    query,
    open(tx, own, options) {
      const pool = xaMysql(
        tx,
        mysql.createPool({ ...login, port: own.port, connectionLimit: own.size }),
        options,
      )
      return {
        query: queryOf(pool),
        connect: () =>
          pool
            .getConnection()
            .then((one) => ({ query: queryOf(one), release: () => one.release() })),
        end: () => pool.end(),
      }
    },
    async openAt(tx) {
      await query(mysqlUndoLogDdl())
      const pool = atMysql(tx, mysql.createPool(login), { resourceId: 'bank' })
      return { query: queryOf(pool), end: () => pool.end() }
    },
    countPrepared: async () => (await query('XA RECOVER')).length,
    endByHand: (verb, branch) => query(`XA ${verb} ${encodeXid(branch)}`),
    async prepareByHand(branch, sql) {
      const holder = await mysql.createConnection(login)
      const xid = encodeXid(branch)
      // MariaDB skips the comment: it keeps a prepared branch with its connection anyway.
      await holder.query('/*!80029 SET xa_detach_on_prepare = OFF */')
      await holder.query(`XA START ${xid}; ${sql}; XA END ${xid}; XA PREPARE ${xid}`)
      const held = `SELECT 1 FROM information_schema.INNODB_TRX
        WHERE trx_mysql_thread_id = ${holder.threadId}`
      return async () => {
        await holder.reset()
        await holder.end()
        // The client returns before InnoDB has released the branch. The server refreshes this table
        // only if it has not been read for 100 ms.
        while ((await query(held)).length > 0) await sleep(150)
      }
    },
    async killAndRestart() {
      plain.destroy()
      await server.killAndRestart()
      plain = await administration.createConnection(login)
    },
    stop: () => plain.end().finally(() => server.stop()),
  }
}
