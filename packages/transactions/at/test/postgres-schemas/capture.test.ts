import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { buildCaptureSql, removeCaptureSql } from '../../src/postgres/capture/migration.ts'
import { listPostgresTables } from '../../src/postgres/table-support.ts'
import { openSchema, triggerSql } from '../support/postgres/schemas.ts'

let server: TestPostgres
before(async () => {
  server = await shareTestPostgres()
})
after(() => server.stop())

const schema = String.raw`
CREATE TABLE owner (id int PRIMARY KEY, total numeric);
CREATE TABLE account (id int PRIMARY KEY, owner int REFERENCES owner, money numeric, rank int UNIQUE,
  code int UNIQUE DEFERRABLE, doubled numeric GENERATED ALWAYS AS (money * 2) STORED);
CREATE TABLE audit (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, row jsonb);
CREATE TABLE event (label text, at timestamptz, data json, bytes bytea, ratio float8, list int[]);
CREATE TABLE base (id int PRIMARY KEY, v int); CREATE TABLE derived (extra int) INHERITS (base);
CREATE TABLE ruled (id int PRIMARY KEY); CREATE TABLE late (id int PRIMARY KEY);
INSERT INTO owner VALUES (1, 300), (2, 0);
INSERT INTO account VALUES (1, 1, 100, 1, 1), (2, 1, 200.00, 2, 2);
INSERT INTO event SELECT 'a "b", (c) \', '2020-01-01', '{"a":  1}', '\x00ff', 0.1, '{1,NULL}' FROM generate_series(1, 3);
INSERT INTO event VALUES (NULL), (''); INSERT INTO base VALUES (1, 1); INSERT INTO derived VALUES (1, 2, 3);
CREATE VIEW rich AS SELECT id, money FROM account WHERE money > 150;
CREATE RULE also AS ON DELETE TO ruled DO ALSO INSERT INTO event VALUES ('ruled');
CREATE FUNCTION pay(amount int) RETURNS numeric LANGUAGE sql
  BEGIN ATOMIC UPDATE account SET money = money - amount WHERE id = 1 RETURNING money; END;
CREATE PROCEDURE swap() LANGUAGE sql AS $$ UPDATE account SET rank = 0 WHERE id = 1;
  UPDATE account SET rank = 1 WHERE id = 2; UPDATE account SET rank = 2 WHERE id = 1 $$;
${triggerSql(
  'audit',
  'AFTER INSERT OR UPDATE OR DELETE ON account',
  `INSERT INTO audit (row) VALUES (to_jsonb(NEW));
  UPDATE owner SET total = total + coalesce(NEW.money, 0) - coalesce(OLD.money, 0) WHERE id = 1; RETURN NULL;`,
)}
${triggerSql('append_only', 'BEFORE UPDATE OR DELETE ON audit', "RAISE 'append only';", 'STATEMENT')}
${triggerSql('at_commit', 'AFTER INSERT ON late INITIALLY DEFERRED', "INSERT INTO event VALUES ('late'); RETURN NULL;")}`

for (const login of ['owner', 'replica'] as const) {
  test(`with capture triggers, indirect writes are undone: ${login}`, async (t) => {
    const { expectUndone } = await openSchema(t, server, schema, {
      login,
      capture: true,
      isOlder: true,
    })
    await expectUndone(
      'UPDATE account SET money = 5',
      'DELETE FROM account',
      'INSERT INTO account VALUES (1, 2, 3)',
    )
    await expectUndone('SELECT pay(1), pay(2)')
    await expectUndone('CALL swap()')
    await expectUndone(
      'DO $$ BEGIN DELETE FROM account; DELETE FROM owner; INSERT INTO owner VALUES (1); END $$',
    )
    await expectUndone('UPDATE rich SET money = 0')
    await expectUndone('UPDATE account SET id = id + 5', 'UPDATE owner SET id = 9 WHERE id = 2')
    await expectUndone(
      'MERGE INTO owner USING account a ON a.id = owner.id WHEN MATCHED THEN UPDATE SET total = 1',
    )
    await expectUndone('WITH a AS (INSERT INTO owner VALUES (3)) UPDATE owner SET total = 1')
    await expectUndone('UPDATE base SET v = 0', 'DELETE FROM base')
    await expectUndone('INSERT INTO ruled VALUES (1), (2)', 'DELETE FROM ruled WHERE id = 1')
    await expectUndone(
      'INSERT INTO late VALUES (1)',
      'INSERT INTO late VALUES (2); SET CONSTRAINTS ALL IMMEDIATE',
    )
    await expectUndone('BEGIN; SELECT pay(1); SAVEPOINT s; SELECT pay(2); ROLLBACK TO s; COMMIT')
  })

  test(`without triggers, an undo still respects constraints: ${login}`, async (t) => {
    const db = await openSchema(t, server, schema, { login, capture: true })
    const quietly = (sql: string) =>
      db.admin(`SET LOCAL session_replication_role = replica; ${sql}`)
    const created = await db.run('INSERT INTO owner VALUES (3); SELECT pay(1)')
    await quietly('INSERT INTO account VALUES (3, 3)')
    await db.expectStuck(created, /now reference|foreign key/)
    const removed = await db.run('DELETE FROM account WHERE id = 3')
    await quietly('DELETE FROM owner WHERE id = 3')
    await db.expectStuck(removed, /foreign key/)
    const freed = await db.run('UPDATE account SET code = 5 WHERE id = 1')
    await quietly('UPDATE account SET code = 1 WHERE id = 2')
    await db.expectStuck(freed, /taken its unique value/)
  })
}

test('a table without a key gets back each of its equal rows', async (t) => {
  const db = await openSchema(t, server, schema, { login: 'writer', capture: true })
  await db.expectUndone(
    'INSERT INTO event TABLE event',
    'UPDATE event SET ratio = 1',
    'DELETE FROM event',
  )
  await db.expectUndone(
    'DELETE FROM event WHERE ctid = (SELECT max(ctid) FROM event WHERE ratio > 0)',
  )
  const earlier = await db.dump()
  const xids = await Promise.all(
    Array.from({ length: 20 }, () => db.run("INSERT INTO event VALUES ('same')")),
  )
  await db.expectBlocked("DELETE FROM event WHERE label = 'same'")
  await Promise.all(xids.map(db.rollBack))
  assert.deepEqual(await db.dump(), earlier)
})

test('functions, procedures and views wait for global locks, and return their results', async (t) => {
  const db = await openSchema(t, server, schema, { capture: true })
  const { xid, result } = await db.coordinator.run(() => db.pool.query('SELECT pay($1)', [1]))
  assert.deepEqual(result.rows, [{ pay: '99' }])
  for (const sql of [
    'SELECT * FROM public."pay" (1)',
    'CALL swap()',
    'DELETE FROM rich',
    'UPDATE owner SET total = 0',
  ]) {
    await db.expectBlocked(sql)
  }
  await db.coordinator.commit(xid)
  assert.deepEqual((await db.pool.query('SELECT pay(1)')).rows, [{ pay: '98' }])
  await db.pool.query('DO $$ BEGIN PERFORM pay(1); COMMIT; CREATE TABLE made (); END $$')
  assert.deepEqual(await db.admin('SELECT money FROM account WHERE id = 1'), [['97']])
})

test('a login that cannot turn an audit trigger off is told which right it needs', async (t) => {
  const db = await openSchema(t, server, schema, { login: 'writer', capture: true })
  await db.expectRefused('SELECT pay(1)', /trigger "audit" would write.*GRANT SET ON PARAMETER/)
  const list = await listPostgresTables(db.pool, 'undo_log')
  assert.equal(list.find(({ table }) => table === 'public.account')!.update.isUndone, false)
})

test('a table that was created after the migration is noticed', async (t) => {
  const db = await openSchema(t, server, schema, { login: 'replica', capture: true })
  await db.admin(
    'CREATE TABLE newer (id int PRIMARY KEY REFERENCES owner ON DELETE CASCADE); INSERT INTO newer VALUES (2)',
  )
  await db.expectUndone('INSERT INTO newer VALUES (1)', 'DELETE FROM owner WHERE id = 2')
  const indirect = 'DO $$ BEGIN DELETE FROM newer; END $$'
  await db.expectRefused(indirect, /"newer".*has no capture trigger/, 'ROLLBACK')
  await db.admin(await buildCaptureSql(db.plain))
  await db.expectUndone(indirect)
})

test('what the triggers cannot record fails', async (t) => {
  const db = await openSchema(t, server, schema, { capture: true })
  await db.expectRefused('DO $$ BEGIN TRUNCATE event; END $$', /TRUNCATE/, 'ROLLBACK')
  await db.expectRefused(
    'DO $$ BEGIN RESET ALL; DELETE FROM event; END $$',
    /RESET ALL/,
    'ROLLBACK',
  )
  await db.expectRefused('SELECT lo_creat(1)', /lo_creat/)
  await db.expectRefused('DECLARE c CURSOR FOR SELECT pay(1)', /cursor/)
})

test('the migration can come and go while the application runs', async (t) => {
  const db = await openSchema(t, server, schema, { login: 'replica' })
  const earlier = await db.dump()
  await db.expectRefused('DELETE FROM account', /settee tx capture/)
  await db.admin(await buildCaptureSql(db.plain))
  const xid = await db.run('DELETE FROM account', 'DELETE FROM event')
  await db.admin(removeCaptureSql)
  await assert.rejects(db.run("INSERT INTO event VALUES ('x')"), /settee tx capture/)
  await db.rollBack(xid)
  assert.deepEqual(await db.dump(), earlier)
})

test('a key that changes, also to an equal value, fires no audit trigger in the undo', async (t) => {
  const keys = `CREATE TABLE word (id numeric PRIMARY KEY); CREATE TABLE audit (id serial PRIMARY KEY);
    CREATE TABLE usage (word numeric PRIMARY KEY REFERENCES word ON UPDATE CASCADE);
    INSERT INTO word VALUES (1.0), (5); INSERT INTO usage VALUES (1.0);
    ${triggerSql('audit', 'AFTER UPDATE ON usage', 'INSERT INTO audit DEFAULT VALUES; RETURN NULL;')}`
  const { expectUndone } = await openSchema(t, server, keys, { capture: true })
  await expectUndone('UPDATE word SET id = 2 WHERE id = 1')
  await expectUndone('UPDATE word SET id = 1.00 WHERE id = 1')
  await expectUndone(
    'DO $$ BEGIN DELETE FROM word WHERE id = 5; INSERT INTO word VALUES (5.0); END $$',
  )
})

test('the writes of a deferred trigger wait for global locks', async (t) => {
  const reset = triggerSql(
    'reset_total',
    'AFTER INSERT ON late INITIALLY DEFERRED',
    'UPDATE owner SET total = 7; RETURN NULL;',
  )
  const db = await openSchema(t, server, schema + reset, { capture: true })
  const xid = await db.run('UPDATE owner SET total = 1')
  await db.expectBlocked('INSERT INTO late VALUES (1)')
  await db.rollBack(xid)
})
