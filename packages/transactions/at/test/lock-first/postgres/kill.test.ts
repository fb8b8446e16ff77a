/** The connection, the application or the coordinator ends at each step of a branch that locks first. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { at } from '@settee/at/postgres'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { forkNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { runWithXid } from '@settee/tx'
import pg from 'pg'
import { add, drivers, useDatabase, type Fixture, type HeldWrite } from './fixture.ts'

const program = `${import.meta.dirname}/application-process.ts`
const clear = 'UPDATE account SET money = 0, note = $1 WHERE id = $2'

/** The application ignores the failure of the statement on row 1, and commits. */
function runWithFault(
  f: Fixture,
  fault: (write: HeldWrite) => unknown,
  repeats = false,
): Promise<void> {
  return f.tx.run({ name: 'careless' }, async () => {
    for (let id = 2; id < 9; id++) await f.query(clear, ['', id])
    const held = f.wire.hold('held back').then(fault)
    await Promise.all([held, assert.rejects(f.query(clear, ['held back', 1]))])
    if (repeats) await f.query(clear, ['repeated', 1])
  })
}

const refuseFirstMarker = `CREATE SEQUENCE attempt;
  ALTER TABLE undo_log ADD CHECK (log_status = 0 OR nextval('attempt') > 1)`

function encodeError(state: string): Buffer {
  const message = Buffer.from(`E\0\0\0\0SFATAL\0C${state}\0Minterrupted\0\0`)
  message.writeInt32BE(message.length - 1, 1)
  return message
}

function waitForCleanUp({ plain }: Fixture): Promise<unknown> {
  return until(
    async () => !(await plain.query('SELECT FROM undo_log WHERE log_status = 0')).rowCount,
  )
}

describe('failures of lock first on PostgreSQL', () => {
  const open = useDatabase()

  for (const driver of drivers) {
    test(`${driver}: a statement that arrives after the commit writes nothing`, async (t) => {
      const f = await open(t, { driver })
      let late: HeldWrite
      await runWithFault(f, (write) => (late = write).disconnect())
      await waitForCleanUp(f)
      await late!.deliver()
      assert.deepEqual([await f.money(1), await f.money(2)], [100, 0])
    })

    test(`${driver}: a write whose response is lost rolls the transaction back`, async (t) => {
      const f = await open(t, { driver })
      const run = runWithFault(f, (write) => write.deliver().then(write.disconnect), true)
      await assert.rejects(run, { code: 'SETTEE_TX_ROLLED_BACK' })
      await waitForCleanUp(f)
      assert.deepEqual([await f.money(1), await f.money(2)], [100, 100])
    })
  }

  test('without a marker the transaction rolls back, and the late statement writes nothing', async (t) => {
    const f = await open(t)
    await f.plain.query(refuseFirstMarker)
    let late: HeldWrite
    const run = runWithFault(f, (write) => (late = write).disconnect())
    await assert.rejects(run, { code: 'SETTEE_TX_ROLLED_BACK' })
    await waitForCleanUp(f)
    await late!.deliver()
    assert.deepEqual([await f.money(1), await f.money(2)], [100, 100])
  })

  test('a repeated statement commits, although the first attempt got its marker late', async (t) => {
    const f = await open(t)
    await f.plain.query(refuseFirstMarker)
    let late: HeldWrite
    await runWithFault(f, (write) => (late = write).disconnect(), true)
    await waitForCleanUp(f)
    await late!.deliver()
    const { rows } = await f.plain.query('SELECT note FROM account WHERE id = 1')
    assert.deepEqual(rows, [{ note: 'repeated' }])
  })

  test('postgres.js: a statement whose BEGIN fails is written once, and is undone', async (t) => {
    const f = await open(t, { driver: 'postgres.js' })
    await f.undo(async () => {
      for (let id = 2; id < 5; id++) await f.query(add, [1, id])
      // A cancel request cannot be timed to hit the BEGIN, and a syntax error has the same effect.
      f.wire.replace('BEGIN\0', Buffer.from('BEGAN\0'))
      await f.query(add, [1, 1])
      assert.deepEqual([await f.money(), f.wire.hasReplaced()], [101, true])
    })
    assert.equal(await f.money(), 100)
  })

  for (const state of ['08006', '57P01']) {
    test(`postgres.js: a statement is not repeated after ${state} in response to its COMMIT`, async (t) => {
      const f = await open(t, { driver: 'postgres.js' })
      await f.undo(async () => {
        f.wire.replace('C\0\0\0\u000BCOMMIT\0', encodeError(state))
        await assert.rejects(f.query(add, [1, 1]), { code: state })
      })
      assert.deepEqual([f.steps, await f.money()], [['lock first'], 100])
    })
  }

  test('a killed application leaves no change, whenever its statement arrives', async (t) => {
    const f = await open(t)
    const child = forkNode(t, [program, 'application', f.address, f.url])
    const branches = []
    for (const id of [1, 2, 3, 4]) {
      const [held, xid] = [f.wire.hold('held back'), child.nextMessage()]
      child.child.send(id)
      branches.push({ write: await held, xid: (await xid) as string })
    }
    const [beforeKill, beforeRollback, afterRollback] = branches.map(({ write }) => write)
    await beforeKill!.deliver()
    await child.kill()
    await beforeRollback!.deliver()
    assert.deepEqual([await f.money(1), await f.money(2)], [0, 0])
    for (const { xid } of branches) await f.tx.rollback(xid)
    await f.undo(() => f.query('UPDATE account SET money = 1'))
    await afterRollback!.deliver()
    for (const id of [1, 2, 3, 4]) assert.equal(await f.money(id), 100)
  })

  test('a killed coordinator keeps the locks and branches, before and after each step', async (t) => {
    const folder = createTemporaryFolder(t)
    const first = forkNode(t, [program, 'coordinator', folder, '0'])
    const address = (await first.nextMessage()) as string
    const f = await open(t, { address, lockWaitMs: 0 })
    const restarted = Promise.withResolvers<void>()
    const runs: Promise<unknown>[] = []
    const expected: number[] = []
    for (const isWriting of [false, true]) {
      for (const [text, isCommitted] of [
        [add, true],
        [add, false],
        [`${add} AND false`, true],
      ] as const) {
        const id = expected.push(text === add && isCommitted ? 101 : 100)
        const reached = Promise.withResolvers<void>()
        const pause = (): Promise<void> => (reached.resolve(), restarted.promise)
        const pool = at(
          f.tx,
          new pg.Pool({ connectionString: f.url }).on('error', () => {}),
        )
        onCleanUp(t, () => pool.end())
        await f.warmUp(text, [1, id], pool)
        if (isWriting) f.afterNextLock(pause)
        const work = () => pool.query(text, [1, id]).then(pause)
        runs.push(isCommitted ? f.tx.run({ name: 'kept' }, work) : f.undo(work))
        await reached.promise
      }
    }
    await first.kill()
    await forkNode(t, [program, 'coordinator', folder, address.split(':')[1]!]).nextMessage()
    const xid = await f.tx.begin({ name: 'other' })
    const isFree = (id: number) =>
      runWithXid(xid, () => f.query(add, [0, id]).then(Boolean, () => false))
    for (const id of [3, 1, 2, 4, 5, 6]) assert.equal(await isFree(id), id === 3)
    restarted.resolve()
    await Promise.all([...runs, f.tx.commit(xid)])
    for (const [i, money] of expected.entries()) assert.equal(await f.money(i + 1), money)
    await waitForCleanUp(f)
  })
})
