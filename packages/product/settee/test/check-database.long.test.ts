/** `settee tx check URL` as a process, against real database servers. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { managedServiceArguments } from '@settee/databases/mysql'
import { mysqlFlavour, startMysqlFamily } from '@settee/databases/mysql-flavour'
import { startPostgres } from '@settee/databases/postgres'
import { createConnection } from 'mysql2/promise'
import { Pool } from 'pg'
import { check } from './run-check.ts'

test('with the defaults of PostgreSQL it names the missing privilege and setting, and changes nothing', async (t) => {
  const server = await startPostgres({ args: ['-c', 'max_prepared_transactions=0'] })
  const { host, port, user, password } = server
  const pool = new Pool({ host, port, user, password, database: 'postgres' })
  t.after(() => pool.end().then(() => server.stop()))
  await pool.query(`CREATE USER ada PASSWORD 'se/cret';
    CREATE TABLE account AS SELECT 1 AS id; GRANT ALL ON account TO ada`)
  const url = `postgres://ada:se%2Fcret@${host}:${port}/postgres?options=-c%20search_path=public`
  assert.match(await check([url]), /GRANT CREATE ON DATABASE.* exit 1$/)
  await pool.query('GRANT CREATE ON DATABASE postgres TO ada')
  assert.match(await check([url], 'settee_check_'), /interrupted exit 1$/)
  const printed = await check([url])
  t.diagnostic(printed)
  assert.match(
    printed,
    /max_prepared_transactions is 0; set .* PostgreSQL 18\S*: AT works, XA does not work exit 1$/,
  )
  const left =
    "SELECT id, (SELECT max(nspname) FROM pg_namespace WHERE nspname LIKE 'settee%') FROM account"
  assert.deepEqual((await pool.query(left)).rows, [{ id: 1, max: null }])
  // The server quotes the name of a user whose login it refuses.
  assert.match(await check([`postgres://hush:hush@${host}:${port}/x`]), /user "\*\*\*".* exit 1$/)
  assert.doesNotMatch(await check(['postgres://ada:1/hush@host/x']), /hush|exit 0/)
})

test('PostgreSQL: every form works in XA mode', async (t) => {
  const server = await startPostgres()
  t.after(() => server.stop())
  const printed = await check([server.url, '--mode=xa'])
  t.diagnostic(printed)
  assert.match(printed, /XA: \d{2,} forms commit.* XA works exit 0$/)
})

test('MySQL or MariaDB: every form works in XA mode', async (t) => {
  const server = await startMysqlFamily({
    args: mysqlFlavour() === 'mysql' ? managedServiceArguments : [],
  })
  t.after(() => server.stop())
  const url = `mysql://${server.user}:${server.password}@${server.host}:${server.port}/mysql`
  const printed = await check([url, '--mode', 'xa'])
  t.diagnostic(printed)
  assert.match(printed, /XA: \d{2,} forms commit.* (?:MySQL|MariaDB) \S+: XA works exit 0$/)
  const connection = await createConnection(url)
  const [left] = await connection
    .query("SHOW DATABASES LIKE 'settee%'")
    .finally(() => connection.end())
  assert.deepEqual(left, [])
})
