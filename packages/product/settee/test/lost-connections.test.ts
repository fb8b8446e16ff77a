/**
 * PostgreSQL ends the connections of pools that have no error listener. An unhandled event would
 * fail the test as an uncaught exception.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { at, atDriver, postgresUndoLogDdl } from '@settee/at/postgres'
import { sharePostgres } from '@settee/databases/shared'
import { defineRules } from '@settee/dbproxy'
import { sharded } from '@settee/dbproxy/postgres'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createFileOwner, onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { xa } from '@settee/xa/postgres'
import pg from 'pg'
import { barrier, createApp, stateStore, transactions } from '../src/index.ts'

const owner = createFileOwner()
const database = await sharePostgres()
onCleanUp(owner, () => database.stop())
const admin = new pg.Client({ connectionString: database.url })
await admin.connect()
onCleanUp(owner, () => admin.end())
await admin.query(postgresUndoLogDdl())
const { url } = await startControlPlane(owner, createControlPlane())
const app = await createApp({ name: 'shop' }).start({ argv: [`--url=${url}`, '--log.level=error'] })
onCleanUp(owner, () => app.stop())
const tx = transactions(app.context)

async function endConnections(name: string): Promise<number | null> {
  const sql = `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
    WHERE application_name = $1 AND datname = current_database()`
  return (await admin.query(sql, [name])).rowCount
}

const rules = defineRules({
  name: 'shop',
  shards: ['a'],
  tables: { orders: { key: 'id', type: 'integer', hash: ['a'] } },
})

const wrappers: Record<string, (options: pg.PoolConfig) => pg.Pool> = {
  at: (options) => at(tx, new pg.Pool(options), { resourceId: 'at' }),
  xa: (options) => xa(tx, new pg.Pool(options), { resourceId: 'xa' }),
  'the driver for an ORM': (options) => new (atDriver(tx, pg).Pool)(options),
  barrier(options) {
    const pool = new pg.Pool(options)
    barrier(pool)
    return pool
  },
  sharded: (options) => sharded({ rules, pools: { a: new pg.Pool(options) } }),
}

for (const [name, open] of Object.entries(wrappers)) {
  test(`${name}: the pool survives the loss of an idle and of a checked-out connection`, async (t) => {
    const pool = open({ connectionString: database.url, application_name: name })
    onCleanUp(t, () => pool.end())
    const [idle, held] = [await pool.connect(), await pool.connect()]
    await idle.query('SELECT 1 FROM pg_class LIMIT 1')
    idle.release()
    await held.query('BEGIN')
    await held.query('SELECT 1 FROM pg_class LIMIT 1')
    assert.ok((await endConnections(name))! >= 2)
    // The drivers read the server's last message before the response to this statement.
    await admin.query('SELECT 1')
    await assert.rejects(held.query('COMMIT'))
    held.release()
    await until(() => pool.query('SELECT 1').catch(() => false))
  })
}

test("the application's own listener still gets the error", async (t) => {
  const pool = wrappers['barrier']!({ connectionString: database.url, application_name: 'own' })
  onCleanUp(t, () => pool.end())
  const lost = new Promise<Error & { code?: string }>((resolve) => pool.on('error', resolve))
  await pool.query('SELECT 1')
  await endConnections('own')
  assert.equal((await lost).code, '57P01')
})

test('a state store survives the loss of its connections', async () => {
  const store = stateStore<number>(app.context, { url: database.url })
  await store.set('a', 1)
  assert.ok((await endConnections('settee state'))! >= 1)
  assert.equal((await store.get('a'))?.value, 1)
})
