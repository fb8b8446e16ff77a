/** A statement that waits for another writer's row lock must record the row as that writer left it. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { until } from '@settee/test-support/until'
import { openSchema, triggerSql } from '../support/postgres/schemas.ts'

let server: TestPostgres
before(async () => {
  server = await shareTestPostgres()
})
after(() => server.stop())

const columns = '(id int PRIMARY KEY, quantity int, updated_at timestamptz)'
const plain = `CREATE TABLE stock ${columns};`
const partitioned = `CREATE TABLE stock ${columns} PARTITION BY RANGE (id);
  CREATE TABLE low PARTITION OF stock FOR VALUES FROM (0) TO (10);
  CREATE TABLE high PARTITION OF stock FOR VALUES FROM (10) TO (20);`
const touch = (table: string) =>
  triggerSql('touch', `BEFORE UPDATE ON ${table}`, 'NEW.updated_at = now(); RETURN NEW;')
const rest = `INSERT INTO stock VALUES (1, 100);
  CREATE TABLE note (id int PRIMARY KEY, stock_id int REFERENCES stock ON DELETE CASCADE);`

const deduct = 'UPDATE stock SET quantity = quantity - 1'
const statements = [
  `${deduct} WHERE id = 1`,
  `${deduct} FROM (VALUES (1)) AS v (id) WHERE stock.id = v.id`,
  `WITH changed AS (${deduct} RETURNING id) SELECT * FROM changed`,
  `SELECT 1; ${deduct}`,
  'INSERT INTO stock VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET quantity = stock.quantity - 1',
  'DELETE FROM stock',
]
const merge =
  'MERGE INTO stock USING (VALUES (1)) AS v (id) ON stock.id = v.id ' +
  'WHEN MATCHED THEN UPDATE SET quantity = quantity - 1'
const inPartitions = ['UPDATE low SET quantity = quantity - 1', 'UPDATE stock SET id = 11']

const schemas = [
  ['no trigger', plain, []],
  ['a BEFORE UPDATE trigger', plain + touch('stock'), []],
  ['a disabled trigger', `${plain + touch('stock')} ALTER TABLE stock DISABLE TRIGGER touch;`, []],
  ['partitions', partitioned, inPartitions],
  ['a trigger on one partition', partitioned + touch('low'), inPartitions],
] as const

type Database = Awaited<ReturnType<typeof openSchema>>

async function expectOtherWriteKept(db: Database, text: string) {
  await db.admin('UPDATE stock SET quantity = 100')
  await db.admin('BEGIN; UPDATE stock SET quantity = 90')
  const running = db.run(text)
  const waiting = 'SELECT FROM pg_locks WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))'
  await Promise.race([running, until(async () => (await db.admin(waiting)).length > 0)])
  await db.admin('COMMIT')
  const xid = await running
  assert.notDeepEqual(await db.admin('SELECT id, quantity FROM stock'), [[1, 90]], text)
  await db.rollBack(xid)
  assert.deepEqual(await db.admin('SELECT id, quantity FROM stock'), [[1, 90]], text)
}

for (const [name, schema, more] of schemas) {
  for (const capture of [false, true]) {
    test(`with ${name}${capture ? ' and capture' : ''}, a rollback keeps the write that a statement waited for`, async (t) => {
      const db = await openSchema(t, server, schema + rest, { capture })
      const [[hasMerge]] = await db.admin(
        "SELECT current_setting('server_version_num')::int >= 180000",
      )
      for (const text of [...statements, ...more, ...(hasMerge ? [merge] : [])])
        await expectOtherWriteKept(db, text)
    })
  }
}

test('the first statement after a migration has added the trigger keeps that write too', async (t) => {
  const db = await openSchema(t, server, plain + rest)
  await db.expectUndone(deduct)
  await db.admin(touch('stock'))
  await expectOtherWriteKept(db, deduct)
})
