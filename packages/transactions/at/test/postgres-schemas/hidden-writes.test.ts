import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { buildCaptureSql } from '../../src/postgres/capture/migration.ts'
import { createFixture, isRefused } from '../support/postgres/fixture.ts'

let server: TestPostgres
before(async () => {
  server = await shareTestPostgres()
})
after(() => server.stop())

/** The foreign table needs no server, and a built-in function stands in for the extension dblink. */
const schema = `
CREATE TABLE account (id int PRIMARY KEY, cents int); INSERT INTO account VALUES (1, 100);
CREATE TABLE mirrored (id int PRIMARY KEY); CREATE TABLE linked (id int PRIMARY KEY);
CREATE FOREIGN DATA WRAPPER other; CREATE SERVER other FOREIGN DATA WRAPPER other;
CREATE FOREIGN TABLE remote (id int) SERVER other; CREATE VIEW remote_view AS TABLE remote;
CREATE FUNCTION dblink_exec(text) RETURNS text LANGUAGE internal AS 'upper';
CREATE FUNCTION send() RETURNS text STABLE LANGUAGE sql AS $$ SELECT dblink_exec('x') $$;
CREATE VIEW sent AS SELECT send();
CREATE FUNCTION push() RETURNS void LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.remote_view VALUES (1); END $$;
CREATE FUNCTION mirror() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM push(); RETURN NEW; END $$;
CREATE FUNCTION link() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM send(); RETURN NEW; END $$;
CREATE TRIGGER mirror AFTER INSERT ON mirrored FOR EACH ROW EXECUTE FUNCTION mirror();
CREATE TRIGGER link AFTER INSERT ON linked FOR EACH ROW EXECUTE FUNCTION link();
CREATE FUNCTION charge(int, int) RETURNS int LANGUAGE sql
  AS 'UPDATE account SET cents = cents - $2 WHERE id = $1 RETURNING cents';
CREATE OPERATOR ### (FUNCTION = charge, LEFTARG = int, RIGHTARG = int);
CREATE VIEW charged AS SELECT 1 ### 30;
CREATE TYPE receipt AS (cents int);
CREATE FUNCTION to_receipt(int) RETURNS receipt LANGUAGE sql AS 'SELECT charge(1, $1)';
CREATE CAST (int AS receipt) WITH FUNCTION to_receipt(int);`

for (const hasCapture of [false, true]) {
  const name = hasCapture ? 'with capture triggers' : 'without capture triggers'
  test(`${name}, a write to another server is refused, and none of an operator or cast stays`, async () => {
    const fixture = await createFixture(server, schema)
    const { coordinator, plain, pool } = fixture
    if (hasCapture) await plain.query(await buildCaptureSql(plain))
    for (const sql of [
      'SELECT send()',
      'SELECT * FROM sent',
      'SELECT push()',
      'INSERT INTO mirrored VALUES (1)',
      'INSERT INTO linked VALUES (1)',
      'INSERT INTO remote_view VALUES (1)',
    ])
      await assert.rejects(
        coordinator.run(() => pool.query(sql)),
        isRefused(/another server/),
        sql,
      )
    for (const sql of ['SELECT 1 ### 30', 'SELECT * FROM charged', 'SELECT 30::receipt']) {
      const run = coordinator.run(() => pool.query(sql))
      if (hasCapture) await coordinator.rollback((await run).xid)
      else await assert.rejects(run, isRefused(/cannot/), sql)
      assert.deepEqual(await fixture.dump('account'), [{ row: '(1,100)' }], sql)
    }
  })
}
