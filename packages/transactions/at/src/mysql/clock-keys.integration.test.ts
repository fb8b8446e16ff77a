import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

for (const [type, partitionBy] of [
  ['DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP', 'TO_DAYS(at)'],
  ['DATETIME(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6)', 'TO_DAYS(at)'],
  ['TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3)', 'FLOOR(UNIX_TIMESTAMP(at))'],
  ['DATE NOT NULL DEFAULT (CURRENT_DATE)', 'TO_DAYS(at)'],
]) {
  test(`an INSERT may omit the key column ${type}`, async (t) => {
    const db = await openSchemaCase(
      t,
      `CREATE TABLE event (id INT AUTO_INCREMENT, at ${type}, n INT, PRIMARY KEY (id, at))
      PARTITION BY RANGE (${partitionBy}) (PARTITION p0 VALUES LESS THAN (738000), PARTITION p1 VALUES LESS THAN MAXVALUE);
      INSERT INTO event VALUES (1, '2020-01-01', 0)`,
      { respectGlobalLocks: true },
    )
    await db.begin("SET time_zone = '+08:00'")
    const before = await db.dump()
    for (const [sql, count] of [
      ['INSERT INTO event (n) VALUES (1), (2)', 2],
      ['INSERT INTO event VALUES (NULL, DEFAULT, 1), (NULL, CURDATE(), 2)', 2],
      ['INSERT INTO event (n) SELECT n FROM event', 1],
      ['INSERT INTO event (id, n) VALUES (1, 1), (500, 2)', 2],
      ['INSERT INTO event (id, n) VALUES (1, 1), (1, 2) ON DUPLICATE KEY UPDATE n = 3', 1],
      ['REPLACE INTO event (id, n) VALUES (1, 1)', 1],
    ] as const) {
      const xid = await db.begin(sql)
      assert.deepEqual(await db.rows('SELECT COUNT(*) FROM event'), [[1 + count]], sql)
      await db.rollBack(xid)
      assert.deepEqual(await db.dump(), before, sql)
    }
    await db.pool.query('INSERT INTO event (id, n) VALUES (600, 0)')
    await assert.rejects(db.begin('INSERT INTO event (id) VALUES (7), (7)'), { errno: 1062 })
    await db.begin('SET @time = NOW(6)', 'INSERT INTO event (n) VALUES (NOW(6) > @time)')
    assert.deepEqual(await db.rows('SELECT n FROM event WHERE id > 600'), [[1]])
  })
}
