import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

const [off, on] = ['SET foreign_key_checks = 0', 'SET foreign_key_checks = 1']

const schemaWith = (action: string): string => `
CREATE TABLE parent (id INT PRIMARY KEY, code INT UNIQUE);
CREATE TABLE other (id INT PRIMARY KEY);
CREATE TABLE child (id INT PRIMARY KEY, code INT, other INT,
  FOREIGN KEY (code) REFERENCES parent (code) ${action}, FOREIGN KEY (other) REFERENCES other (id));
INSERT INTO parent VALUES (1, 1), (3, 3); INSERT INTO other VALUES (1);
${off}; INSERT INTO child VALUES (1, 1, NULL), (9, 9, 1); ${on}`

for (const action of ['', 'ON DELETE CASCADE ON UPDATE CASCADE']) {
  test(`an undo brings back the orphans that existed before ${action}`, async (t) => {
    const db = await openSchemaCase(t, schemaWith(action))
    const addChild = 'INSERT INTO child VALUES (2, 2, NULL)'
    for (const statements of [
      [off, addChild, 'INSERT INTO parent VALUES (2, 2)', on],
      [off, 'DELETE FROM parent', 'DELETE FROM child WHERE id = 1', on],
      [off, 'UPDATE child SET code = 7', 'UPDATE parent SET code = 7 WHERE id = 1', on],
      [off, 'REPLACE INTO parent VALUES (5, 1)', 'REPLACE INTO child VALUES (9, 8, NULL)', on],
      ['UPDATE child SET code = 3'],
      ['INSERT INTO child (id) VALUES (9) ON DUPLICATE KEY UPDATE code = NULL'],
      [off, addChild, on, 'UPDATE child SET code = 1 WHERE id = 2'],
    ]) {
      await t.test(statements.join('; '), async () => {
        await db.assertUndone(...statements)
        const before = await db.dump()
        await db.rollBack(await db.begin('BEGIN', ...statements, 'COMMIT'))
        assert.deepEqual(await db.dump(), before)
      })
    }
  })
}

test('an undo creates no orphan that did not exist before', async (t) => {
  const db = await openSchemaCase(t, schemaWith(''))
  for (const [statements, write, reason] of [
    [['UPDATE child SET code = 3 WHERE id = 1'], 'DELETE FROM parent WHERE id = 1', /foreign key/],
    [
      ['UPDATE child SET code = 3, other = NULL WHERE id = 9'],
      'DELETE FROM other',
      /no longer exist/,
    ],
    [
      [off, 'INSERT INTO parent VALUES (4, 4)'],
      'INSERT INTO child VALUES (4, 4, NULL)',
      /foreign key/,
    ],
  ] as const) {
    const xid = await db.begin(...statements)
    await db.plain.query(write)
    await db.assertDirty(xid, reason)
    db.coordinator.clear()
  }
})
