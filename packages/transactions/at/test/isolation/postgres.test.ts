import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { sharePostgres, uniqueDatabaseName } from '@settee/databases/shared'
import pg from 'pg'
import postgres from 'postgres'
import { testAfterCommit } from './after-commit.ts'
import { byHand, conflict, elsewhere, openBank } from './bank.ts'
import { lockingCases, testDialect, testReads } from './reads.ts'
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
testWaits('pg', openPg)
testRepetitions('pg', openPg)
testAfterCommit('pg', openPg)
testReads('postgres', openPostgresJs)
testWaits('postgres', openPostgresJs)
testRepetitions('postgres', openPostgresJs)
testAfterCommit('postgres', openPostgresJs)
testDialect('pg', openPg, {
  ...lockingCases,
  'a batch that has skipped a row': [
    [],
    'INSERT INTO entry VALUES (9, 1, 1)',
    'INSERT INTO entry VALUES (8, 1, 1), (9, 1, 1) ON CONFLICT DO NOTHING',
  ],
  'a read of a table whose name begins like those of the catalog': [
    ['CREATE TABLE pg_payment AS SELECT 1 AS id', 'ALTER TABLE pg_payment ADD PRIMARY KEY (id)'],
    'DELETE FROM pg_payment',
    'SELECT * FROM pg_payment',
  ],
  'a read by a key that a cast shortens': [
    ['CREATE TABLE code (id text PRIMARY KEY)'],
    "INSERT INTO code VALUES ('abc')",
    "SELECT count(*) FROM code WHERE id = 'abcd'::varchar(3)",
  ],
  'a read of a table that has another key in another schema': [
    [
      'CREATE SCHEMA tenant',
      'CREATE TABLE tenant.card (id int, code int PRIMARY KEY)',
      'CREATE TABLE card (id int PRIMARY KEY, code int)',
    ],
    'INSERT INTO tenant.card VALUES (1, 7)',
    async (bank) => {
      await bank.query('SELECT * FROM card WHERE id = 1')
      await bank.transaction(async (query) => {
        await query('SET LOCAL search_path = tenant')
        await query('SELECT * FROM card WHERE id = 1')
      })
    },
  ],
})

test('two addresses of one database share their locks and their read checks', async () => {
  await using bank = await openBank(openPg)
  await bank.reset()
  const other = at(bank.tx, new pg.Pool({ ...login, host: 'localhost' }), { lockWaitMs: 200 })
  const debit = () => other.query('UPDATE account SET money = money - 1 WHERE id = 1')
  try {
    const holder = await bank.hold('UPDATE account SET money = 1000 WHERE id = 1')
    await assert.rejects(bank.tx.run({ name: 'debit' }, debit), conflict)
    await assert.rejects(elsewhere(debit), conflict)
    const payout = bank.tx.run({ name: 'payout' }, async () => {
      await other.query('SELECT money FROM account WHERE id = 1')
      await holder.rollBack()
    })
    await assert.rejects(payout, conflict)
    await bank.tx.run({ name: 'debit' }, debit)
    assert.deepEqual(await bank.money(), [99, 100, 100])
  } finally {
    await other.end()
  }
})
