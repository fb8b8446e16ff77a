import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { listPostgresTables } from '../../src/postgres/table-support.ts'
import { openSchema, triggerSql } from '../support/postgres/schemas.ts'

let server: TestPostgres
before(async () => {
  server = await shareTestPostgres()
})
after(() => server.stop())

const schema = `
CREATE TABLE account (id int PRIMARY KEY, code int NOT NULL UNIQUE);
CREATE TABLE link (code int NOT NULL UNIQUE REFERENCES account, label text);
CREATE TABLE seat (code int NOT NULL UNIQUE DEFERRABLE, label text);
CREATE TABLE token (code int NOT NULL UNIQUE, label text);
INSERT INTO account VALUES (1, 1), (2, 5); INSERT INTO link VALUES (1);
INSERT INTO seat VALUES (1); INSERT INTO token VALUES (1)`

for (const capture of [false, true]) {
  test(`the list names a unique key that identifies rows, and says if it can change (capture: ${capture})`, async (t) => {
    const db = await openSchema(t, server, schema, { capture })
    const refused = capture ? ['public.seat'] : ['public.seat', 'public.token']
    for (const { table, notes } of await listPostgresTables(db.pool, 'undo_log')) {
      const note = notes.join()
      assert.equal(note.includes('unique key on "code"'), table !== 'public.account', table)
      assert.equal(note.includes('is refused'), refused.includes(table), table)
      const sql = `UPDATE ${table} SET code = code + 1`
      if (refused.includes(table)) await db.expectRefused(sql, /key column "code"/)
      else await db.expectUndone(sql)
    }
  })
}

const audited = `
CREATE TABLE account (id int PRIMARY KEY);
CREATE TABLE member (id int PRIMARY KEY REFERENCES account ON DELETE CASCADE);
CREATE TABLE log (id serial PRIMARY KEY);
INSERT INTO account VALUES (1); INSERT INTO member VALUES (1);
${triggerSql('audit', 'AFTER INSERT OR DELETE ON member', 'INSERT INTO log DEFAULT VALUES; RETURN NULL;')}`

test('the list follows a cascade to a trigger that the login cannot turn off', async (t) => {
  const db = await openSchema(t, server, audited, { capture: true, login: 'writer' })
  const [account] = await listPostgresTables(db.pool, 'undo_log')
  assert.match(JSON.stringify(account!.delete), /cascade reaches .*member.*would write again/)
  await db.expectRefused('DELETE FROM account', /could not restore/)
})

test('the list names a table that a trigger writes, if that keeps a change from being undone', async (t) => {
  const db = await openSchema(t, server, audited, { capture: true, login: 'replica' })
  const readNotes = async () => (await listPostgresTables(db.pool, 'undo_log'))[2]!.notes.join()
  assert.equal(await readNotes(), '')
  await db.admin('REVOKE DELETE ON log FROM @login')
  assert.match(await readNotes(), /writes "public.log", on which this login lacks DELETE/)
  await db.expectRefused('DELETE FROM member', /could not restore/)
  await db.admin('DROP TABLE log; CREATE TABLE log (id serial PRIMARY KEY)')
  assert.match(await readNotes(), /writes "public.log", which has no capture trigger/)
})
