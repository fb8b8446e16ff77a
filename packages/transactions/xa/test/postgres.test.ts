import assert from 'node:assert/strict'
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { barrier, runWithXid } from '@settee/tx'
import pg from 'pg'
import { xa } from '../src/postgres.ts'
import { startPostgresBank } from './support/bank.ts'
import { testXa, unsupported } from './support/cases.ts'
import { credit, debit, testsOn, withProof } from './support/fixture.ts'
import { testSafeDefaults } from './support/safe-defaults.ts'
import { until } from '@settee/test-support/until'

const test = testsOn(startPostgresBank)
testXa(test)
testSafeDefaults(test)

test('a SELECT whose function writes is a branch; NOTIFY is refused', async (fixture) => {
  await fixture.bank.query(`CREATE FUNCTION pay() RETURNS void LANGUAGE sql AS '${debit}'`)
  await fixture.rollBack(() => fixture.send('SELECT pay()'))
  await assert.rejects(
    fixture.run(() => fixture.send("SELECT pg_notify('a', 'b')")),
    unsupported,
  )
  await fixture.expect(100, 100)
})

test('the COMMIT of a failed local transaction fails the global transaction', async (fixture) => {
  const run = fixture.run(() => fixture.send(credit, 'BEGIN', debit, '!SELECT 1/0', '!COMMIT'))
  await assert.rejects(run, { code: 'SETTEE_TX_ROLLED_BACK' })
  await fixture.expect(100, 100)
})

test('a rollback during PREPARE is not reported as done', async (fixture) => {
  // A deferred trigger holds PREPARE up until there is a row in gate.
  await fixture.bank.query(`CREATE TABLE slow (); CREATE TABLE gate ();
    CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
      WHILE NOT EXISTS (TABLE gate) LOOP PERFORM pg_sleep(0.02); END LOOP; RETURN NULL; END';
    CREATE CONSTRAINT TRIGGER held AFTER INSERT ON slow INITIALLY DEFERRED
      FOR EACH ROW EXECUTE FUNCTION hold()`)
  const ended = fixture.rollBack(() => fixture.send(`${debit}; INSERT INTO slow DEFAULT VALUES`))
  const sleepers = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
  await until(async () => (await fixture.bank.query(sleepers)).length > 0)
  const { xid, branchId } = fixture.branches[0]!
  await assert
    .rejects(fixture.resource.rollbackBranch(xid, branchId, undefined, withProof), /still holds/)
    .finally(() => fixture.bank.query('INSERT INTO gate DEFAULT VALUES'))
  await ended
  await fixture.expect(100, 100)
})

test("a branch prepared after its transaction ended is ended at startup; other managers' branches stay", async (fixture) => {
  await fixture.rollBack(() => fixture.send(debit))
  await fixture.bank.query(`BEGIN; ${credit}; PREPARE TRANSACTION 'of another'`)
  await fixture.bank.prepareByHand(fixture.branches[0]!, debit)
  fixture.startApplication()
  await until(async () => (await fixture.bank.countPrepared()) === 1)
  await fixture.bank.query("COMMIT PREPARED 'of another'")
  await fixture.expect(100, 130)
})

test('AT and XA share the id of a database, and each ends its own branches', async (fixture) => {
  await fixture.bank.query(postgresUndoLogDdl())
  const pool = at(fixture.tx, new pg.Pool(fixture.bank.login), { resourceId: 'bank' })
  await fixture.rollBack(() => pool.query(credit).then(() => fixture.send(debit)))
  await fixture.expect(100, 100).finally(() => pool.end())
})

test('a branch with another role and search_path is still ended', async (fixture) => {
  await fixture.bank.query(`CREATE ROLE tenant; GRANT ALL ON account, settee_barrier TO tenant;
    CREATE USER clerk PASSWORD 'clerk' IN ROLE tenant`)
  const pool = xa(
    fixture.tx,
    new pg.Pool({ ...fixture.bank.login, user: 'clerk', password: 'clerk' }),
  )
  const sql = `SET ROLE tenant; ${debit}; SET search_path = nowhere`
  await fixture.run(() => pool.transaction((client) => client.query(sql)))
  await fixture.expect(70, 100).finally(() => pool.end())
})

test('the global transaction cannot commit while a local transaction is open', async (fixture) => {
  const pool = xa(fixture.tx, new pg.Pool(fixture.bank.login))
  const client = await pool.connect()
  const run = (...statements: string[]) =>
    fixture.run(async () => {
      for (const sql of statements) await client.query(sql)
    })
  try {
    await run('BEGIN', debit, 'ROLLBACK', 'BEGIN', 'COMMIT')
    await assert.rejects(run(credit, 'BEGIN', debit), { code: 'SETTEE_TX_ROLLED_BACK' })
  } finally {
    client.release()
    await pool.end()
  }
  await fixture.expect(100, 100)
})

test('a called service does not respond before its local transaction has ended', async (fixture) => {
  const client = await fixture.pool.connect()
  const serve = (...statements: string[]) =>
    runWithXid('127.0.0.1:8091:7', async () => {
      for (const sql of statements) await client.query(sql)
    })
  try {
    await serve('BEGIN', debit, 'ROLLBACK', 'BEGIN', 'COMMIT')
    await assert.rejects(serve('BEGIN', debit), { code: 'SETTEE_TX_NOT_AWAITED' })
  } finally {
    client.release()
  }
  await fixture.expect(100, 100)
})

test('neither a barrier nor the coordinator causes proof rows to be deleted early', async (fixture) => {
  await fixture.run(() => fixture.send(debit))
  await fixture.expect(70, 100)
  await fixture.bank.query("UPDATE settee_barrier SET created_at = now() - interval '2 days'")
  const pool = new pg.Pool(fixture.bank.login)
  await barrier(pool)
    .forget({ olderThanDays: 1 })
    .finally(() => pool.end())
  await fixture.resource.deleteUndoLogs(1)
  const { xid, branchId } = fixture.branches[0]!
  await fixture.resource.commitBranch(xid, branchId, withProof)
})

test('a write to another server is refused, also inside a SELECT', async (fixture) => {
  await fixture.bank
    .query(`CREATE FOREIGN DATA WRAPPER other; CREATE SERVER other FOREIGN DATA WRAPPER other;
    CREATE FOREIGN TABLE remote (id int) SERVER other;
    CREATE FUNCTION dblink_exec(text) RETURNS text LANGUAGE internal AS 'upper';
    CREATE FUNCTION notify_bank() RETURNS text LANGUAGE sql AS $$ SELECT dblink_exec('x') $$`)
  for (const sql of ['SELECT notify_bank()', 'WITH w AS (DELETE FROM remote) SELECT 1']) {
    const run = fixture.run(() => fixture.send(sql))
    await assert.rejects(run, { ...unsupported, message: /another server/ }, sql)
  }
})
