import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import { after, before } from 'node:test'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { shareTestMysql } from '@settee/test-support/mysql'
import mariadb from 'mariadb'
import { createPool } from 'mysql2/promise'
import { testAfterCommit } from './after-commit.ts'
import { byHand } from './bank.ts'
import { testReads } from './reads.ts'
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
