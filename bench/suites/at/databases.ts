/** The databases of the benchmark `at`. They do not flush, so that the disk does not hide the overhead. */
import mysql from 'mysql2/promise'
import pg from 'pg'
import { at as atMysql, mysqlUndoLogDdl } from '@settee/at/mysql'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import type { Workload } from '@settee/bench'
import { startMariadb } from '@settee/databases/mariadb'
import { startMysql } from '@settee/databases/mysql'
import { startPostgres, type DatabaseServer } from '@settee/databases/postgres'
import type { Tx } from '@settee/tx'
import { startFloor } from './floor.ts'

export const rowCount = 100_000
/** More connections than operations, so that no operation waits for one. */
export const poolSize = 24
export const updateSql = 'UPDATE account SET money = money + 1 WHERE id = ?'
const tableSql = 'CREATE TABLE account (id int PRIMARY KEY, owner text, money int NOT NULL)'
const anyUndoLogSql = 'SELECT 1 FROM undo_log LIMIT 1'

/** Runs {@link updateSql} for one row. */
export type Update = (id: number) => Promise<unknown>

/** The load of one turn, and how to read its cost in the database. */
export type Turn = Required<
  Pick<Workload, 'inFlight' | 'warmUpMs' | 'durationMs' | 'settled' | 'databaseCpuUs'>
>

export interface Database {
  readonly name: string
  readonly driver: string
  readonly server: DatabaseServer
  readonly jdbcUrl: string
  readonly bareUpdate: Update
  readonly floorUpdate?: Update
  /** Opens a pool in AT mode. `port` is that of the server, or of a relay to it. */
  openAt(tx: Tx, port: number): Update
  hasUndoLogs(): Promise<boolean>
  /** Removes deleted undo logs, so that a turn does not pay for those of the turns before it. */
  vacuum?(): Promise<unknown>
}

type OpenDatabase = (stack: AsyncDisposableStack, folder: string) => Promise<Database>

export const databases: Readonly<Record<string, OpenDatabase>> = {
  postgres: openPostgres,
  mariadb: async (stack) => openMysqlFamily(stack, 'MariaDB', await startMariadb()),
  mysql: async (stack) => openMysqlFamily(stack, 'MySQL', await startMysql()),
}

async function openPostgres(stack: AsyncDisposableStack, folder: string): Promise<Database> {
  const server = stack.adopt(await startPostgres(), (one) => one.stop())
  const { host, user, password } = server
  function openPool(port: number): pg.Pool {
    // The connections of a system stay open during the turns of the others.
    const limits = { max: poolSize, idleTimeoutMillis: 0 }
    const pool = new pg.Pool({ host, port, user, password, database: 'postgres', ...limits })
    return stack.adopt(
      pool.on('error', () => {}),
      (one) => one.end(),
    )
  }
  const pool = openPool(server.port)
  await pool.query(postgresUndoLogDdl())
  await pool.query(tableSql)
  await pool.query(
    `INSERT INTO account SELECT i, 'owner ' || i, 100 FROM generate_series(1, ${rowCount}) AS i`,
  )
  const text = updateSql.replace('?', '$1')
  const floor = stack.adopt(await startFloor(pool, folder, text), (one) => one.close())
  return {
    name: 'PostgreSQL',
    driver: 'pg',
    server,
    jdbcUrl: `jdbc:postgresql://${host}:${server.port}/postgres`,
    bareUpdate: (id) => pool.query(text, [id]),
    floorUpdate: (id) => floor.update(id),
    openAt(tx, port) {
      const at = atPostgres(tx, openPool(port))
      return (id) => at.query(text, [id])
    },
    hasUndoLogs: async () => (await pool.query(anyUndoLogSql)).rows.length > 0,
    vacuum: () => pool.query('VACUUM undo_log'),
  }
}

async function openMysqlFamily(
  stack: AsyncDisposableStack,
  name: string,
  server: DatabaseServer,
): Promise<Database> {
  stack.defer(() => server.stop())
  const { host, user, password } = server
  const openPool = (port: number, database = 'bench'): mysql.Pool =>
    stack.adopt(
      mysql.createPool({ host, port, user, password, database, connectionLimit: poolSize }),
      (one) => one.end(),
    )
  await openPool(server.port, 'mysql').query('CREATE DATABASE bench CHARACTER SET utf8mb4')
  const pool = openPool(server.port)
  await pool.query(mysqlUndoLogDdl())
  await pool.query(tableSql)
  const rows = Array.from({ length: rowCount }, (_, i) => [i + 1, `owner ${i + 1}`, 100])
  await pool.query('INSERT INTO account VALUES ?', [rows])
  return {
    name,
    driver: 'mysql2',
    server,
    jdbcUrl: `jdbc:mysql://${host}:${server.port}/bench?sslMode=DISABLED&allowPublicKeyRetrieval=true`,
    bareUpdate: (id) => pool.query(updateSql, [id]),
    openAt(tx, port) {
      const at = atMysql(tx, openPool(port))
      return (id) => at.query(updateSql, [id])
    },
    hasUndoLogs: async () => (await pool.query<mysql.RowDataPacket[]>(anyUndoLogSql))[0].length > 0,
  }
}
