import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { after, suite, test } from 'node:test'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import { at as atSqlite } from '@settee/at/sqlite'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { shareTestPostgres } from '@settee/test-support/postgres'
import { forkNode } from '@settee/test-support/process'
import { barrier, outsideTransactions, postgresBarrierDdl } from '@settee/tx'
import pg from 'pg'
import postgres from 'postgres'
import { addOne, counting, schema, startTx } from '../barrier/cases.ts'
import { called, read, testBarrierScope, testUnwrapped, unwrapped } from './cases.ts'
import { currentWork } from '@settee/kit/internal'

const server = await shareTestPostgres()
const stack = new AsyncDisposableStack()
const connectionString = server.url
const openPool = (max = 1, driver = pg) =>
  stack.adopt(new driver.Pool({ connectionString, max }), (pool) => pool.end())
const openSql = () => stack.adopt(postgres(connectionString, { max: 1 }), (sql) => sql.end())
// This pool has connected before anything was guarded.
const plain = openPool()
await plain.query(`${postgresUndoLogDdl()} ${postgresBarrierDdl()} ${schema}`)
const query = async (sql: string) => (await plain.query(sql)).rows
const counts = counting({ query })
const tx = await startTx()
const run = (work: () => unknown) => tx.run({ name: 'transfer' }, work)
after(() => stack.disposeAsync().then(() => server.stop()))

async function onClient(pool: pg.Pool, send: (client: pg.PoolClient) => unknown): Promise<void> {
  const client = await pool.connect()
  try {
    await send(client)
  } finally {
    client.release()
  }
}

suite('pg', () => {
  testUnwrapped(tx, {
    open: openPool,
    query,
    forms: {
      'pool.query': (pool, sql) => pool.query(sql),
      'a client': (pool, text) => onClient(pool, (client) => client.query({ text })),
      'a Query': (pool, text) =>
        onClient(pool, (client) =>
          called((done) =>
            client
              .query(new pg.Query(text))
              .on('error', done)
              .on('end', () => done(null)),
          ),
        ),
      'nested callbacks': (pool, sql) =>
        called((done) =>
          pool.connect((_, client, release) =>
            client!.query(read, () => client!.query(sql, (error) => (release(), done(error)))),
          ),
        ),
    },
  })

  counts('a pool that is older than the guard is covered', 0, () =>
    assert.rejects(
      run(() => plain.query(addOne)),
      unwrapped,
    ),
  )

  counts('a declared module declares the pools that an ORM opens', 1, () =>
    run(() => openPool(1, outsideTransactions(pg)).query(addOne)),
  )

  test('a wrapped pool, and what is no pool, cannot be declared', () => {
    for (const target of [atPostgres(tx, openPool()), {}, undefined])
      assert.throws(() => outsideTransactions(target!), { code: 'SETTEE_TX_BAD_OPTION' })
  })
})

suite('postgres', () => {
  testUnwrapped(tx, {
    open: openSql,
    query,
    forms: {
      unsafe: (sql, text) => sql.unsafe(text),
      'a fragment': (sql, text) => sql`${sql.unsafe(text)}`,
      'a savepoint': (sql, text) =>
        sql.begin((local) => local.savepoint((inner) => inner.unsafe(text))),
    },
  })

  counts('a write that is built and never started rolls its transaction back', 0, async () => {
    const sql = atPostgres(tx, openSql())
    const forgetful = run(async () => {
      await sql`UPDATE counter SET n = n + 1 WHERE id = 2`
      void sql`UPDATE counter SET n = n + 1 WHERE id = 1`
    })
    await assert.rejects(forgetful, { code: 'SETTEE_TX_NOT_AWAITED', message: /never started/ })
    await run(() => void sql`SELECT 1`)
  })

  counts('a write that is built and never started rolls a barrier back', 0, async () => {
    const sql = openSql()
    const forgetful = barrier(openPool())('k', async (db) => {
      await db.query(addOne)
      void sql`UPDATE counter SET n = n + 1 WHERE id = 2`
    })
    await assert.rejects(forgetful, { code: 'SETTEE_TX_NOT_AWAITED', message: /never started/ })
  })

  counts('a barrier refuses it below an ORM too', 0, async () => {
    const sql = openSql()
    const once = barrier<postgres.TransactionSql>({
      dialect: 'postgres',
      transaction: (work) => sql.begin(work),
      rowsOf: (local, text) => local.unsafe(text),
    })
    await assert.rejects(
      once('k', (local) => local.unsafe(addOne)),
      /takes pg, but not postgres/,
    )
  })
})

for (const isWrapped of [false, true]) {
  suite(`a barrier on ${isWrapped ? 'a wrapped' : 'a plain'} pool of pg`, () => {
    const pool = isWrapped ? atPostgres(tx, openPool(3)) : openPool(3)
    const [wrapped, sql] = [atPostgres(tx, openPool()), openSql()]
    const others = [
      query,
      (text: string) => onClient(pool, (client) => client.query(text)),
      (text: string) => wrapped.query(text),
      (text: string) => tx.run({ name: 'inner' }, () => wrapped.query(text)),
      async (text: string) => sql.unsafe(text),
    ]
    testBarrierScope({ once: barrier(pool), pool, others, query })
  })
}

counts('a declared pool may write inside a barrier', 1, () => {
  const log = outsideTransactions(openPool())
  return barrier(openPool())('k', () => log.query(addOne))
})

counts('two barriers on one database cannot share a name, in any attempt', 1, async () => {
  const [first, second] = [barrier(openPool()), barrier(openPool())]
  for (const attempt of [{ idempotencyKey: 'k' }, { idempotencyKey: 'k' }]) {
    const message = { ...attempt, [currentWork]: attempt }
    await first(message, { sql: addOne })
    await assert.rejects(second(message, { sql: addOne }), /two barriers on one database/)
  }
})

suite('node:sqlite', () => {
  const file = join(createTemporaryFolder({ after } as never), 'counter.db')
  const open = () => stack.use(new DatabaseSync(file))
  const other = open()
  other.exec(`${schema}; CREATE TABLE settee_barrier (id)`)
  const tagOf = (sql: string) => Object.assign([sql], { raw: [sql] })
  testUnwrapped(tx, {
    open,
    query: async (sql) => other.prepare(sql).all(),
    forms: {
      exec: (database, sql) => database.exec(sql),
      'a statement': (database, sql) => database.prepare(sql).all(),
      'a tag store': (database, sql) => database.createTagStore().run(tagOf(sql)),
    },
  })

  test('a wrapped database writes only through its pool', async () => {
    const database = new DatabaseSync(':memory:')
    database.exec(schema)
    const pool = atSqlite(tx, database, { resourceId: 'jdbc:sqlite:direct' })
    await run(async () => {
      assert.throws(() => database.exec(addOne), unwrapped)
      await pool.query(addOne)
    })
    assert.equal(database.prepare(read).get()!['n'], 1)
  })

  test('after an error has ended the transaction of a barrier, no write commits', async () => {
    using database = new DatabaseSync(':memory:')
    database.exec(schema)
    const swallowing = barrier(database)('k', (db) => {
      assert.throws(() => db.exec('INSERT OR ROLLBACK INTO counter VALUES (1, 0)'))
      db.exec(addOne)
    })
    await assert.rejects(swallowing, { code: 'SETTEE_TX_BARRIER_ROLLED_BACK' })
    assert.equal(database.prepare(read).get()!['n'], 0)
  })
})

suite('a barrier on the pool of node:sqlite', () => {
  const database = new DatabaseSync(':memory:')
  database.exec(schema)
  const pool = atSqlite(tx, database, { resourceId: 'jdbc:sqlite:barrier' })
  const readRows = async (sql: string) => (await pool.query(sql)).rows
  testBarrierScope({ once: barrier(pool), pool, others: [], query: readRows })
})

for (const driver of ['pg', 'mysql2', 'mariadb', './both-apis-child.ts', 'postgres']) {
  for (const how of ['import', 'require']) {
    test(`${driver} is covered when a later ${how} loads it`, async (t) => {
      const script = new URL('./late-driver.ts', import.meta.url)
      const { code } = await forkNode(t, [script, driver, how]).ended
      assert.equal(code, 0)
    })
  }
}
