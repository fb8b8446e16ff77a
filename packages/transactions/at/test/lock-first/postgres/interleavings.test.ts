/** What other work can do between the registration of a branch and its statement. */
import assert from 'node:assert/strict'
import { describe, test, type TestContext } from 'node:test'
import { retryOnLockConflict } from '@settee/at/postgres'
import { until } from '@settee/test-support/until'
import { runWithXid } from '@settee/tx'
import { accounts, add, drivers, missed, useDatabase, type Fixture } from './fixture.ts'

async function lockInOtherTransaction(f: Fixture, id: number): Promise<string> {
  const xid = await f.tx.begin({ name: 'other' })
  await runWithXid(xid, () => f.ordinary.query(add, [7, id]))
  return xid
}

describe('interleavings of lock first on PostgreSQL', () => {
  const open = useDatabase()
  const remove = 'DELETE FROM account WHERE id = 1'

  for (const [first, later] of [
    ['UPDATE account SET money = money + 1 WHERE id = 1', 'UPDATE account SET money = money - 1'],
    ['INSERT INTO account VALUES (1, 100)', remove],
    [
      'INSERT INTO account VALUES (99)',
      'BEGIN; INSERT INTO account VALUES (99); DELETE FROM account WHERE id = 99; COMMIT',
    ],
    [remove, 'UPDATE account SET money = 5'],
  ] as const) {
    test(`${first} registers again if a later branch has written first`, async (t) => {
      const f = await open(t)
      await f.warmUp(first)
      f.afterNextLock(() => f.ordinary.query(later))
      await f.undo(() => f.query(first))
      assert.deepEqual([await f.money(), await f.money(99)], [100, undefined])
      assert.deepEqual(f.steps, ['lock first', 'ordinary', 'withdrawal', 'ordinary'])
    })
  }

  /** Runs the later statements after `first` has taken its snapshot, and rolls all of them back. */
  async function overtake(
    t: TestContext,
    first: string,
    later: string[],
    driver?: (typeof drivers)[number],
  ): Promise<Fixture> {
    // A condition without columns is evaluated before the row is read. An operator is not a call.
    const f = await open(t, {
      driver,
      schema: `${accounts}; CREATE FUNCTION pause(int) RETURNS bool STABLE SET lock_timeout = 0
          LANGUAGE sql AS 'SELECT pg_advisory_xact_lock($1) IS NOT NULL';
        CREATE OPERATOR ### (rightarg = int, function = pause)`,
    })
    await f.warmUp(first)
    await f.plain.query('SELECT pg_advisory_lock(1)')
    const waiting = `SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`
    await f.undo(async () => {
      const running = f.query(first)
      await until(async () => (await f.plain.query(waiting)).rowCount)
      for (const text of later) await f.ordinary.query(text)
      await f.plain.query('SELECT pg_advisory_unlock(1)')
      await running
    })
    return f
  }

  test("a later branch that commits after the statement's snapshot is not overtaken", async (t) => {
    const f = await overtake(
      t,
      'UPDATE account SET money = money + 1 WHERE id = 1 AND (SELECT ### 1)',
      ['UPDATE account SET money = money - 1 WHERE id = 1'],
    )
    assert.equal(await f.money(), 100)
    assert.deepEqual(f.steps, ['lock first', 'ordinary', 'withdrawal', 'ordinary'])
  })

  for (const driver of drivers) {
    test(`${driver}: an INSERT notices an INSERT and DELETE of its key after its snapshot`, async (t) => {
      const f = await overtake(
        t,
        'INSERT INTO account VALUES (99, (SELECT ### 1)::int)',
        ['INSERT INTO account VALUES (99, 5)', 'DELETE FROM account WHERE id = 99'],
        driver,
      )
      assert.equal(await f.money(99), undefined)
      assert.deepEqual(f.steps, ['lock first', 'ordinary', 'ordinary', 'withdrawal', 'ordinary'])
    })

    for (const [lock, holder, statement, id, money] of [
      ['row', 'UPDATE account SET money = 5 WHERE id = 1', add, 1, 6],
      [
        'new key',
        'INSERT INTO account VALUES (99, 5)',
        'INSERT INTO account VALUES ($2, $1)',
        99,
        5,
      ],
    ] as const) {
      test(`${driver}: a local transaction that holds the ${lock} can still commit`, async (t) => {
        const f = await open(t, { driver })
        await f.warmUp(statement, [1, id])
        const xid = await f.tx.begin({ name: 'holder' })
        const client = await f.ordinary.connect()
        const [changed, locked] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
        const local = runWithXid(xid, async () => {
          await client.query(`BEGIN; ${holder}`)
          changed.resolve()
          await locked.promise
          await client.query('COMMIT')
        }).finally(() => client.release())
        await Promise.race([changed.promise, local])
        f.afterNextLock(locked.resolve)
        const run = Promise.allSettled([f.tx.run({ name: 'a' }, () => f.query(statement, [1, id]))])
        await local
        await f.tx.commit(xid)
        await run
        assert.equal(await f.money(id), money)
      })
    }

    test(`${driver}: it frees the global lock before it waits for a table`, async (t) => {
      const f = await open(t, { driver })
      f.afterNextLock(() => f.plain.query('BEGIN; LOCK account IN SHARE MODE'))
      const run = f.tx.run({ name: 'a' }, () => f.query(add, [1, 1]))
      await until(() => f.steps.includes('withdrawal'))
      await f.plain.query('COMMIT')
      await run
      assert.deepEqual([f.steps, await f.money()], [missed, 101])
    })

    test(`${driver}: the settings of the session stay as they were`, async (t) => {
      const f = await open(t, { driver })
      const read = async () => JSON.stringify(await f.query('SHOW ALL'))
      const settings = await read()
      await f.undo(() => f.query(add, [1, 1]))
      assert.ok((await read()) === settings)
    })
  }

  test('a statement that matches no row neither waits for a lock nor keeps one', async (t) => {
    const f = await open(t, { lockWaitMs: 0 })
    await f.warmUp(`${add} AND false`, [1, 1])
    await lockInOtherTransaction(f, 1)
    await f.undo(async () => {
      for (const id of [1, 2])
        assert.equal((await f.query(`${add} AND false`, [1, id])).rowCount, 0)
      await lockInOtherTransaction(f, 2)
    })
    assert.deepEqual(f.steps, ['lock first', 'lock first', 'withdrawal', 'ordinary'])
  })

  test('a withdrawal keeps the lock of an earlier branch', async (t) => {
    const f = await open(t, { lockWaitMs: 0 })
    await f.warmUp(`${add} AND false`, [1, 1])
    await f.undo(async () => {
      for (const text of [add, add, `${add} AND false`]) await f.query(text, [1, 1])
      assert.deepEqual(f.steps, ['lock first', 'lock first', 'lock first', 'withdrawal'])
      const other = runWithXid(await f.tx.begin({ name: 'other' }), () => f.query(add, [1, 1]))
      await assert.rejects(other, { code: 'SETTEE_TX_LOCK_CONFLICT' })
    })
    assert.equal(await f.money(), 100)
  })

  test('it waits for a held row, and changes the restored value', async (t) => {
    const f = await open(t)
    const xid = await lockInOtherTransaction(f, 1)
    const run = f.tx.run({ name: 'a' }, () => f.query(add, [1, 1]))
    await until(() => f.steps.includes('wait'))
    await f.tx.rollback(xid)
    await run
    assert.equal(await f.money(), 101)
  })

  test('a statement that keeps missing is tried less often', async (t) => {
    const f = await open(t)
    await f.undo(async () => {
      for (let id = 100; id < 150; id++) await f.query(add, [1, id])
    })
    assert.equal(f.steps.filter((step) => step === 'lock first').length, 13)
  })

  test('a rollback before the statement stops it', async (t) => {
    const f = await open(t)
    f.afterNextLock(() => f.tx.rollback(f.tx.currentXid()!))
    const run = f.tx.run({ name: 'a' }, () => f.query(add, [1, 1]))
    await assert.rejects(run, { code: 'SETTEE_TX_BRANCH_REFUSED' })
    assert.equal(await f.money(), 100)
  })

  test('retryOnLockConflict does not repeat work that has written', async (t) => {
    const f = await open(t, { lockWaitWithRowLocksMs: 0 })
    await lockInOtherTransaction(f, 2)
    const work = async (): Promise<void> => {
      await f.query(add, [1, 1])
      await f.query('BEGIN; UPDATE account SET money = 0 WHERE id = 2; COMMIT')
    }
    await assert.rejects(
      f.undo(() => retryOnLockConflict(work)),
      { code: 'SETTEE_TX_LOCK_CONFLICT' },
    )
    assert.deepEqual(f.steps, ['lock first', 'ordinary'])
  })
})
