import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { sharePostgres, uniqueDatabaseName } from '@settee/databases/shared'
import pg from 'pg'
import { testConstraintLocks } from './run-scenarios.ts'

testConstraintLocks('postgres', async (tx, settings) => {
  const server = await sharePostgres()
  const database = uniqueDatabaseName('constraints')
  await server.createDatabase(database)
  const { host, port, user, password } = server
  const pool = at(tx, new pg.Pool({ host, port, user, password, database }), settings)
  await pool.query(postgresUndoLogDdl())
  await pool.query(`CREATE EXTENSION citext;
    CREATE COLLATION ignore_case (provider = icu, locale = '@colStrength=secondary', deterministic = false)`)
  return {
    query: async (sql) => (await pool.query(sql)).rows,
    close: () => pool.end().then(() => server.stop()),
  }
})
