import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

for (const assignment of ['n = 1', 'n = n']) {
  test(`an upsert with ${assignment} does not take another session's row for its own`, async (t) => {
    const db = await openSchemaCase(
      t,
      `CREATE TABLE card (id INT PRIMARY KEY, code INT UNIQUE, n INT);
      INSERT INTO card VALUES (1, 1, 0), (2, 2, 0);
      CREATE TRIGGER pause BEFORE INSERT ON card FOR EACH ROW DO GET_LOCK(DATABASE(), 30)`,
    )
    const other = await db.plain.getConnection()
    await other.query('DO GET_LOCK(DATABASE(), 0)')
    const upserting = db.begin(
      'SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED',
      `INSERT INTO card VALUES (1, 5, 0) ON DUPLICATE KEY UPDATE ${assignment}`,
    )
    const waiting =
      "SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND STATE = 'User lock'"
    await until(async () => (await db.rows(waiting)).length > 0)
    await other.query('UPDATE card SET code = 5 WHERE id = 2; DO RELEASE_LOCK(DATABASE())')
    await upserting.then(
      (xid) => db.rollBack(xid),
      (error) => assert.equal(error.code, 'SETTEE_TX_LOCK_CONFLICT'),
    )
    assert.deepEqual(await db.rows('SELECT * FROM card ORDER BY id'), [
      [1, 1, 0],
      [2, 5, 0],
    ])
  })
}

const keep = 'INSERT INTO card VALUES (1, 0) ON DUPLICATE KEY UPDATE n = n'
const readCommitted = 'TRANSACTION ISOLATION LEVEL READ COMMITTED'

for (const [setting, sql] of [
  [`SET SESSION ${readCommitted}`, keep],
  [`SET ${readCommitted}`, keep],
  [`SET SESSION ${readCommitted}`, 'REPLACE INTO card VALUES (1, 0)'],
]) {
  test(`a row that is inserted just before an upsert survives: ${setting}; ${sql}`, async (t) => {
    const db = await openSchemaCase(
      t,
      `CREATE TABLE card (id INT PRIMARY KEY, n INT);
      CREATE TRIGGER pause BEFORE INSERT ON card FOR EACH ROW DO GET_LOCK(DATABASE(), 30)`,
    )
    const other = await db.plain.getConnection()
    await other.query('DO GET_LOCK(DATABASE(), 0)')
    const refused = assert.rejects(db.begin(setting, 'BEGIN', sql), {
      code: 'SETTEE_TX_LOCK_CONFLICT',
    })
    const waiting =
      "SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND STATE = 'User lock'"
    await until(async () => (await db.rows(waiting)).length > 0)
    await other.query('INSERT INTO card VALUES (1, 0); DO RELEASE_ALL_LOCKS()')
    await refused
    assert.deepEqual(await db.rows('SELECT * FROM card'), [[1, 0]])
  })
}

test('an upsert may insert a key that its local transaction has deleted', async (t) => {
  const db = await openSchemaCase(
    t,
    'CREATE TABLE card (id INT PRIMARY KEY, n INT); INSERT INTO card VALUES (1, 7)',
  )
  const remove = 'DELETE FROM card WHERE id = 1'
  await db.rollBack(await db.begin(`SET SESSION ${readCommitted}`, 'BEGIN', remove, keep, 'COMMIT'))
  await db.assertUndone(`${remove}; ${keep}`)
  assert.deepEqual(await db.rows('SELECT * FROM card'), [[1, 7]])
})
