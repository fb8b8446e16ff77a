/** A locking read that scans a table waits for the rows of other sessions, and can deadlock with them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

for (const [columns, insert] of [
  ['id INT PRIMARY KEY', '(id) VALUES (1), (2)'],
  ['id INT PRIMARY KEY', '(id) VALUES (1), (2), (3), (4), (5), (6)'],
  ['id INT AUTO_INCREMENT PRIMARY KEY', '(kind) VALUES (1), (2), (3), (4), (5), (6)'],
]) {
  test(`with ${columns}, INSERT ${insert} and its rollback do not wait for another row of a small table`, async (t) => {
    const db = await openSchemaCase(t, `CREATE TABLE entry (${columns}, kind INT, KEY (kind))`)
    const other = await db.plain.getConnection()
    await other.query('BEGIN; INSERT INTO entry (id) VALUES (100)')
    try {
      await db.rollBack(await db.begin(`INSERT INTO entry ${insert}`))
    } finally {
      await other.query('COMMIT')
      other.release()
    }
    assert.deepEqual(await db.rows('SELECT id FROM entry'), [[100]])
  })
}

test('the rollback of a large INSERT deletes its rows and no others', async (t) => {
  const db = await openSchemaCase(t, 'CREATE TABLE entry (id INT PRIMARY KEY)')
  await db.plain.query('INSERT INTO entry VALUES (101)')
  const rows = Array.from({ length: 150 }, (_, index) => `(${2 * index})`)
  await db.rollBack(await db.begin(`INSERT INTO entry VALUES ${rows.join(', ')}`))
  assert.deepEqual(await db.rows('SELECT id FROM entry'), [[101]])
})
