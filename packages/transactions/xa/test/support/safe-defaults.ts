/** What XA mode must do on every database beside AT mode, after a timeout, and with old proof rows. */
import assert from 'node:assert/strict'
import { until } from '@settee/test-support/until'
import { runWithXid } from '@settee/tx'
import { credit, debit, type FixtureTest } from './fixture.ts'

const conflict = { code: 'SETTEE_TX_LOCK_CONFLICT' }

export function testSafeDefaults(test: FixtureTest): void {
  testBesideAt(test)
  testLostOutcomes(test)
}

function testBesideAt(test: FixtureTest): void {
  test('no write changes a row that an open AT branch has changed', async (fixture) => {
    const { tx, pool } = fixture
    const other = await fixture.bank.openAt(tx)
    const xid = await tx.begin({ name: 'holder' })
    // The AT branch begins after the XA branch has looked for one.
    await assert.rejects(
      fixture.run(async () => {
        const client = await pool.connect()
        await client.query('BEGIN')
        await client.query(credit)
        await runWithXid(xid, () => other.query(debit))
        await client.query(debit)
        await client.query('COMMIT').finally(() => client.release())
      }),
      conflict,
    )
    await assert.rejects(pool.query(debit), conflict)
    await assert.rejects(
      fixture.run(() => pool.query(debit)),
      conflict,
    )
    await pool.query(credit)
    await fixture.run(() => fixture.send('BEGIN', credit, credit, 'COMMIT'))
    await tx.rollback(xid)
    await fixture.run(() => pool.query(debit))
    await fixture.expect(70, 190)
    await other.end()
    await fixture.bank.query('DROP TABLE undo_log')
  })

  test('no transaction commits on a change of AT mode that is rolled back', async (fixture) => {
    const { tx, pool } = fixture
    const other = await fixture.bank.openAt(tx)
    const xid = await tx.begin({ name: 'holder' })
    await runWithXid(xid, () => other.query(debit))
    await assert.rejects(
      fixture.run(async () => {
        await pool.query('SELECT sum(money) FROM account')
        await tx.rollback(xid)
        await pool.query(credit)
      }),
      conflict,
    )
    await fixture.expect(100, 100)
    await other.end()
    await fixture.bank.query('DROP TABLE undo_log')
  })
}

function testLostOutcomes(test: FixtureTest): void {
  test('a statement that is repeated after a timeout of the driver never applies twice', async (fixture) => {
    const run = fixture.run(async () => {
      const client = await fixture.pool.connect()
      await client.query('BEGIN')
      await client.query(credit)
      // The statement waits for this lock until its timeout has been reported.
      await fixture.tx.outside(() => fixture.bank.query(`BEGIN; ${debit}`))
      await assert.rejects(client.query(debit, 20), /timeout/)
      await fixture.tx.outside(() => fixture.bank.query('ROLLBACK'))
      try {
        await client.query(debit)
        await client.query('COMMIT')
      } finally {
        await client.query('ROLLBACK').finally(() => client.release())
      }
    })
    await assert.rejects(run, ({ code }) => /ROLLED_BACK|SEQUENCE_TIMEOUT/.test(code))
    await fixture.expect(100, 100)
  })

  test('a proof row stays until the coordinator has finished its transaction', async (fixture) => {
    const { bank, resource, tx } = fixture
    const xid = await tx.begin({ name: 'late' })
    await runWithXid(xid, () => fixture.send(debit))
    // As if the response to the commit had been lost long ago.
    await bank.endByHand('COMMIT', fixture.branches[0]!)
    await bank.query("UPDATE settee_barrier SET created_at = '2020-01-01'")
    const sweep = async (): Promise<number> => {
      await resource.deleteUndoLogs(1)
      return (await bank.query('SELECT 1 FROM settee_barrier')).length
    }
    assert.equal(await sweep(), 1)
    await tx.commit(xid)
    await fixture.expect(70, 100)
    await until(async () => (await sweep()) === 0)
  })
}
