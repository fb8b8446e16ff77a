/** Runs statements of global transactions on a schema, and compares dumps of all its tables. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { shareTestMysql } from '@settee/test-support/mysql'
import { BranchStatus } from '@settee/tx/internal/resource'
import type { Connection } from 'mysql2/promise'
import { createFixture, isRefused, type Fixture } from './fixture.ts'

export interface SchemaCase extends Fixture {
  dump(): Promise<unknown>
  /** Runs the statements on one connection, in a global transaction that stays open. */
  begin(...statements: readonly string[]): Promise<string>
  /** Asserts that all branches are rolled back. */
  rollBack(xid: string): Promise<void>
  /** Asserts that the rollback needs an operator, and has changed nothing. */
  assertDirty(xid: string, reason: RegExp): Promise<void>
  /** Asserts that the statements change rows as without AT mode, and that a rollback undoes that. */
  assertUndone(...statements: readonly string[]): Promise<void>
  /** Asserts that the statement changes nothing, and that its local transaction can commit. */
  assertRefused(sql: string, reason: RegExp): Promise<void>
}

export async function openSchemaCase(
  t: TestContext,
  schema: string,
  options: Parameters<typeof createFixture>[2] = {},
  startServer: typeof shareTestMysql = shareTestMysql,
): Promise<SchemaCase> {
  const server = await startServer()
  const fixture = await createFixture(server, schema, {
    lockWaitMs: 0,
    lockWaitWithRowLocksMs: 0,
    respectGlobalLocks: false,
    ...options,
  })
  const { coordinator, dirty, plain, pool } = fixture
  const [client, bare] = [await pool.getConnection(), await plain.getConnection()]
  t.after(() => fixture.close().finally(() => server.stop()))
  const db: SchemaCase = {
    ...fixture,
    dump: () => dumpTables(bare),
    async begin(...statements) {
      const { xid } = await coordinator.run(async () => {
        for (const sql of statements) await client.query(sql)
      })
      return xid
    },
    async rollBack(xid) {
      const statuses = await coordinator.rollback(xid)
      assert.deepEqual(
        dirty.splice(0).map(({ error }) => error.message),
        [],
      )
      assert.ok(statuses.every((status) => status === BranchStatus.PhaseTwo_Rollbacked))
    },
    async assertDirty(xid, reason) {
      const before = await db.dump()
      await coordinator.rollback(xid)
      assert.match(dirty.splice(0)[0]?.error.message ?? 'it was rolled back', reason)
      assert.deepEqual(await db.dump(), before)
    },
    async assertUndone(...statements) {
      const before = await db.dump()
      await bare.query(['BEGIN', ...statements].join(';'))
      const expected = await db.dump()
      await bare.query('ROLLBACK')
      assert.notDeepEqual(expected, before)
      const xid = await db.begin(...statements)
      assert.deepEqual(await db.dump(), expected)
      await db.rollBack(xid)
      assert.deepEqual(await db.dump(), before)
      assert.equal(await fixture.undoCount(), 0)
    },
    async assertRefused(sql, reason) {
      const before = await db.dump()
      await coordinator.run(async () => {
        await client.query('BEGIN')
        await assert.rejects(client.query(sql), isRefused(reason), sql)
        await client.query('COMMIT')
      })
      assert.deepEqual(await db.dump(), before)
    },
  }
  return db
}

async function dumpTables(connection: Connection): Promise<unknown> {
  const read = async (sql: string): Promise<string[][]> =>
    (await connection.query({ sql, rowsAsArray: true }))[0] as unknown as string[][]
  const rows: string[] = []
  for (const [name] of await read("SHOW FULL TABLES WHERE Table_type <> 'VIEW'")) {
    if (name === 'undo_log') continue
    for (const row of await read(`SELECT * FROM \`${name}\``))
      rows.push(`${name} ${JSON.stringify(row)}`)
  }
  return rows.toSorted()
}
