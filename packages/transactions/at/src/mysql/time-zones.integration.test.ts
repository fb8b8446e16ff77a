import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startTestMysql } from '@settee/test-support/mysql'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

const schema = `
CREATE TABLE visit (id INT PRIMARY KEY, at TIMESTAMP NULL, n INT, day DATE AS (DATE(at)) STORED);
CREATE TABLE daily (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) VIRTUAL, UNIQUE (day));
CREATE TABLE checked (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE, CHECK (day = DATE(at)));
CREATE TABLE derived (id INT PRIMARY KEY, at TIMESTAMP(3) NULL, n INT, hour INT);
CREATE TRIGGER on_insert BEFORE INSERT ON derived FOR EACH ROW SET NEW.hour = HOUR(NEW.at);
CREATE TRIGGER on_update BEFORE UPDATE ON derived FOR EACH ROW SET NEW.hour = HOUR(NEW.at)`

const fill = `
INSERT INTO visit (id, at) VALUES (1, '2020-01-02 00:30'), (2, '2020-07-02 00:30'), (3, '2020-01-02 23:30');
INSERT INTO daily (id, at) VALUES (1, '2020-01-02 00:30'), (2, '2020-01-01 23:30');
INSERT INTO checked SELECT id, at, day FROM visit; INSERT INTO derived (id, at) SELECT id, at FROM visit`

/** UTC+1, and UTC+2 from 29 March to 25 October 2020. */
const summerTime = `
INSERT INTO mysql.time_zone VALUES (9000, 'N'); INSERT INTO mysql.time_zone_name VALUES ('Test/Summer', 9000);
INSERT INTO mysql.time_zone_transition_type VALUES (9000, 0, 3600, 0, 'W'), (9000, 1, 7200, 1, 'S');
INSERT INTO mysql.time_zone_transition VALUES (9000, 1585443600, 1), (9000, 1603587600, 0)`

test('an undo writes rows in the time zone of its statement', async (t) => {
  const db = await openSchemaCase(t, `${schema}; ${summerTime}`, {}, () =>
    startTestMysql({ args: ['--default-time-zone=+08:00'] }),
  )
  const tables = ['visit', 'daily', 'checked', 'derived']
  const clear = tables.map((name) => `DELETE FROM ${name}`)
  const read = async (): Promise<unknown> => [
    await db.dump(),
    await db.rows('SELECT UNIX_TIMESTAMP(at) FROM derived'),
  ]
  // Both instants are 02:30 on the day on which the summer time ends.
  const repeatedHour = `SET time_zone = '+02:00'; INSERT INTO derived (id, at) VALUES (4, '2020-10-25 02:30:00.5');
    SET time_zone = '+01:00'; INSERT INTO derived (id, at) VALUES (5, '2020-10-25 02:30:00.5')`
  for (const zone of ['DEFAULT', "'-03:30'", "'Test/Summer'"]) {
    const more = zone.includes('Summer') ? `${repeatedHour};` : ''
    await db.plain.query(`SET time_zone = ${zone}; ${fill}; ${more} SET time_zone = DEFAULT`)
    const before = await read()
    const shift = ['visit', 'derived'].map((name) => `UPDATE ${name} SET at = '2021-01-01'`)
    for (const statements of [shift, clear]) {
      await db.rollBack(await db.begin(`SET time_zone = ${zone}`, ...statements))
      assert.deepEqual(await read(), before, zone)
    }
    await db.plain.query(`SET time_zone = ${zone}; ${clear.join(';')}; SET time_zone = DEFAULT`)
  }

  await db.plain.query(fill)
  await db.begin("SET time_zone = '+00:00'")
  for (const sql of ['DELETE FROM visit', 'UPDATE visit SET n = 1'])
    await db.assertRefused(sql, /generated column "day" was computed in another time zone/)
})

test('a constant default of a TIMESTAMP is no change of the table in another zone', async (t) => {
  const db = await openSchemaCase(
    t,
    `CREATE TABLE loan (id INT PRIMARY KEY, n INT, due TIMESTAMP NULL DEFAULT '2020-01-01 12:00:00',
      paid TIMESTAMP(3) NOT NULL DEFAULT '2020-01-01 12:00:00.5'); INSERT INTO loan (id) VALUES (1)`,
  )
  const before = await db.dump()
  for (const zone of ["'+08:00'", "'-03:30'", 'DEFAULT']) {
    await db.rollBack(await db.begin(`SET time_zone = ${zone}`, 'UPDATE loan SET n = 1'))
    assert.deepEqual(await db.dump(), before, zone)
  }
})
