import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import mysql from 'mysql2'
import { until } from '@settee/test-support/until'
import { BranchStatus, repairChoices, type DirtyRows } from '@settee/tx/internal/resource'
import { checkRepairOfChangedRows, walletSchema } from '../../test/support/repair-cases.ts'
import { createFixture, type Fixture } from '../../test/support/mysql/fixture.ts'
import { isMariadb, shareTestMysql, type TestMysql } from '@settee/test-support/mysql'

const schema = String.raw`
CREATE TABLE item (id INT PRIMARY KEY, name VARCHAR(20) UNIQUE, price DECIMAL(10, 2), is_open BIT(1),
  photo BLOB, made DATETIME(3));
INSERT INTO item VALUES (1, 'A''n\\n', 1.10, 1, X'00ff27', '2024-02-29 01:02:03.004'),
  (2, 'Bo', 2, 0, NULL, NULL);
CREATE TABLE crate (id INT PRIMARY KEY);
CREATE TABLE part (crate INT, FOREIGN KEY (crate) REFERENCES crate (id) ON DELETE CASCADE);
`
const allNull = 'name = NULL, price = NULL, is_open = NULL, photo = NULL, made = NULL'
const allNew = `name = CONCAT(name, '2'), price = -7, is_open = 0, photo = 'x', made = NOW(3)`

let server: TestMysql
before(async () => {
  server = await shareTestMysql()
})
after(() => server.stop())

/** Rolls back a change that conflicts with a later change from outside. */
async function makeDirty(context: TestContext, inside: string, outside: string) {
  const fixture = await createFixture(server, schema)
  context.after(() => fixture.close())
  const { coordinator, plain, pool, resource } = fixture
  const untouched = await rowsOf(fixture)
  const { xid } = await coordinator.run(() => pool.query(inside))
  const changed = await rowsOf(fixture)
  await plain.query(outside)
  const { branchId } = coordinator.branchesOf(xid)[0]!
  // The altered table is detected only by the first attempt.
  await resource.rollbackBranch(xid, branchId).catch(() => resource.rollbackBranch(xid, branchId))
  const report = coordinator.reports.at(-1)!
  assert.equal(report.status, BranchStatus.PhaseTwo_RollbackFailed_Unretryable)
  const { dirty } = JSON.parse(report.applicationData) as { dirty: DirtyRows }
  return {
    fixture,
    dirty,
    xid,
    branchId,
    states: { before: untouched[0], after: changed[0], now: (await rowsOf(fixture))[0] },
    other: untouched[1],
    decide: (choice: (typeof repairChoices)[number]) =>
      resource.rollbackBranch(xid, branchId, choice),
  }
}

/** The first row, undefined when it is gone, and the second. */
async function rowsOf(fixture: Fixture): Promise<readonly unknown[]> {
  const [first] = await fixture.rows('SELECT * FROM item WHERE id = 1')
  const [second] = await fixture.rows('SELECT * FROM item WHERE id = 2')
  return [first, second]
}

for (const [inside, outside] of [
  [`UPDATE item SET ${allNew}`, `UPDATE item SET ${allNull} WHERE id = 1`],
  [`UPDATE item SET ${allNull}`, `UPDATE item SET ${allNew} WHERE id = 1`],
  [`UPDATE item SET ${allNew}`, 'DELETE FROM item WHERE id = 1'],
  ['DELETE FROM item', `INSERT INTO item SET id = 1, ${allNew}`],
] as const) {
  for (const choice of repairChoices) {
    test(`${inside}, then ${outside}: an operator chooses ${choice}`, async (context) => {
      const { fixture, dirty, states, other, decide } = await makeDirty(context, inside, outside)
      assert.equal(dirty.rows.length, 1)
      const sql = dirty.rows[0]!.sql[choice]
      if (sql !== '') {
        await fixture.plain.query(`CREATE TABLE kept AS SELECT * FROM item WHERE id = 1; ${sql}`)
        assert.deepEqual((await rowsOf(fixture))[0], states[choice], 'the SQL that is shown')
        await fixture.plain.query('REPLACE INTO item SELECT * FROM kept')
        if (states.now === undefined) await fixture.plain.query('DELETE FROM item WHERE id = 1')
      }
      assert.equal(await decide(choice), BranchStatus.PhaseTwo_Rollbacked)
      assert.deepEqual(await rowsOf(fixture), [states[choice], other])
      assert.equal(await fixture.undoCount(), 0)
    })
  }
}

for (const [reason, inside, outside] of [
  [/dropped or altered/, 'UPDATE item SET price = 5', 'ALTER TABLE item DROP price'],
  [
    /dropped or altered/,
    'UPDATE item SET price = 5',
    'DROP TABLE item; CREATE TABLE item (id INT)',
  ],
  [/part.* now reference its rows/, 'INSERT INTO crate VALUES (3)', 'INSERT INTO part VALUES (3)'],
  [
    /taken its unique/,
    `UPDATE item SET name = 'x' WHERE id = 2`,
    `INSERT INTO item SET id = 3, name = 'Bo'`,
  ],
  [/too long/, `UPDATE item SET name = id`, 'ALTER TABLE item MODIFY name VARCHAR(1)'],
  [/undo log/, 'UPDATE item SET price = 5', `UPDATE undo_log SET rollback_info = '{'`],
] as const) {
  test(`the report contains ${reason.source} after ${outside}`, async (context) => {
    const { fixture, dirty, decide } = await makeDirty(context, inside, outside)
    assert.match(dirty.message, reason)
    const dump = (): Promise<unknown> =>
      Promise.all([fixture.rows('SELECT * FROM item'), fixture.rows('SELECT * FROM part')])
    const rows = await dump()
    assert.equal(await decide('now'), BranchStatus.PhaseTwo_Rollbacked)
    assert.deepEqual(await dump(), rows)
  })
}

test('a deleted row is not restored from a partial image', async (context) => {
  const [inside, outside] = ['UPDATE item SET price = 5', 'DELETE FROM item WHERE id = 1']
  const { fixture, dirty, other, decide } = await makeDirty(context, inside, outside)
  assert.deepEqual(dirty.rows[0]!.sql, { before: '', after: '', now: '' })
  for (const choice of ['before', 'after'] as const) {
    assert.equal(await decide(choice), BranchStatus.PhaseTwo_RollbackFailed_Unretryable)
    assert.match(
      fixture.coordinator.reports.at(-1)!.applicationData,
      /insert the complete row manually/,
    )
  }
  assert.equal(await decide('now'), BranchStatus.PhaseTwo_Rollbacked)
  assert.deepEqual(await rowsOf(fixture), [undefined, other])
})

test('rows that start to reference inserted rows during the undo are kept', async (context) => {
  const fixture = await createFixture(server, schema)
  context.after(() => fixture.close())
  const { coordinator, plain, pool } = fixture
  const { xid } = await coordinator.run(async () => {
    const connection = await pool.getConnection()
    await connection.beginTransaction()
    await connection.query('INSERT INTO crate VALUES (3)')
    await connection.query('INSERT INTO crate VALUES (4)')
    await connection.commit()
    connection.release()
  })
  const other = await plain.getConnection()
  await other.beginTransaction()
  await other.query('INSERT INTO part VALUES (3)')
  const rollback = coordinator.rollback(xid)
  const waiting =
    'SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND ' +
    `${isMariadb ? 'TIME_MS > 100' : 'TIME > 1'} AND ` +
    "INFO LIKE 'SELECT%`crate`%IN (3)%FOR UPDATE'"
  await until(async () => (await fixture.rows(waiting)).length > 0)
  await other.commit()
  other.release()
  await rollback
  assert.deepEqual(await fixture.rows('SELECT * FROM part'), [[3]])
})

test('a repair overwrites only the values that the operator has seen', async (context) => {
  const fixture = await createFixture(server, walletSchema)
  context.after(() => fixture.close())
  const { coordinator, plain, pool, resource } = fixture
  await checkRepairOfChangedRows({
    resource,
    reports: coordinator.reports,
    run: (sql) => plain.query(sql),
    read: async () =>
      Number((await fixture.rows('SELECT money FROM wallet WHERE id = 1')).flat()[0]),
    async rollBack(inside, outside) {
      const { xid } = await coordinator.run(async () => {
        const connection = await pool.getConnection()
        await connection.beginTransaction()
        for (const statement of inside) await connection.query(statement)
        await connection.commit()
        connection.release()
      })
      await plain.query(outside)
      await coordinator.rollback(xid)
      return xid
    },
  })
})

test('under READ COMMITTED, nobody inserts a row between the check of a repair and its write', async (context) => {
  const outside = `INSERT INTO item SET id = 1, name = 'Cy'`
  const { fixture, dirty, xid, branchId } = await makeDirty(context, 'DELETE FROM item', outside)
  const { plain, resource } = fixture
  const other = await plain.getConnection()
  await other.query('DO GET_LOCK(DATABASE(), 0); SET innodb_lock_wait_timeout = 1')
  // Pooled connections share this base class with plain ones.
  const prototype = Object.getPrototypeOf(mysql.Connection.prototype)
  const { addCommand } = prototype
  const configured = new WeakSet()
  // The repair pauses after its check, until `other` releases the named lock.
  context.mock.method(prototype, 'addCommand', function (command) {
    if (command.sql !== undefined && !configured.has(this)) {
      configured.add(this)
      this.query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED', () => {})
    }
    addCommand.call(this, command)
    if (command.sql === 'ROLLBACK TO SAVEPOINT settee_preview')
      this.query('DO GET_LOCK(DATABASE(), 30)', () => {})
    return command
  })
  const data = JSON.stringify({ repair: { choice: 'before', digest: dirty.digest } })
  const repair = resource.rollbackBranch(xid, branchId, 'before', data)
  const paused = `SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND INFO LIKE 'DO GET_LOCK%'`
  await until(async () => (await fixture.rows(paused)).length > 0)
  const errno = await other.query(`INSERT INTO item SET id = 2, name = 'Di'`).then(
    () => undefined,
    (error) => error.errno,
  )
  await other.query('DO RELEASE_LOCK(DATABASE())')
  other.release()
  assert.equal(await repair, BranchStatus.PhaseTwo_Rollbacked)
  assert.equal(errno, 1205, 'the insert waits for the repair')
})
