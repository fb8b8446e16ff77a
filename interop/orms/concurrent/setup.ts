/** A coordinator, and a new database with the table `entry`, for one test. */
import mariadb from 'mariadb'
import mysql from 'mysql2'
import pg from 'pg'
import * as atMysql from '@settee/at/mysql'
import * as atPostgres from '@settee/at/postgres'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { createMemoryJournal } from '@settee/journal/internal'
import { shareTestMysql } from '@settee/test-support/mysql'
import { shareTestPostgres } from '@settee/test-support/postgres'
import { until } from '@settee/test-support/until'
import { createTx, mysqlBarrierDdl, postgresBarrierDdl, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import { xa as xaMysql } from '@settee/xa/mysql'
import { xa as xaPostgres } from '@settee/xa/postgres'
import { createDatabase, type TestDatabase } from '../../src/harness-databases.ts'

export const poolSize = 8
export const atOptions = { lockWaitMs: 60_000 } as const
export const entryDdl = `CREATE TABLE entry (
  id int PRIMARY KEY, parent_id int, FOREIGN KEY (parent_id) REFERENCES entry (id))`

export interface Setup {
  readonly dialect: 'postgres' | 'mysql' | 'sqlite'
  readonly mode: 'AT' | 'XA'
  readonly tx: Tx
  /** Undefined for SQLite. */
  readonly database: TestDatabase | undefined
  /** Closes what the test has opened. */
  readonly stack: AsyncDisposableStack
  /** Waits until phase two of every global transaction has succeeded. */
  untilAllEnded(): Promise<unknown>
}

export async function createSetup(
  stack: AsyncDisposableStack,
  dialect: Setup['dialect'],
  mode: Setup['mode'],
): Promise<Setup> {
  const database = dialect === 'sqlite' ? undefined : await createEntries(stack, dialect)
  const coordinator = createTxServer({
    port: 0,
    journal: createMemoryJournal(),
    onFailed: (error) => {
      throw error
    },
  })
  await coordinator.start()
  stack.defer(() => coordinator.stop())
  const pools = stack.use(new AsyncDisposableStack())
  const tx = createTx({ applicationId: 'orm', address: coordinator.address })
  stack.defer(() => tx.close())
  const untilAllEnded = () => until(() => coordinator.state.transactions.size === 0)
  return { dialect, mode, tx, database, stack: pools, untilAllEnded }
}

async function createEntries(stack: AsyncDisposableStack, dialect: string): Promise<TestDatabase> {
  const isPostgres = dialect === 'postgres'
  const server = await (isPostgres ? shareTestPostgres() : shareTestMysql())
  stack.defer(() => server.stop())
  const kind = isPostgres ? 'postgres' : 'mariadb'
  const database = await createDatabase(
    { [kind]: server } as never,
    kind,
    uniqueDatabaseName('orm'),
  )
  await database.query(entryDdl)
  await database.query(isPostgres ? postgresBarrierDdl() : mysqlBarrierDdl())
  return database
}

export function loginOf(setup: Setup) {
  const { host, port, user, password, name: database } = setup.database!
  return { host, port, user, password, database }
}

export function openPgPool(setup: Setup): atPostgres.AtPool<pg.Pool> {
  const pool = new pg.Pool({ ...loginOf(setup), max: poolSize })
  setup.stack.defer(() => pool.end())
  return setup.mode === 'AT' ? atPostgres.at(setup.tx, pool, atOptions) : xaPostgres(setup.tx, pool)
}

export function openMysqlPool(setup: Setup): mysql.Pool {
  const pool = mysql.createPool({ ...loginOf(setup), connectionLimit: poolSize })
  setup.stack.defer(() => pool.promise().end())
  return setup.mode === 'AT' ? atMysql.at(setup.tx, pool, atOptions) : xaMysql(setup.tx, pool)
}

export function mariadbOptionsOf(setup: Setup): mariadb.PoolConfig {
  const limits = { connectionLimit: poolSize, acquireTimeout: 60_000, connectTimeout: 30_000 }
  return { ...loginOf(setup), ...limits, allowPublicKeyRetrieval: true }
}

export function openMariadbPool(setup: Setup): mariadb.Pool {
  const pool = mariadb.createPool(mariadbOptionsOf(setup))
  setup.stack.defer(() => pool.end())
  const { jdbcUrl: resourceId, name: database } = setup.database!
  return atMysql.at(setup.tx, pool, { ...atOptions, resourceId, database })
}

/** The module for an ORM that opens its own connections. Only AT mode wraps a module. */
export function driverOf({ tx, dialect, mode }: Setup): object {
  if (dialect === 'postgres') return mode === 'AT' ? atPostgres.atDriver(tx, pg, atOptions) : pg
  return mode === 'AT' ? atMysql.atDriver(tx, mysql, atOptions) : mysql
}
