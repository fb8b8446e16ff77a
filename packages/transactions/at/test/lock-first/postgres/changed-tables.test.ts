/** A table or session that changes after its statement has been prepared. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createUndoTable } from '../../../src/postgres/undo-table.ts'
import { accounts, add, drivers, missed, useDatabase, type Fixture } from './fixture.ts'

const schema = `${accounts}; ALTER TABLE account ADD at timestamp, ADD memo int;
  CREATE SCHEMA other; CREATE TABLE other.account (id int PRIMARY KEY, money numeric);
  INSERT INTO other.account VALUES (1, 100); CREATE TABLE child (id int PRIMARY KEY);
  INSERT INTO child VALUES (1);
  CREATE FUNCTION mark() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.note = NEW.money; RETURN NEW; END$$;
  CREATE FUNCTION purge() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN DELETE FROM child; RETURN NULL; END$$;
  UPDATE account SET note = money, memo = id`
const alter = 'ALTER TABLE account'
const remove = 'DELETE FROM account WHERE money <> $1 AND id = $2'
const setTime = 'UPDATE account SET at = $1 WHERE id = $2'
const time = '2024-01-01 12:00+05'

const changes: Record<string, [change: string, text: string, before?: unknown, after?: unknown]> = {
  'an added column': [`${alter} ADD x int; UPDATE account SET x = 3`, remove],
  'an added column in the result': [`${alter} ADD x int`, `${add} RETURNING *`],
  'a dropped column': [`${alter} DROP note`, remove],
  'a renamed column': [`${alter} RENAME note TO x`, remove],
  'a key whose name another column has taken': [
    `${alter} RENAME id TO x; ${alter} RENAME memo TO id; ${alter} RENAME x TO memo`,
    remove,
  ],
  'another primary key': [`${alter} DROP CONSTRAINT account_pkey, ADD PRIMARY KEY (memo)`, add],
  'a wider type': [`${alter} ALTER money TYPE numeric`, add, 1, '0.5'],
  'a new type without a rewrite': [`${alter} ALTER at TYPE timestamptz`, setTime, time, time],
  'a new trigger': [
    'CREATE TRIGGER t BEFORE UPDATE ON account FOR EACH ROW EXECUTE FUNCTION mark()',
    add,
  ],
  'a new cascade': [
    'ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES account ON DELETE CASCADE',
    remove,
  ],
  'row-level security': [`${alter} ENABLE ROW LEVEL SECURITY`, add],
  'a recreated table': [
    'DROP TABLE account; CREATE TABLE account (money int, id int PRIMARY KEY); INSERT INTO account VALUES (3, 1)',
    add,
  ],
  'another search_path': ['SET search_path = other', add],
  'a role': ["SELECT set_config('role', session_user, false)", add],
  'another isolation level': ['SET default_transaction_isolation = serializable', add],
}

const dumpSql = `SELECT to_json(a)::text FROM public.account a WHERE id = 1
  UNION ALL SELECT a::text FROM other.account a UNION ALL SELECT c::text FROM public.child c`

async function dump(f: Fixture): Promise<unknown> {
  return (await f.plain.query(dumpSql)).rows
}

async function prepare(
  f: Fixture,
  text: string,
  value: unknown,
  step = 'lock first',
): Promise<void> {
  await f.warmUp(text, [value, 2])
  await f.tx.run({ name: 'prepare' }, async () => {
    for (let id = 2; id < 12; id++) await f.query(text, [value, id])
  })
  assert.deepEqual(new Set(f.steps), new Set([step]))
}

describe('lock first on a PostgreSQL table that has changed', () => {
  const open = useDatabase()

  for (const driver of drivers) {
    for (const [name, [change, text, before = 1, after = 1]] of Object.entries(changes)) {
      // The other changes do not concern the driver.
      if (driver !== 'pg' && !/result|type/.test(name)) continue
      test(`${driver}: ${name} gives the same rows as plain SQL, and is undone`, async (t) => {
        const f = await open(t, { driver, schema })
        await prepare(f, text, before)
        // Another process changes the table, so that the cached metadata is outdated.
        await (/^SE(?:T|LECT)/.test(change) ? f : f.plain).query(change)
        const earlier = await dump(f)
        await f.plain.query(`BEGIN; ${change.startsWith('SET') ? change : ''}`)
        await f.plain.query(text, [after, 1])
        const expected = await dump(f)
        await f.plain.query('ROLLBACK')
        assert.deepEqual(
          await f.undo(() => f.query(text, [after, 1]).then(() => dump(f))),
          expected,
        )
        assert.deepEqual([f.steps, await dump(f)], [missed, earlier])
        if (!/ed column|type/.test(name)) return
        await f.warmUp(text, [after, 20])
        await f.undo(() => f.query(text, [after, 20]))
        assert.deepEqual(f.steps, ['lock first'])
      })
    }
  }

  test('a new statement trigger writes nothing, also if no row matches', async (t) => {
    const f = await open(t, { schema })
    await prepare(f, add, 1)
    await f.query('CREATE TRIGGER t AFTER UPDATE ON account EXECUTE FUNCTION purge()')
    const earlier = await dump(f)
    await assert.rejects(
      f.undo(() => f.query(add, [1, 99])),
      { code: 'SETTEE_TX_UNSUPPORTED_SQL' },
    )
    assert.deepEqual(await dump(f), earlier)
  })

  for (const driver of drivers) {
    test(`${driver}: an undo log in a text column is rolled back`, async (t) => {
      const f = await open(t, { driver })
      await f.plain.query('ALTER TABLE undo_log ALTER rollback_info TYPE text')
      const note = '"é\n'
      await f.plain.query('UPDATE account SET note = $1', [note])
      await f.undo(async () => {
        for (const id of [1, 2, 3])
          await f.query("UPDATE account SET note = '' WHERE id = $1", [id])
        await f.query("UPDATE account SET note = '' WHERE id > 3")
      })
      assert.deepEqual((await f.plain.query('SELECT DISTINCT note FROM account')).rows, [{ note }])
    })
  }

  test('an ambiguous undo log in a text column is not applied', async (t) => {
    const { plain } = await open(t)
    await plain.query(`ALTER TABLE undo_log ALTER rollback_info TYPE text; SET bytea_output = escape;
      INSERT INTO undo_log VALUES (1, 1, 'x', 'serializer=jackson', convert_to('"a\\nb"', 'UTF8'), 0, now(), now())`)
    const row = await createUndoTable('undo_log').select(plain, { xid: 'x', branchId: 1 })
    await assert.rejects(row!.readLog(), /convert it to bytea/)
    await plain.query('DELETE FROM undo_log')
  })

  test('a session that prints lossy values is refused', async (t) => {
    const f = await open(t)
    await f.query('SET extra_float_digits = 0')
    await assert.rejects(
      f.undo(() => f.query(add, [1, 1])),
      { code: 'SETTEE_TX_UNSUPPORTED_SQL' },
    )
  })

  test("the literal 'now' is evaluated at each execution", async (t) => {
    const f = await open(t, { schema })
    await prepare(f, "UPDATE account SET money = $1, at = 'now' WHERE id = $2", 1, 'ordinary')
    assert.equal((await f.plain.query('SELECT DISTINCT at FROM account')).rowCount, 11)
  })
})
