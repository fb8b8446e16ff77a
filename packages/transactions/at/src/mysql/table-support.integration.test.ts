import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createOwnConnections, interceptMysql, withSession } from '@settee/drivers/internal/mysql'
import { systemClock } from '@settee/kit/internal'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'
import { listMysqlTables } from './table-support.ts'

const schema = `
CREATE TABLE audited (id INT PRIMARY KEY, n INT);
CREATE TABLE parent (id INT PRIMARY KEY, n INT);
CREATE TABLE keyless (id INT, n INT, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE);
CREATE TABLE tree (id INT NOT NULL UNIQUE, n INT, FOREIGN KEY (n) REFERENCES tree (id) ON DELETE CASCADE);
CREATE TRIGGER audit AFTER UPDATE ON audited FOR EACH ROW INSERT INTO keyless VALUES (NULL, 1);
CREATE TRIGGER keep BEFORE UPDATE ON parent FOR EACH ROW SET NEW.n = ABS(NEW.n);
INSERT INTO audited VALUES (1, NULL); INSERT INTO parent VALUES (1, NULL);
INSERT INTO keyless VALUES (1, NULL); INSERT INTO tree VALUES (1, NULL)`

test('the list of tables says what AT mode then does', async (t) => {
  const db = await openSchemaCase(t, schema)
  const source = interceptMysql(db.plain, () => assert.fail('no transaction is open'))
  const limit = { clock: systemClock, firstAnswerMs: 60_000, furtherAnswerMs: 60_000 }
  const connections = createOwnConnections(source, 1000, limit)
  t.after(() => connections.close())
  const tables = await withSession(connections, async (session) => {
    await session.run('SET SESSION TRANSACTION READ ONLY')
    return listMysqlTables(session, 'undo_log')
  })
  const cascade = `DELETE also records and locks rows of "${db.database}`
  assert.deepEqual(
    tables.map(({ table, notes }) => [table, ...notes]),
    [
      ['audited'],
      ['keyless'],
      [
        'parent',
        `${cascade}.keyless"`,
        'the trigger "keep" may set "n" again in a rollback',
        'UPDATE is refused for rows whose undo a trigger would make fail',
      ],
      ['tree', 'the unique key "id" identifies its rows', `${cascade}.tree"`],
    ],
  )
  for (const { table, ...verdicts } of tables) {
    for (const [verdict, sql] of [
      [verdicts.insert, `INSERT INTO ${table} VALUES (2, NULL)`],
      [verdicts.update, `UPDATE ${table} SET n = 1`],
      [verdicts.delete, `DELETE FROM ${table}`],
    ] as const) {
      if (verdict.isUndone) await db.assertUndone(sql)
      else await db.assertRefused(sql, new RegExp(`${verdict.reason}; ${verdict.remedy}$`))
    }
  }
})
