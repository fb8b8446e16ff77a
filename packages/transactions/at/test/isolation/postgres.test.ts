import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { after, before } from 'node:test'
import { sharePostgres, uniqueDatabaseName } from '@settee/databases/shared'
import pg from 'pg'
import postgres from 'postgres'
import { byHand } from './bank.ts'
import { testReads } from './reads.ts'
import { testRepetitions, testWaits } from './waits.ts'

let server
let login

before(async () => {
  server = await sharePostgres()
  const { host, port, user, password } = server
  login = { host, port, user, password, database: uniqueDatabaseName('isolation'), max: 3 }
  await server.createDatabase(login.database)
})
after(() => server?.stop())

const empty = `DROP TABLE IF EXISTS account, entry, undo_log CASCADE; ${postgresUndoLogDdl()}`

async function openPg(tx) {
  const pool = at(tx, new pg.Pool(login))
  const query = async (from, sql, values) => (await from.query(sql, values)).rows
  await pool.query(empty)
  return {
    query: (sql, values) => query(pool, sql, values),
    transaction: async (work) => byHand(await pool.connect(), query, work),
    close: () => pool.end(),
  }
}

async function openPostgresJs(tx) {
  const sql = at(tx, postgres({ ...login, onnotice: () => {} }))
  await sql.unsafe(empty)
  return {
    query: async (text, values) => sql.unsafe(text, values),
    transaction: (work) =>
      sql.begin((scope) => work(async (text, values) => scope.unsafe(text, values))),
    close: () => sql.end(),
  }
}

testReads('pg', openPg)
testWaits('pg', openPg, true)
testRepetitions('pg', openPg)
testReads('postgres', openPostgresJs)
testWaits('postgres', openPostgresJs, false)
testRepetitions('postgres', openPostgresJs)
