import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { BranchStatus } from '@settee/tx/internal/resource'
import { repairChoices } from '@settee/tx/internal/resource'
import type { DirtyRow, DirtyRows, RepairChoice } from '@settee/tx/internal/resource'
import { checkRepairOfChangedRows, walletSchema } from '../../test/support/repair-cases.ts'
import { createFixture, type Fixture } from '../../test/support/postgres/fixture.ts'
import { until } from '@settee/test-support/until'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'

const schema = `
${walletSchema}
CREATE TABLE account (id int PRIMARY KEY, owner text UNIQUE, money numeric(10,2));
CREATE TABLE crate (id int PRIMARY KEY, label text);
CREATE TABLE part (id int PRIMARY KEY, crate int REFERENCES crate ON DELETE CASCADE);
`

interface RepairCase {
  readonly title: string
  readonly inside: readonly string[]
  readonly outside: string
  readonly states: Pick<DirtyRow, 'before' | 'after' | 'now'>
  readonly sql: Readonly<Record<RepairChoice, string>>
  /** The row with id 1 after each choice. */
  readonly rows: Readonly<Record<RepairChoice, readonly unknown[] | undefined>>
}

const ann = { id: '1', owner: 'Ann', money: '100.00' }

const cases: readonly RepairCase[] = [
  {
    title: 'a row that two statements and another writer changed',
    inside: [
      `UPDATE account SET money = money - 30`,
      `UPDATE account SET owner = 'A''n\\n', money = money - 1 WHERE id = 1`,
    ],
    outside: `UPDATE account SET money = 55 WHERE id = 1`,
    states: {
      before: ann,
      after: { id: '1', owner: `A'n\\n`, money: '69.00' },
      now: { id: '1', owner: `A'n\\n`, money: '55.00' },
    },
    sql: {
      before: `UPDATE "public"."account" SET "money" = '100.00', "owner" = 'Ann' WHERE "id" = '1';`,
      after: `UPDATE "public"."account" SET "money" = '69.00' WHERE "id" = '1';`,
      now: '',
    },
    rows: {
      before: [1, 'Ann', '100.00'],
      after: [1, `A'n\\n`, '69.00'],
      now: [1, `A'n\\n`, '55.00'],
    },
  },
  {
    title: 'a deleted row whose key is taken',
    inside: [`DELETE FROM account WHERE id = 1`, `UPDATE account SET money = 0 WHERE id = 2`],
    outside: `INSERT INTO account VALUES (1, 'Cy', 5)`,
    states: { before: ann, after: undefined, now: { id: '1', owner: 'Cy', money: '5.00' } },
    sql: {
      before: `UPDATE "public"."account" SET "owner" = 'Ann', "money" = '100.00' WHERE "id" = '1';`,
      after: `DELETE FROM "public"."account" WHERE "id" = '1';`,
      now: '',
    },
    rows: { before: [1, 'Ann', '100.00'], after: undefined, now: [1, 'Cy', '5.00'] },
  },
  {
    title: 'an inserted row that was changed',
    inside: [`DELETE FROM account WHERE id = 1`, `INSERT INTO account VALUES (1, 'New', 1)`],
    outside: `UPDATE account SET money = 2 WHERE id = 1`,
    states: {
      before: ann,
      after: { id: '1', owner: 'New', money: '1.00' },
      now: { id: '1', owner: 'New', money: '2.00' },
    },
    sql: {
      before: `UPDATE "public"."account" SET "owner" = 'Ann', "money" = '100.00' WHERE "id" = '1';`,
      after: `UPDATE "public"."account" SET "money" = '1.00' WHERE "id" = '1';`,
      now: '',
    },
    rows: { before: [1, 'Ann', '100.00'], after: [1, 'New', '1.00'], now: [1, 'New', '2.00'] },
  },
]

suite('repair of dirty rows on PostgreSQL', () => {
  let server: TestPostgres
  let fixture: Fixture

  before(async () => {
    server = await shareTestPostgres()
    fixture = await createFixture(server, schema)
  })
  after(() => server.stop())

  for (const { title, inside, outside, states, sql, rows } of cases) {
    for (const choice of repairChoices) {
      test(`${title}: an operator chooses ${choice}, the other rows are rolled back`, async () => {
        const { coordinator, pool, plain, resource } = fixture
        await plain.query(
          `DELETE FROM undo_log; DELETE FROM account;
           INSERT INTO account VALUES (1, 'Ann', 100), (2, 'Bo', 100)`,
        )
        const { xid } = await coordinator.run(() =>
          pool.transaction(async (client) => {
            for (const statement of inside) await client.query(statement)
          }),
        )
        await plain.query(outside)
        await coordinator.rollback(xid)
        const report = coordinator.reports.at(-1)!
        const { dirty } = JSON.parse(report.applicationData) as { dirty: DirtyRows }
        assert.equal(dirty.rows.length, 1)
        const [row] = dirty.rows
        assert.deepEqual({ before: row!.before, after: row!.after, now: row!.now }, states)
        assert.deepEqual(row!.sql, sql)

        const status = await resource.rollbackBranch(xid, report.branchId, choice)
        assert.equal(status, BranchStatus.PhaseTwo_Rollbacked)
        const found = await plain.query({
          text: 'SELECT id, owner, money FROM account ORDER BY id',
          rowMode: 'array',
        })
        const expected = rows[choice] === undefined ? [] : [rows[choice]]
        assert.deepEqual(found.rows, [...expected, [2, 'Bo', '100.00']])
        assert.equal(await fixture.undoCount(), 0)
      })
    }
  }

  test('a row whose unique value is taken keeps its after image, if the operator chooses so', async () => {
    const { coordinator, pool, plain, resource } = fixture
    await plain.query(`DELETE FROM account; INSERT INTO account VALUES (1, 'Ann', 100)`)
    const { xid } = await coordinator.run(() => pool.query(`UPDATE account SET owner = 'An'`))
    await plain.query(`INSERT INTO account VALUES (3, 'Ann', 0)`)
    await coordinator.rollback(xid)
    const { branchId } = coordinator.reports.at(-1)!
    const refused = await resource.rollbackBranch(xid, branchId, 'before')
    assert.equal(refused, BranchStatus.PhaseTwo_RollbackFailed_Unretryable)
    const status = await resource.rollbackBranch(xid, branchId, 'after')
    assert.equal(status, BranchStatus.PhaseTwo_Rollbacked)
    const { rows } = await plain.query('SELECT owner FROM account ORDER BY id')
    assert.deepEqual(rows, [{ owner: 'An' }, { owner: 'Ann' }])
  })

  for (const outside of ['', `UPDATE crate SET label = 'heavy';`]) {
    for (const choice of repairChoices) {
      test(`rows that point at an inserted row stay: ${outside} ${choice}`, async () => {
        const { coordinator, pool, plain, resource } = fixture
        await plain.query('DELETE FROM crate')
        const { xid } = await coordinator.run(() => pool.query('INSERT INTO crate VALUES (3)'))
        await plain.query(`${outside} INSERT INTO part VALUES (1, 3)`)
        await coordinator.rollback(xid)
        const { branchId } = coordinator.reports.at(-1)!
        assert.equal(
          await resource.rollbackBranch(xid, branchId, choice),
          choice === 'before'
            ? BranchStatus.PhaseTwo_RollbackFailed_Unretryable
            : BranchStatus.PhaseTwo_Rollbacked,
        )
        assert.deepEqual(await fixture.dump('part'), [{ row: '(1,3)' }])
      })
    }
  }

  test('a deleted row is not restored from a partial image', async () => {
    const { coordinator, pool, plain, resource } = fixture
    await plain.query(`DELETE FROM account; INSERT INTO account VALUES (1, 'Ann', 100)`)
    const { xid } = await coordinator.run(() => pool.query('UPDATE account SET money = 5'))
    await plain.query('DELETE FROM account')
    await coordinator.rollback(xid)
    const { branchId, applicationData } = coordinator.reports.at(-1)!
    const { dirty } = JSON.parse(applicationData) as { dirty: DirtyRows }
    assert.deepEqual(dirty.rows[0]!.sql, { before: '', after: '', now: '' })
    for (const choice of ['before', 'after'] as const) {
      const status = await resource.rollbackBranch(xid, branchId, choice)
      assert.equal(status, BranchStatus.PhaseTwo_RollbackFailed_Unretryable)
      assert.match(coordinator.reports.at(-1)!.applicationData, /insert the complete row manually/)
    }
    const status = await resource.rollbackBranch(xid, branchId, 'now')
    assert.equal(status, BranchStatus.PhaseTwo_Rollbacked)
    assert.deepEqual(await fixture.dump('account'), [])
  })

  test('a repair overwrites only the values that the operator has seen', () => {
    const { coordinator, pool, plain, resource } = fixture
    return checkRepairOfChangedRows({
      resource,
      reports: coordinator.reports,
      run: (sql) => plain.query(sql),
      read: async () => (await plain.query('SELECT money FROM wallet WHERE id = 1')).rows[0].money,
      async rollBack(inside, outside) {
        const { xid } = await coordinator.run(() =>
          pool.transaction(async (client) => {
            for (const statement of inside) await client.query(statement)
          }),
        )
        await plain.query(outside)
        await coordinator.rollback(xid)
        return xid
      },
    })
  })

  test('a repair waits for a writer that has locked the row, and keeps its value', async () => {
    const { coordinator, pool, plain, resource } = fixture
    await plain.query(`DELETE FROM account; INSERT INTO account VALUES (1, 'Ann', 1000)`)
    const { xid } = await coordinator.run(() => pool.query('UPDATE account SET money = 990'))
    await plain.query('UPDATE account SET money = 955')
    await coordinator.rollback(xid)
    const { branchId, applicationData } = coordinator.reports.at(-1)!
    const { digest } = JSON.parse(applicationData).dirty
    const writer = await plain.connect()
    await writer.query('BEGIN; UPDATE account SET money = money + 5000')
    const data = JSON.stringify({ repair: { choice: 'before', digest } })
    const status = resource.rollbackBranch(xid, branchId, 'before', data)
    const waiting = `SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
    await until(async () => (await plain.query(waiting)).rowCount === 1)
    await writer.query('COMMIT').finally(() => writer.release())
    assert.equal(await status, BranchStatus.PhaseTwo_RollbackFailed_Unretryable)
    assert.deepEqual((await plain.query('SELECT money::int FROM account')).rows, [{ money: 5955 }])
    assert.match(coordinator.reports.at(-1)!.applicationData, /"now":\{"id":"1","money":"5955.00"/)
  })

  test('a row that is already restored, or that the branch left unchanged, needs no operator', async () => {
    const { coordinator, pool, plain } = fixture
    await plain.query(
      `DELETE FROM account; INSERT INTO account VALUES (1, 'Ann', 5), (2, 'Bo', 7), (3, 'Cy', 9)`,
    )
    const { xid } = await coordinator.run(() => pool.query('UPDATE account SET money = 9'))
    await plain.query('UPDATE account SET money = 5 WHERE id = 1')
    await plain.query('UPDATE account SET money = 8 WHERE id = 3')
    assert.deepEqual(await coordinator.rollback(xid), [BranchStatus.PhaseTwo_Rollbacked])
    const { rows } = await plain.query('SELECT money::int FROM account ORDER BY id')
    assert.deepEqual(rows, [{ money: 5 }, { money: 7 }, { money: 8 }])
  })
})
