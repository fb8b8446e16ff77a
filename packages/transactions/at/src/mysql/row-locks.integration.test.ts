/** A locking read that scans a table waits for the rows of other sessions, and can deadlock with them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

for (const [columns, insert] of [
  ['id INT PRIMARY KEY', '(id) VALUES (1), (2)'],
  ['id INT PRIMARY KEY', '(id) VALUES (1), (2), (3), (4), (5), (6)'],
  ['id INT AUTO_INCREMENT PRIMARY KEY', '(kind) VALUES (1), (2), (3), (4), (5), (6)'],
]) {
  test(`with ${columns}, INSERT ${insert} does not wait for another row of a small table`, async (t) => {
    const db = await openSchemaCase(t, `CREATE TABLE entry (${columns}, kind INT, KEY (kind))`)
    const other = await db.plain.getConnection()
    await other.query('BEGIN; INSERT INTO entry (id) VALUES (100)')
    const xid = await db.begin(`INSERT INTO entry ${insert}`).finally(() => other.query('COMMIT'))
    other.release()
    await db.rollBack(xid)
    assert.deepEqual(await db.rows('SELECT id FROM entry'), [[100]])
  })
}
