import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openTestDatabase } from '../../test/support/sqlite/database.ts'

const schema = 'CREATE TABLE parent (id INTEGER PRIMARY KEY, code TEXT)'
const options = { respectGlobalLocks: true, lockWaitMs: 0 }
const conflict = { code: 'SETTEE_TX_LOCK_CONFLICT' }

test('an index and a foreign key that are created later get their locks', async (t) => {
  const { pool, coordinator } = openTestDatabase(t, schema, options)
  await pool.query(`INSERT INTO parent VALUES (1, 'a')`)
  await pool.query('CREATE UNIQUE INDEX parent_code ON parent (code)')
  await pool.query('CREATE TABLE child (id INTEGER PRIMARY KEY, a INT REFERENCES PARENT)')
  await coordinator.run(() => pool.query(`UPDATE parent SET id = 2, code = 'b'`))
  await assert.rejects(pool.query(`INSERT INTO parent VALUES (3, 'a')`), {
    ...conflict,
    message: /;parent\(code\) \[freed value\]/,
  })
  await pool.query('INSERT INTO child VALUES (1, NULL)')
  const migration = pool.transaction(async (client) => {
    await client.query('ALTER TABLE child ADD b INT REFERENCES parent (ID)')
    await client.query('UPDATE child SET b = 2')
  })
  await assert.rejects(migration, conflict)
})

test('a write outside to a child without a primary key waits for the creator of a parent', async (t) => {
  const tables = `${schema}; CREATE TABLE child (a INT REFERENCES parent); CREATE TABLE note (a INT)`
  const { pool, coordinator } = openTestDatabase(t, tables, options)
  await pool.query('INSERT INTO child VALUES (NULL)')
  await coordinator.run(() => pool.query('INSERT INTO parent (id) VALUES (77)'))
  await pool.query('INSERT INTO note VALUES (NULL)')
  await assert.rejects(
    pool.query('INSERT INTO child VALUES (77)'),
    /"child" is part of a foreign key/,
  )
})
