/** What only MySQL has, on a server with the settings of managed services and as a plain user. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { managedServiceArguments, startMysql } from '@settee/databases/mysql'
import { until } from '@settee/test-support/until'
import { BranchStatus } from '@settee/tx/internal/resource'
import type { ResultSetHeader } from 'mysql2/promise'
import { createFixture, isRefused, type Fixture } from '../../test/support/mysql/fixture.ts'
import { withConnections } from '@settee/test-support/mysql'
import { mysqlUndoLogDdl } from './undo-table.ts'

const args = [...managedServiceArguments, '--max-allowed-packet=256K']
const server = await withConnections(await startMysql({ args }))
after(() => server.stop())
const root = await server.connect()
const user = { user: 'app', password: 'hush-hush', allowPublicKeyRetrieval: true }
await root.query('CREATE USER app IDENTIFIED WITH caching_sha2_password BY ?', [user.password])
await root.query('GRANT SELECT, INSERT, UPDATE, DELETE, TRIGGER ON `at%`.* TO app')

async function open(t: TestContext, schema: string): Promise<Fixture> {
  const fixture = await createFixture(server, schema, { poolOptions: user })
  t.after(() => fixture.close())
  return fixture
}

async function rollBack({ coordinator }: Fixture, xid: string): Promise<void> {
  const statuses = new Set(await coordinator.rollback(xid))
  assert.deepEqual([...statuses], [BranchStatus.PhaseTwo_Rollbacked])
}

async function assertUndone(fixture: Fixture, view: string, ...changes: string[]): Promise<void> {
  const start = await fixture.rows(view)
  const { xid } = await fixture.coordinator.run(async () => {
    for (const sql of changes) await fixture.pool.query(sql)
  })
  assert.notDeepEqual(await fixture.rows(view), start)
  await rollBack(fixture, xid)
  assert.deepEqual(await fixture.rows(view), start)
}

const invoices = `CREATE TABLE invoice (id INT PRIMARY KEY, detail JSON);
  INSERT INTO invoice VALUES (1, JSON_ARRAY(1.5, 12345678901234567.89, 9072.346313923921e0)),
    (2, JSON_ARRAY(DATE'2024-02-29', X'FF', 5000000000)), (3, NULL), (4, 'null')`
const invoiceView = `SELECT id, CAST(detail AS CHAR), JSON_TYPE(detail->'$[0]'),
  JSON_TYPE(detail->'$[1]'), JSON_TYPE(detail->'$[2]') FROM invoice`

for (const sql of [
  'DELETE FROM invoice',
  "UPDATE invoice SET detail = JSON_SET(detail, '$[0]', 2.50) WHERE id = 1",
  "REPLACE INTO invoice VALUES (1, '{}'), (2, NULL)",
  "INSERT INTO invoice VALUES (2, '1') AS new ON DUPLICATE KEY UPDATE detail = new.detail",
]) {
  test(`the scalars of JSON come back with their types after ${sql}`, async (t) => {
    await assertUndone(await open(t, invoices), invoiceView, sql, 'DELETE FROM invoice')
  })
}

test('a change of the type of a scalar is undone, or noticed as made by another session', async (t) => {
  const fixture = await open(t, invoices)
  // MySQL skips an UPDATE whose values all compare equal to the old ones, so n changes too.
  const set = (value: string, n: number) =>
    `UPDATE invoice SET detail = JSON_ARRAY(${value}), n = ${n} WHERE id = 1`
  await fixture.plain.query('ALTER TABLE invoice ADD n INT DEFAULT 0')
  await fixture.plain.query(set('1.5', 1))
  await assertUndone(fixture, invoiceView, set('1.5e0', 2))
  const { xid } = await fixture.coordinator.run(() => fixture.pool.query(set('2.5', 3)))
  await fixture.plain.query(set('2.5e0', 4))
  await fixture.plain.query('UPDATE invoice SET n = 3')
  await fixture.coordinator.rollback(xid)
  assert.match(fixture.dirty[0]!.error.message, /its rows were changed since/)
})

test('an undo log without the types, as earlier releases wrote it, keeps the digits', async (t) => {
  const fixture = await open(t, invoices)
  const view = 'SELECT CAST(detail AS CHAR) FROM invoice'
  const start = await fixture.rows(view)
  const { xid } = await fixture.coordinator.run(() =>
    fixture.pool.query('UPDATE invoice SET detail = JSON_ARRAY(2.50)'),
  )
  const [{ changedRows }] = await fixture.plain
    .query<ResultSetHeader>(`UPDATE undo_log SET rollback_info =
    REGEXP_REPLACE(CONVERT(rollback_info USING utf8mb4), ',"setteeJsonTypes":"[^"]*"', '')`)
  assert.equal(changedRows, 1)
  await rollBack(fixture, xid)
  assert.deepEqual(await fixture.rows(view), start)
})

test('JSON that could not be written back is refused', async (t) => {
  const fixture = await open(
    t,
    `${invoices}, (5, JSON_ARRAY(TIME'99:00:00'));
    INSERT INTO invoice SELECT 6, JSON_ARRAYAGG(1.50)
      FROM JSON_TABLE(CONCAT('[', REPEAT('1,', 8000), '1]'), '$[*]' COLUMNS (n INT PATH '$')) AS t`,
  )
  const { coordinator, pool } = fixture
  const remove = (id: number) =>
    coordinator.run(() => pool.query('DELETE FROM invoice WHERE id = ?', [id]))
  await assert.rejects(remove(5), isRefused(/JSON column "detail" holds a value/))
  await assert.rejects(remove(6), isRefused(/too long to be restored/))
  assert.deepEqual(await fixture.rows('SELECT COUNT(*) FROM invoice'), [[6]])
})

test('rows that are larger than the sort buffer are changed in order', async (t) => {
  const fixture = await open(
    t,
    `CREATE TABLE task (id INT PRIMARY KEY, priority INT, payload JSON);
    CREATE TABLE step (id INT PRIMARY KEY, task INT, FOREIGN KEY (task) REFERENCES task (id) ON UPDATE CASCADE);
    INSERT INTO task VALUES (1, 2, '{}'), (2, 1, JSON_ARRAY(REPEAT('x', 50000))), (3, 3, '1')`,
  )
  await assertUndone(
    fixture,
    'SELECT id, MD5(payload) FROM task',
    'UPDATE task SET id = id, payload = JSON_ARRAY(payload) ORDER BY priority LIMIT 2',
    'DELETE FROM task ORDER BY priority LIMIT 1',
  )
})

test('generated primary keys find rows, and that of an older undo table is not the last id', async (t) => {
  const fixture = await open(
    t,
    `SET sql_generate_invisible_primary_key = ON;
    CREATE TABLE note (text VARCHAR(9)); INSERT INTO note VALUES ('a'), ('a');
    DROP TABLE undo_log;
    ${mysqlUndoLogDdl().replace('PRIMARY KEY', 'UNIQUE KEY ux_undo_log')}`,
  )
  const view = 'SELECT my_row_id, text FROM note'
  await assertUndone(fixture, view, "INSERT INTO note VALUES ('b')", 'DELETE FROM note LIMIT 1')
  const connection = await fixture.pool.getConnection()
  await connection.query('DO LAST_INSERT_ID(77)')
  await fixture.coordinator.run(() => connection.query("UPDATE note SET text = 'c'"))
  const [last] = await connection.query({ sql: 'SELECT LAST_INSERT_ID()', rowsAsArray: true })
  connection.release()
  assert.deepEqual(last, [[77]])
})

for (const level of ['READ COMMITTED', 'REPEATABLE READ', 'READ UNCOMMITTED', 'SERIALIZABLE']) {
  test(`INSERT … SELECT is undone while another session takes numbers: ${level}`, async (t) => {
    const fixture = await open(t, 'CREATE TABLE line (id INT AUTO_INCREMENT PRIMARY KEY, n INT)')
    const connection = await fixture.pool.getConnection()
    t.after(() => connection.destroy())
    await connection.query(`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`)
    const other = await server.connect({ database: fixture.database })
    await other.query("DO GET_LOCK('second row', 0)")
    // The statement stops before its second row. The search for its keys does not compute n.
    const running = fixture.coordinator.run(() =>
      connection.query(`INSERT INTO line (n) SELECT IF(v = 2, GET_LOCK('second row', 600) + 1, v)
        FROM JSON_TABLE('[1, 2, 3]', '$[*]' COLUMNS (v INT PATH '$')) AS list`),
    )
    const waiting = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'"
    await until(async () => (await fixture.rows(waiting)).length > 0)
    await other.query('INSERT INTO line (n) VALUES (0)')
    await other.query("DO RELEASE_LOCK('second row')")
    const { xid } = await running
    assert.deepEqual((await fixture.rows('SELECT n FROM line ORDER BY id')).flat(), [1, 0, 2, 3])
    await rollBack(fixture, xid)
    assert.deepEqual(await fixture.rows('SELECT * FROM line'), [[2, 0]])
  })
}
