import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import mysql from 'mysql2/promise'
import { createMysqlResource } from './mysql-resource.ts'
import { createFixture, isRefused, type Fixture } from '../../test/support/mysql/fixture.ts'
import { shareTestMariadb } from '@settee/test-support/mariadb'
import {
  isMariadb,
  shareTestMysql,
  shareTestMysqlOnly,
  type TestMysql,
} from '@settee/test-support/mysql'

const schema = `
CREATE TABLE parent (id INT PRIMARY KEY, code INT UNIQUE, n INT);
CREATE TABLE child (
  id INT PRIMARY KEY, parent INT, code INT,
  FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE,
  FOREIGN KEY (code) REFERENCES parent (code) ON UPDATE CASCADE
);
CREATE TABLE audited (id INT PRIMARY KEY, n INT);
CREATE TRIGGER audit BEFORE UPDATE ON audited FOR EACH ROW SET NEW.n = 0;
INSERT INTO parent VALUES (1, 1, 1), (2, 2, 2);
INSERT INTO child VALUES (1, 1, 1);
INSERT INTO audited VALUES (1, 1)`

const changes = 'SELECT, INSERT, UPDATE, DELETE'

let users = 0

/** Runs `sql` as a user with `rights`, in which `db` is the database, and rolls it back. */
async function changeAs(
  server: TestMysql,
  { coordinator, database }: Fixture,
  rights: readonly string[],
  sql: string,
): Promise<void> {
  const user = `user_${process.pid}_${++users}`
  const root = await server.connect()
  await root.query(`CREATE USER ${user}@'%' IDENTIFIED BY ''`)
  for (const right of rights) {
    await root.query(`GRANT ${right.replace('db.', `${database}.`)} TO ${user}@'%'`)
  }
  const { host, port } = server
  const pool = createMysqlResource({
    pool: mysql.createPool({ host, port, user, database }),
    port: coordinator,
    register: (resource) => coordinator.add(resource),
  })
  try {
    const { xid } = await coordinator.run(() => pool.query(sql))
    await coordinator.rollback(xid)
  } finally {
    await pool.end()
  }
}

describe('a user who cannot see the whole catalog', () => {
  let server: Promise<TestMysql> | undefined
  const start = (): Promise<TestMysql> => (server ??= shareTestMysql())
  after(async () => (await server)?.stop())

  const ofTable = [
    `${changes}${isMariadb ? '' : ', TRIGGER'} ON db.parent`,
    `${changes} ON db.undo_log`,
  ]

  test('a foreign key of a hidden table is not assumed to be absent', async () => {
    const fixture = await createFixture(await start(), schema)
    for (const sql of [
      'DELETE FROM parent WHERE id = 1',
      'REPLACE INTO parent VALUES (1, 1, 5)',
      'UPDATE parent SET code = 9 WHERE id = 1',
    ]) {
      const isHidden = isRefused(/this user cannot see; grant the user the REFERENCES privilege on/)
      await assert.rejects(changeAs(await start(), fixture, ofTable, sql), isHidden, sql)
      await assert.rejects(
        changeAs(await start(), fixture, [...ofTable, 'REFERENCES ON db.*'], sql),
        isRefused(/would also change rows of table ".*\.child"/),
        sql,
      )
    }
    await changeAs(await start(), fixture, ofTable, 'UPDATE parent SET n = 9 WHERE id = 1')
    const insert = 'INSERT INTO parent VALUES (3, 3, 3)'
    await assert.rejects(changeAs(await start(), fixture, ofTable, insert), isRefused(/REFERENCES/))
    assert.deepEqual(await fixture.rows('SELECT * FROM parent'), [
      [1, 1, 1],
      [2, 2, 2],
    ])
    assert.deepEqual(await fixture.rows('SELECT * FROM child'), [[1, 1, 1]])
    await fixture.close()
  })

  test('a hidden function in a trigger is not taken for a built-in function', async (t) => {
    const fixture = await createFixture(
      await start(),
      `${schema};
      CREATE FUNCTION hidden() RETURNS INT DETERMINISTIC BEGIN DELETE FROM child; RETURN 1; END;
      CREATE TRIGGER secret BEFORE INSERT ON audited FOR EACH ROW SET NEW.n = hidden();
      CREATE TRIGGER plain BEFORE UPDATE ON parent FOR EACH ROW
        SET @a = CONCAT(NOW(), UUID(), COALESCE(ROUND(1), JSON_OBJECT()), UNIX_TIMESTAMP(), ST_X(POINT(1, 1)))`,
    )
    t.after(() => fixture.close())
    for (const rights of [
      [`${changes}, TRIGGER ON db.*`],
      [`${changes}, TRIGGER, EXECUTE ON db.*`],
    ]) {
      await assert.rejects(
        changeAs(await start(), fixture, rights, 'INSERT INTO audited VALUES (2, 2)'),
        isRefused(/calls the function ".*\.hidden", which this user cannot read/),
      )
      await changeAs(await start(), fixture, rights, 'UPDATE parent SET code = code + 9')
    }
    assert.deepEqual(await fixture.rows('SELECT * FROM child'), [[1, 1, 1]])
  })

  test('an undo table without privileges is not simply reported as missing', async () => {
    const fixture = await createFixture(await start(), schema)
    const changing = changeAs(
      await start(),
      fixture,
      [`${changes} ON db.parent`],
      'UPDATE parent SET n = 9',
    )
    await assert.rejects(
      changing,
      isRefused(/or this user has no privileges on it; grant the privileges, or create/),
    )
    await fixture.close()
  })

  test('MariaDB shows triggers to every user who may change the table', async (t) => {
    const mariadb = await shareTestMariadb()
    t.after(() => mariadb.stop())
    const fixture = await createFixture(mariadb, schema)
    const rights = [`SELECT, UPDATE ON db.audited`, `${changes} ON db.undo_log`]
    const changing = changeAs(mariadb, fixture, rights, 'UPDATE audited SET n = 9')
    await assert.rejects(
      changing,
      isRefused(/its trigger "audit" cannot be read; grant the user the TRIGGER/),
    )
    await fixture.close()
  })
})

test('MySQL shows triggers only to a user with the TRIGGER privilege', async () => {
  const server = await shareTestMysqlOnly()
  const fixture = await createFixture(server, schema)
  const rights = [`${changes} ON db.*`]
  const sql = 'UPDATE parent SET n = 9'
  const isHidden = isRefused(
    /this user may not list its triggers.*; grant the user the TRIGGER privilege on/,
  )
  await assert.rejects(changeAs(server, fixture, rights, sql), isHidden)
  await changeAs(server, fixture, [...rights, 'TRIGGER ON db.parent'], sql)
  await fixture.close()
  await server.stop()
})
