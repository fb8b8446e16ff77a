/**
 * MySQL ends the connections of `mysql2` pools that have no error listener. An unhandled event
 * would fail the test as an uncaught exception.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { at, atDriver, mysqlUndoLogDdl } from '@settee/at/mysql'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { defineRules } from '@settee/dbproxy'
import { sharded } from '@settee/dbproxy/mysql'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { shareTestMysql } from '@settee/test-support/mysql'
import { createFileOwner, onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { xa } from '@settee/xa/mysql'
import mysql2 from 'mysql2'
import { createPool, type Pool, type PoolOptions, type RowDataPacket } from 'mysql2/promise'
import { barrier, createApp, mysqlBarrierDdl, transactions } from '../src/index.ts'

const owner = createFileOwner()
const server = await shareTestMysql()
onCleanUp(owner, () => server.stop())
const admin = await server.connect()
const { url } = await startControlPlane(owner, createControlPlane())
const app = await createApp({ name: 'shop' }).start({ argv: [`--url=${url}`, '--log.level=error'] })
onCleanUp(owner, () => app.stop())
const tx = transactions(app.context)

async function createDatabase(): Promise<PoolOptions> {
  const database = uniqueDatabaseName('lost')
  await server.createDatabase(database)
  await admin.query('USE ??', [database])
  await admin.query(mysqlUndoLogDdl())
  await admin.query(mysqlBarrierDdl())
  await admin.query('CREATE TABLE orders (id int PRIMARY KEY)')
  const { host, port, user, password } = server
  return { host, port, user, password, database, connectionLimit: 2 }
}

/** Resolves when the server has closed them. */
async function killConnections({ database }: PoolOptions): Promise<void> {
  const sql = 'SELECT id FROM information_schema.processlist WHERE db = ? AND id <> CONNECTION_ID()'
  const list = async (): Promise<number[]> =>
    (await admin.query<RowDataPacket[]>(sql, [database]))[0].map(({ id }) => id)
  const ids = await list()
  assert.ok(ids.length > 0)
  for (const id of ids) await admin.query('KILL ?', [id])
  await until(async () => !(await list()).some((id) => ids.includes(id)))
}

async function readOrders(): Promise<number[]> {
  return (await admin.query<RowDataPacket[]>('SELECT id FROM orders'))[0].map(({ id }) => id)
}

const rules = defineRules({
  name: 'shop',
  shards: ['a'],
  tables: { orders: { key: 'id', type: 'integer', hash: ['a'] } },
})

const wrappers: Record<string, (options: PoolOptions) => Pool> = {
  at: (options) => at(tx, createPool(options)),
  xa: (options) => xa(tx, createPool(options)),
  'the driver for an ORM': (options) => atDriver(tx, mysql2).createPool(options).promise(),
  barrier(options) {
    const pool = createPool(options)
    barrier(pool)
    return pool
  },
  sharded: (options) => sharded({ rules, pools: { a: createPool(options) } }),
}

for (const [name, open] of Object.entries(wrappers)) {
  test(`${name}: the pool replaces an idle and a checked-out connection (node-mysql2 325)`, async (t) => {
    const options = await createDatabase()
    const pool = open(options)
    onCleanUp(t, () => pool.end())
    const [idle, held] = [await pool.getConnection(), await pool.getConnection()]
    await idle.query('SELECT id FROM orders')
    idle.release()
    await held.query('BEGIN')
    await held.query('INSERT INTO orders (id) VALUES (1)')
    await killConnections(options)
    await assert.rejects(held.query('INSERT INTO orders (id) VALUES (2)'))
    await assert.rejects(held.query('COMMIT'))
    // The driver reports the failure of a statement without a callback as another event.
    ;(held.connection as unknown as mysql2.Connection).query('ROLLBACK').on('error', () => {})
    held.release()

    const replaced = [await pool.getConnection(), await pool.getConnection()]
    for (const [index, connection] of replaced.entries()) {
      await connection.query('INSERT INTO orders (id) VALUES (?)', [10 + index])
      connection.release()
    }
    assert.deepEqual(await readOrders(), [10, 11])
  })
}

for (const name of ['at', 'xa']) {
  test(`${name}: a global transaction that loses its connection writes nothing`, async (t) => {
    const options = await createDatabase()
    const pool = wrappers[name]!(options)
    onCleanUp(t, () => pool.end())
    const losing = tx.run({ name: 'lose' }, async () => {
      const connection = await pool.getConnection()
      try {
        await connection.beginTransaction()
        await connection.query('INSERT INTO orders (id) VALUES (1)')
        await killConnections(options)
        await connection.commit()
      } finally {
        connection.release()
      }
    })
    await assert.rejects(losing)
    await tx.run({ name: 'next' }, () => pool.query('INSERT INTO orders (id) VALUES (2)'))
    await until(async () => (await readOrders()).length > 0)
    assert.deepEqual(await readOrders(), [2])
  })
}
