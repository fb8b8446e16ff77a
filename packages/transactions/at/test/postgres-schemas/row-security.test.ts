import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'

import { openSchema, triggerSql } from '../support/postgres/schemas.ts'

let server: TestPostgres
before(async () => {
  server = await shareTestPostgres()
})
after(() => server.stop())

const schema = `
CREATE FUNCTION tenant() RETURNS text STABLE LANGUAGE sql AS $$ SELECT current_setting('app.tenant') $$;
CREATE TABLE plan (id int PRIMARY KEY);
CREATE TABLE doc (id int PRIMARY KEY, tenant text, body text, plan int REFERENCES plan ON DELETE CASCADE);
CREATE TABLE page (id int PRIMARY KEY, tenant text, doc int REFERENCES doc ON DELETE CASCADE);
INSERT INTO doc VALUES (1, 'green', 'a'), (2, 'blue', 'b'); INSERT INTO page VALUES (1, 'green', 1), (2, 'blue', 2);
ALTER TABLE doc ENABLE ROW LEVEL SECURITY; ALTER TABLE page ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON doc USING (tenant = tenant()); CREATE POLICY own ON page USING (tenant = tenant());
GRANT ALL ON plan, doc, page TO @tenant;`

const withSetting = (name: string) => `SELECT set_config('app.tenant', '${name}', true);`
const withRole = (name: string) => `SET LOCAL ROLE @tenant; ${withSetting(name)}`

const setups = {
  'the owner sets a role': [{}, '', withRole],
  'the policies also apply to the owner': [
    {},
    'ALTER TABLE doc FORCE ROW LEVEL SECURITY',
    withRole,
  ],
  'the login is subject to the policies': [{ login: 'writer' }, '', withSetting],
  'the login has only the undo table': [
    { login: 'writer' },
    'REVOKE @tenant FROM @login; ALTER ROLE @login NOINHERIT; GRANT @tenant TO @login; REVOKE ALL ON plan, doc, page FROM @login',
    withRole,
  ],
  'with capture triggers': [{ login: 'writer', capture: true }, '', withRole],
} as const

for (const [title, [options, extra, enter]] of Object.entries(setups)) {
  test(`a tenant's changes are undone: ${title}`, async (t) => {
    const { expectUndone } = await openSchema(t, server, schema + extra, options)
    await expectUndone(`${enter('green')} INSERT INTO plan VALUES (1)`)
    await expectUndone(
      `${enter('green')} INSERT INTO doc VALUES (3, 'green'); UPDATE doc SET body = 'x'`,
    )
    await expectUndone(
      `${enter('green')} DELETE FROM doc; ${enter('blue')} UPDATE doc SET body = 'y'`,
    )
  })
}

test('a role that is set after the last change does not write the undo log', async (t) => {
  const { expectUndone } = await openSchema(t, server, schema)
  await expectUndone('INSERT INTO plan VALUES (1); SET LOCAL ROLE @tenant')
  await expectUndone("INSERT INTO plan VALUES (1); SELECT set_config('role', '@tenant', true)")
})

test("a tenant's role can neither read nor forge the recorded rows, and stays set", async (t) => {
  const db = await openSchema(t, server, schema, { capture: true })
  const xid = await db.run(`${withRole('blue')} DELETE FROM doc`)
  for (const sql of [
    'TABLE undo_log',
    'TABLE settee_capture.change_v1',
    'SELECT settee_capture.take_changes_v1(9)',
    'DO $$ BEGIN INSERT INTO settee_capture.change_v1 (table_id) VALUES (1); END $$',
  ]) {
    await assert.rejects(
      db.run(`${withRole('green')} DELETE FROM doc; ${sql}`),
      { code: '42501' },
      sql,
    )
  }
  await db.rollBack(xid)
  await db.admin('GRANT SELECT ON undo_log TO @tenant')
  await db.expectRefused(
    `${withRole('green')} DELETE FROM doc`,
    /could read its rows in the undo table; revoke/,
  )
})

test('tenants with their own logins must not share a readable undo table', async (t) => {
  const byLogin = `ALTER POLICY own ON doc USING (tenant = current_user); ALTER ROLE @tenant LOGIN;
    GRANT ALL ON undo_log TO @tenant`
  const db = await openSchema(t, server, schema + byLogin, { login: 'writer' })
  await db.expectRefused(
    'INSERT INTO doc VALUES (3, current_user)',
    /could read its rows in the undo table/,
  )
})

test('a change whose reverse the policies forbid is refused', async (t) => {
  const noDelete = 'CREATE POLICY keep ON doc AS RESTRICTIVE FOR DELETE USING (false)'
  const db = await openSchema(t, server, schema + noDelete, { login: 'writer' })
  await db.expectRefused(
    `${withSetting('green')} INSERT INTO doc VALUES (3, 'green')`,
    /allow the reverse change/,
  )
})

test('a row that a policy hides from the rollback is not taken for deleted', async (t) => {
  const db = await openSchema(t, server, schema, { login: 'writer' })
  const xid = await db.run(`${withSetting('green')} INSERT INTO doc VALUES (3, 'green')`)
  await db.admin('ALTER POLICY own ON doc USING (false)')
  await db.expectStuck(xid, /its rows were changed since/)
})

test('a cascade into hidden rows needs capture triggers', async (t) => {
  const hidden = `UPDATE page SET doc = 1; CREATE TABLE audit (body text);
    ${triggerSql('note', 'AFTER UPDATE ON doc', 'INSERT INTO audit VALUES (OLD.body); RETURN NULL;')}
    ALTER FUNCTION note SECURITY DEFINER`
  const remove = `${withRole('green')} DELETE FROM doc`
  await (
    await openSchema(t, server, schema + hidden)
  ).expectRefused(remove, /"page".*cannot see/, 'ROLLBACK')
  const db = await openSchema(t, server, schema + hidden, { capture: true })
  await db.expectUndone(`${withRole('green')} UPDATE doc SET body = 'x'`, remove)
})

test('a unique index may call a function that the role cannot name', async (t) => {
  const hidden = `CREATE SCHEMA hidden; CREATE FUNCTION hidden.fold(text) RETURNS text IMMUTABLE RETURN lower($1);
    CREATE TABLE tag (id int PRIMARY KEY, name text); CREATE UNIQUE INDEX ON tag (hidden.fold(name));
    INSERT INTO tag VALUES (1, 'a')`
  const db = await openSchema(t, server, hidden, { login: 'writer' })
  const xid = await db.run('DELETE FROM tag')
  await db.expectBlocked("INSERT INTO tag VALUES (2, 'A')")
  await db.rollBack(xid)
})

test('an undo copes with a type that the role cannot name, and with a widened decimal', async (t) => {
  const types = `CREATE SCHEMA hidden; CREATE TYPE hidden.kind AS ENUM ('a');
    CREATE TABLE fee (id int PRIMARY KEY, kind hidden.kind, amount numeric(8, 2))`
  const db = await openSchema(t, server, types, { login: 'writer' })
  const xid = await db.run("INSERT INTO fee VALUES (1, 'a', 1.5)", 'UPDATE fee SET amount = 2')
  await db.admin('ALTER TABLE fee ALTER amount TYPE numeric(12, 4)')
  await db.rollBack(xid)
  assert.deepEqual(await db.dump(), [])
})
