/** A private MySQL or MariaDB for generated schemas, because they need a user. */
import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import { startMariadb } from '@settee/databases/mariadb'
import { startMysql } from '@settee/databases/mysql'
import type { MysqlFlavour } from '@settee/databases/mysql-flavour'
import mysql, { type Connection, type ResultSetHeader } from 'mysql2/promise'
import type { Database, Session } from './database.ts'
import type { Row } from './schema.ts'

export async function openMysql(dialect: MysqlFlavour): Promise<Database> {
  const start = dialect === 'mysql' ? startMysql : startMariadb
  // Creating tables takes most of the time, and much less without a file for each.
  const args = ['--innodb-file-per-table=OFF', '--innodb-stats-persistent=OFF', '--skip-log-bin']
  const server = await start({ args })
  const { host, port, user, password } = server
  const login = { host, port, user, password }
  const users = { superuser: user, owner: 'application', writer: 'writer' }
  const client = await mysql.createConnection({
    ...login,
    multipleStatements: true,
    typeCast: (field) => field.string('utf8'),
  })
  await client.query(`CREATE DATABASE shop; USE shop;
    CREATE USER application IDENTIFIED BY '${password}'; GRANT ALL ON shop.* TO application;
    CREATE USER writer IDENTIFIED BY '${password}';
    GRANT SELECT, INSERT, UPDATE, DELETE, TRIGGER ON shop.* TO writer;
    ${mysqlUndoLogDdl()}`)
  return {
    dialect,
    plain: createSession(client),
    async install(_schema, statements) {
      await client.query(`SET foreign_key_checks = 0; DELETE FROM undo_log WHERE log_status < 2;
        DROP TABLE IF EXISTS t0, t1, t2, t3; ${statements.join(';\n')}; SET foreign_key_checks = 1`)
    },
    openPool(tx, schema, options) {
      const address = { ...login, user: users[schema.login], database: 'shop' }
      const pool = at(tx, mysql.createPool(address), options)
      return {
        async connect() {
          const connection = await pool.getConnection()
          return { ...createSession(connection), [Symbol.dispose]: () => connection.release() }
        },
        end: () => pool.end(),
      }
    },
    async [Symbol.asyncDispose]() {
      await client.end()
      await server.stop()
    },
  }
}

function createSession(connection: Connection): Session {
  return {
    async run(sql) {
      const [{ affectedRows }] = await connection.query<ResultSetHeader>(sql)
      return { count: affectedRows, rows: [] }
    },
    async readAll(queries) {
      const [results] = await connection.query(queries.join(';'))
      return (queries.length === 1 ? [results] : results) as Row[][]
    },
  }
}
