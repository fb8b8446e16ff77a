import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { shareTestMysql } from '@settee/test-support/mysql'
import { createPool } from 'mysql2/promise'
import { testConstraintLocks } from './run-scenarios.ts'

testConstraintLocks('mysql', async (tx, settings) => {
  const server = await shareTestMysql()
  const database = uniqueDatabaseName('constraints')
  await server.createDatabase(database)
  const { host, port, user, password } = server
  const pool = at(tx, createPool({ host, port, user, password, database }), settings)
  await pool.query(mysqlUndoLogDdl())
  return {
    query: async (sql) => (await pool.query(sql))[0],
    close: () => pool.end().then(() => server.stop()),
  }
})
