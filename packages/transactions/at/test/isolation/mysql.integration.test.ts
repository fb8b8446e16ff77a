import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import { after, before } from 'node:test'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { shareTestMysql } from '@settee/test-support/mysql'
import mariadb from 'mariadb'
import { createPool } from 'mysql2/promise'
import { testAfterCommit } from './after-commit.ts'
import { byHand } from './bank.ts'
import { lockingCases, testDialect, testReads } from './reads.ts'
import { testRepetitions, testWaits } from './waits.ts'

let server

before(async () => {
  server = await shareTestMysql()
})
after(() => server?.stop())

function openWith(createDriverPool, rowsOf) {
  return async (tx) => {
    const { host, port, user, password } = server
    const database = uniqueDatabaseName('isolation')
    await server.createDatabase(database)
    const pool = at(
      tx,
      createDriverPool({ host, port, user, password, database, connectionLimit: 3 }),
    )
    const query = async (from, sql, values) =>
      rowsOf(await from.query(sql.replaceAll(/\$\d/g, '?'), values))
    await pool.query(mysqlUndoLogDdl())
    return {
      query: (sql, values) => query(pool, sql, values),
      transaction: async (work) => byHand(await pool.getConnection(), query, work),
      close: () => pool.end(),
    }
  }
}

const openMysql2 = openWith(createPool, ([rows]) => rows)
const openMariadb = openWith(
  (login) => mariadb.createPool({ ...login, allowPublicKeyRetrieval: true }),
  (rows) => rows,
)

testReads('mysql2', openMysql2)
testWaits('mysql2', openMysql2)
testRepetitions('mysql2', openMysql2)
testAfterCommit('mysql2', openMysql2)
testReads('mariadb', openMariadb)
testWaits('mariadb', openMariadb)
testRepetitions('mariadb', openMariadb)
testAfterCommit('mariadb', openMariadb)
testDialect('mysql2', openMysql2, {
  ...lockingCases,
  'a batch that has skipped a row': [
    [],
    'INSERT INTO entry VALUES (9, 1, 1)',
    'INSERT IGNORE INTO entry VALUES (8, 1, 1), (9, 1, 1)',
  ],
  'a read by a key that the collation takes for another': [
    ['CREATE TABLE person (id VARCHAR(9) PRIMARY KEY) COLLATE utf8mb4_unicode_520_ci'],
    "INSERT INTO person VALUES ('Michał')",
    "SELECT count(*) FROM person WHERE id = 'michal'",
  ],
  'a read through a pool with another default database': [
    [],
    'DELETE FROM entry',
    async ({ tx, query }) => {
      const [{ name }] = await query('SELECT DATABASE() AS name')
      const { host, port, user, password } = server
      const other = at(tx, createPool({ host, port, user, password, database: 'mysql' }))
      await other.query(`SELECT * FROM ${name}.entry WHERE id = 1`).finally(() => other.end())
    },
  ],
})
