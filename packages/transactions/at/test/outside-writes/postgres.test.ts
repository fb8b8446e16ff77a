import { at, atDriver, postgresUndoLogDdl } from '@settee/at/postgres'
import { after, before } from 'node:test'
import { sharePostgres, uniqueDatabaseName, type SharedPostgres } from '@settee/databases/shared'
import pg from 'pg'
import postgres from 'postgres'
import { byHand, type Opened } from './cases.ts'
import { testDriver } from './driver.ts'

let server: SharedPostgres
let database: string

before(async () => {
  server = await sharePostgres()
  database = uniqueDatabaseName('outside')
  await server.createDatabase(database)
})
after(() => server?.stop())

function login(): { host: string; port: number; user: string; password: string; database: string } {
  const { host, port, user, password } = server
  return { host, port, user, password, database }
}

async function emptied(opened: Opened): Promise<Opened> {
  await opened.run(`DROP SCHEMA public CASCADE; CREATE SCHEMA public; ${postgresUndoLogDdl()}`)
  return opened
}

function onPool(pool: pg.Pool): Promise<Opened> {
  return emptied({
    run: (sql) => pool.query(sql),
    transaction: async (work) => byHand(await pool.connect(), work),
    connect: () => pool.connect(),
    rowsOf: async (sql) => (await pool.query(sql)).rows as object[],
    close: () => pool.end(),
  })
}

testDriver('pg', 'postgres', (tx, settings) => onPool(at(tx, new pg.Pool(login()), settings)))

testDriver('the module pg', 'postgres', (tx, settings) =>
  onPool(new (atDriver(tx, pg, settings).Pool)(login())),
)

testDriver('postgres', 'postgres', (tx, settings) => {
  const sql = at(tx, postgres({ ...login(), onnotice: () => {} }), settings)
  return emptied({
    run: async (text) => sql.unsafe(text),
    transaction: (work) => sql.begin((scope) => work(async (text) => scope`${scope.unsafe(text)}`)),
    async connect() {
      const reserved = await sql.reserve()
      return { query: async (text) => reserved.unsafe(text), release: () => reserved.release() }
    },
    rowsOf: async (text) => [...(await sql.unsafe(text))],
    close: () => sql.end(),
  })
})
