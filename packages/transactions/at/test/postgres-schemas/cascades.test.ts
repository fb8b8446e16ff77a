import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { BranchStatus } from '@settee/tx/internal/resource'
import { openSchema, triggerSql } from '../support/postgres/schemas.ts'

let server: TestPostgres
before(async () => {
  server = await shareTestPostgres()
})
after(() => server.stop())

const schema = `
CREATE TABLE team (id int PRIMARY KEY, code int UNIQUE, leader int8, updated_at timestamptz);
CREATE TABLE person (id int8 PRIMARY KEY, team int REFERENCES team ON DELETE CASCADE ON UPDATE CASCADE,
  mentor int8 REFERENCES person ON DELETE SET NULL ON UPDATE CASCADE);
CREATE TABLE note (id int PRIMARY KEY, author int8 REFERENCES person ON DELETE CASCADE ON UPDATE CASCADE,
  reader int8 REFERENCES person ON DELETE SET NULL ON UPDATE SET NULL, amount numeric);
CREATE TABLE "Slot" (code int NOT NULL REFERENCES team (code) ON DELETE CASCADE ON UPDATE CASCADE,
  "No" int NOT NULL, label text, UNIQUE (code, "No"));
CREATE TABLE claim (id int PRIMARY KEY, code int DEFAULT 30, no int DEFAULT 1,
  FOREIGN KEY (no, code) REFERENCES "Slot" ("No", code) ON DELETE SET DEFAULT ON UPDATE CASCADE);
INSERT INTO team VALUES (1, 10, 1), (2, 20, 3), (3, 30, NULL);
INSERT INTO person VALUES (1, 1, 2), (2, 1, 1), (3, 2, 1), (9007199254740993, 1, 3);
INSERT INTO note VALUES (1, 1, 2, 1.50), (2, 3, 1, 2), (3, 9007199254740993, 3, 3);
INSERT INTO "Slot" VALUES (10, 1, 'a'), (10, 2, 'b'), (20, 1, 'c'), (30, 1, 'd');
INSERT INTO claim VALUES (1, 10, 2), (2, 20, 1);
ALTER TABLE team ADD FOREIGN KEY (leader) REFERENCES person ON UPDATE CASCADE;
${triggerSql('touch', 'BEFORE UPDATE ON team', 'NEW.updated_at := now(); RETURN NEW;')}`

const partitions = `
CREATE TABLE sale (id int, region text, amount int, PRIMARY KEY (id, region)) PARTITION BY LIST (region);
CREATE TABLE sale_east PARTITION OF sale FOR VALUES IN ('east');
CREATE TABLE sale_west (amount int, region text NOT NULL, id int NOT NULL);
ALTER TABLE sale ATTACH PARTITION sale_west FOR VALUES IN ('west');
CREATE TABLE line (id int PRIMARY KEY, sale int, region text,
  FOREIGN KEY (sale, region) REFERENCES sale ON DELETE CASCADE ON UPDATE CASCADE);
INSERT INTO sale VALUES (1, 'east', 10), (2, 'west', 20), (3, 'east', 30);
INSERT INTO line VALUES (1, 1, 'east'), (2, 2, 'west');`

for (const options of [
  { login: 'writer' },
  { login: 'writer', isOlder: true },
  { capture: true },
] as const) {
  const variant = JSON.stringify(options)

  test(`cascades over several levels, with cycles, are undone: ${variant}`, async (t) => {
    const { expectUndone } = await openSchema(t, server, schema, options)
    await expectUndone('UPDATE team SET code = code - 10')
    await expectUndone('DELETE FROM team WHERE id = 1')
    await expectUndone('DELETE FROM person WHERE id = 2')
    await expectUndone('UPDATE team SET code = 11 WHERE id = 1')
    await expectUndone('UPDATE team SET id = 7 WHERE id = 1', 'DELETE FROM team WHERE id = 7')
    await expectUndone('UPDATE "Slot" SET "No" = "No" + 5')
    await expectUndone('UPDATE person SET id = id + 100')
    await expectUndone(
      'INSERT INTO team VALUES (1, 5), (4, 6) ON CONFLICT (id) DO UPDATE SET code = excluded.code',
    )
    await expectUndone(
      'WITH gone AS (DELETE FROM team WHERE id < 3 RETURNING id) SELECT * FROM gone',
    )
    await expectUndone(`INSERT INTO "Slot" VALUES (30, 2)`, `UPDATE "Slot" SET label = 'x'`)
  })

  test(`dependent rows are locked, and count towards maxRows: ${variant}`, async (t) => {
    const db = await openSchema(t, server, schema, { ...options, maxRows: 5 })
    await db.expectRefused('DELETE FROM team WHERE id = 1', /more than 5 rows/)
    const first = await db.run('DELETE FROM person WHERE id = 2')
    await db.expectBlocked('UPDATE note SET amount = 0 WHERE id = 1')
    await db.rollBack(first)
    const second = await db.run('UPDATE note SET amount = 0 WHERE id = 1')
    await db.expectBlocked('DELETE FROM person WHERE id = 2')
    await db.rollBack(second)
  })

  test(`a partitioned table and its partitions are one table: ${variant}`, async (t) => {
    const db = await openSchema(t, server, partitions, options)
    await db.expectUndone(`INSERT INTO sale VALUES (4, 'east', 1), (5, 'west', 2)`)
    await db.expectUndone('UPDATE sale SET amount = 0', 'DELETE FROM sale_west')
    await db.expectUndone(`UPDATE sale SET region = 'west' WHERE region = 'east'`)
    const upsert = `INSERT INTO sale VALUES (2, 'west', 1), (6, 'east', 1) ON CONFLICT (id, region) DO UPDATE SET amount = 1`
    await db.expectUndone(upsert)
    await db.expectUndone(`WITH stored AS (${upsert} RETURNING id) SELECT * FROM stored`)
    const xid = await db.run('UPDATE sale_west SET amount = 0')
    await db.expectBlocked('UPDATE sale SET amount = 1 WHERE id = 2')
    await db.expectBlocked('SELECT FROM sale_west FOR UPDATE')
    await db.rollBack(xid)
  })
}

test('a cascade returns the result of the statement itself', async (t) => {
  const { coordinator, pool } = await openSchema(t, server, schema)
  const { result } = await coordinator.run(() =>
    pool.query('DELETE FROM team WHERE id = $1 RETURNING code', [1]),
  )
  assert.deepEqual([result.command, result.rowCount, result.rows], ['DELETE', 1, [{ code: 10 }]])
})

test('a cascade that was added after the tables were cached is followed', async (t) => {
  const db = await openSchema(t, server, schema, { login: 'writer' })
  await db.expectUndone('DELETE FROM team WHERE id = 1', 'DELETE FROM claim')
  await db.admin(`CREATE TABLE late (id int PRIMARY KEY REFERENCES note ON DELETE CASCADE);
    INSERT INTO late VALUES (1); ALTER TABLE person ADD extra int; UPDATE person SET extra = 1`)
  await db.expectUndone('DELETE FROM team WHERE id = 1')
  await db.admin('ALTER TABLE late ADD FOREIGN KEY (id) REFERENCES claim ON DELETE CASCADE')
  await db.expectUndone('DELETE FROM claim')
})

test("an undo does not cascade into another writer's rows", async (t) => {
  const db = await openSchema(t, server, schema, { login: 'replica' })
  const xid = await db.run('UPDATE team SET code = 11 WHERE id = 1')
  await db.admin('INSERT INTO "Slot" VALUES (11, 9)')
  const { branchId } = await db.expectStuck(xid, /rows of public."Slot" now reference/)
  assert.equal(
    await db.resource.rollbackBranch(xid, branchId, 'now'),
    BranchStatus.PhaseTwo_Rollbacked,
  )
  assert.deepEqual(await db.admin('SELECT count(*) FROM "Slot" WHERE code = 11'), [['3']])
})

test('a child that was stored before its parent, under a deferred key, is undone', async (t) => {
  const { expectUndone } = await openSchema(
    t,
    server,
    `CREATE TABLE parent (id int PRIMARY KEY);
     CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE INITIALLY DEFERRED);
     INSERT INTO child VALUES (1, NULL)`,
  )
  await expectUndone(
    'UPDATE child SET parent = 5; INSERT INTO child VALUES (2, 5); INSERT INTO parent VALUES (5)',
  )
})

test('workers that take parents off a queue each get one', async (t) => {
  const db = await openSchema(
    t,
    server,
    `CREATE TABLE job (id int PRIMARY KEY); CREATE TABLE part (id int PRIMARY KEY REFERENCES job ON DELETE CASCADE);
     INSERT INTO job SELECT generate_series(1, 120); INSERT INTO part TABLE job`,
  )
  const earlier = await db.dump()
  const take =
    'DELETE FROM job WHERE id = (SELECT id FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)'
  const xids = await Promise.all(Array.from({ length: 100 }, () => db.run(take)))
  assert.deepEqual(await db.admin('SELECT count(*) FROM part'), [['20']])
  await Promise.all(xids.map(db.rollBack))
  assert.deepEqual(await db.dump(), earlier)
})

test('a cascade from other parents in each run fails only inside a global transaction', async (t) => {
  const db = await openSchema(
    t,
    server,
    `CREATE SEQUENCE turn; CREATE TABLE job (id int PRIMARY KEY);
     CREATE TABLE part (id int PRIMARY KEY REFERENCES job ON DELETE CASCADE);
     INSERT INTO job SELECT generate_series(1, 100); INSERT INTO part TABLE job`,
  )
  const remove = "DELETE FROM job WHERE id = (SELECT nextval('turn'))"
  await assert.rejects(db.run(remove), { code: 'SETTEE_TX_LOCK_CONFLICT' })
  await db.pool.query(remove)
  assert.deepEqual(await db.admin('SELECT count(*) FROM part'), [['99']])
})

test('a row in a partition that was detached meanwhile is not taken for deleted', async (t) => {
  const db = await openSchema(t, server, `${partitions} DROP TABLE line`)
  const xid = await db.run("INSERT INTO sale VALUES (9, 'west', 1)")
  await db.admin('ALTER TABLE sale DETACH PARTITION sale_west')
  await db.expectStuck(xid, /its rows were changed since/)
})
