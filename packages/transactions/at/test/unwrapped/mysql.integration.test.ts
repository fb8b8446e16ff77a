import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, suite } from 'node:test'
import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { shareTestMysql } from '@settee/test-support/mysql'
import { barrier, mysqlBarrierDdl, outsideTransactions } from '@settee/tx'
import mariadb from 'mariadb'
import * as mariadbCallbacks from 'mariadb/callback'
import mysqlCallbacks from 'mysql2'
import mysql from 'mysql2/promise'
import { addOne, counting, schema, startTx } from '../barrier/cases.ts'
import { called, read, testBarrierScope, testUnwrapped, unwrapped } from './cases.ts'

const server = await shareTestMysql()
const database = uniqueDatabaseName('unwrapped')
await server.createDatabase(database)
const { host, port, user, password } = server
const place = { host, port, user, password, database, connectionLimit: 1, connectTimeout: 30_000 }
const forMariadb = { ...place, acquireTimeout: 60_000, allowPublicKeyRetrieval: true }
const other = await server.connect({
  host,
  port,
  user,
  password,
  database,
  multipleStatements: true,
})
const query = async (sql: string) => (await other.query(sql))[0]
await query(`${mysqlUndoLogDdl()}; ${mysqlBarrierDdl()}; ${schema}; CREATE TABLE weight (n INT)`)
const counts = counting({ query })
const bundled = createRequire(import.meta.url)('mariadb') as typeof mariadb
const tx = await startTx()
const stack = new AsyncDisposableStack()
const keep = <Pool extends { end(): unknown }>(pool: Pool) =>
  stack.adopt(pool, (one) => void one.end())
after(() => stack.disposeAsync().then(() => server.stop()))

async function onConnection<Connection extends { release(): unknown }>(
  pool: { getConnection(): Promise<Connection> },
  send: (connection: Connection) => unknown,
): Promise<void> {
  const connection = await pool.getConnection()
  try {
    await send(connection)
  } finally {
    await connection.release()
  }
}

suite('mysql2 with promises', () => {
  testUnwrapped(tx, {
    open: () => keep(mysql.createPool(place)),
    query,
    forms: {
      query: (pool, sql) => pool.query(sql),
      execute: (pool, sql) => pool.execute({ sql }),
      'a statement': (pool, sql) =>
        onConnection(pool, async (one) => (await one.prepare(sql)).execute([])),
    },
  })
})

suite('mysql2 with callbacks', () => {
  testUnwrapped(tx, {
    open: () => keep(mysqlCallbacks.createPool(place)),
    query,
    forms: {
      nested: (pool, sql) => called((done) => pool.query(read, () => pool.query(sql, done))),
      events: (pool, sql) =>
        called((done) =>
          pool
            .query(sql)
            .on('error', done)
            .on('end', () => done(null)),
        ),
    },
  })
})

for (const [name, driver] of Object.entries({ 'as a module': mariadb, 'as a bundle': bundled })) {
  suite(`mariadb ${name}`, () => {
    testUnwrapped(tx, {
      open: () => keep(driver.createPool(forMariadb)),
      query,
      forms: {
        query: (pool, sql) => pool.query(sql),
        'a connection': (pool, sql) => onConnection(pool, (one) => one.execute({ sql })),
        'a statement': (pool, sql) =>
          onConnection(pool, async (one) => (await one.prepare(sql)).execute([])),
      },
    })

    counts('a single connection is refused, unless its module is declared', 1, async () => {
      const plain = keep(await driver.createConnection(forMariadb))
      const declared = keep(await outsideTransactions(driver).createConnection(forMariadb))
      await tx.run({ name: 'transfer' }, async () => {
        await assert.rejects(plain.query(addOne), unwrapped)
        await declared.query(addOne)
      })
    })
  })
}

suite('mariadb with callbacks', () => {
  testUnwrapped(tx, {
    open: () => keep(mariadbCallbacks.createPool(forMariadb)),
    query,
    forms: {
      nested: (pool, sql) => called((done) => pool.query(read, () => pool.query(sql, done))),
    },
  })
})

const three = { connectionLimit: 3 }
const pools = {
  mysql2: () => mysql.createPool({ ...place, ...three }),
  'mysql2 under at': () => at(tx, mysql.createPool({ ...place, ...three })),
  mariadb: () => mariadb.createPool({ ...forMariadb, ...three }),
  'mariadb under at': () =>
    at(tx, mariadb.createPool({ ...forMariadb, ...three }), { database, resourceId: 'mariadb' }),
}
for (const [name, open] of Object.entries(pools)) {
  suite(`a barrier on ${name}`, () => {
    const [pool, second] = [keep(open()), keep(open())] as mysql.Pool[] as [mysql.Pool, mysql.Pool]
    const others = [
      (sql: string) => second.query(sql),
      (sql: string) => onConnection(pool, (one) => one.query(sql)),
    ]
    testBarrierScope({ once: barrier(pool), pool, others, query })

    counts("the driver's methods cannot end the barrier's transaction", 0, async () => {
      for (const method of ['beginTransaction', 'commit', 'rollback'] as const) {
        const ending = barrier(pool)('k', (db) => db.query(addOne).then(() => db[method]()))
        await assert.rejects(ending, { code: 'SETTEE_TX_UNSUPPORTED_SQL' }, method)
      }
    })
  })
}

counts("after a caught deadlock in an ORM's transaction, no write commits", 0, async () => {
  const pool = keep(mysql.createPool(place))
  const once = barrier<mysql.PoolConnection>({
    dialect: 'mysql',
    transaction: (run) =>
      onConnection(pool, async (one) => {
        await one.query('BEGIN')
        await run(one).finally(() => one.query('ROLLBACK'))
      }),
    rowsOf: async (one, sql) => (await one.query(sql))[0],
  })
  const lockSecond = 'SELECT n FROM counter WHERE id = 2 FOR UPDATE'
  // InnoDB ends the transaction that has written less.
  await query(`BEGIN; INSERT INTO weight VALUES (0)${', (0)'.repeat(99)}; ${lockSecond}`)
  const swallowing = once('k', async (db) => {
    await db.query(addOne)
    const rivalEnded = query(`${addOne}; ROLLBACK`)
    await assert.rejects(db.query(lockSecond), { code: 'ER_LOCK_DEADLOCK' })
    await rivalEnded
    await db.query(addOne)
  })
  await assert.rejects(swallowing, { code: 'SETTEE_TX_BARRIER_ROLLED_BACK' })
})
