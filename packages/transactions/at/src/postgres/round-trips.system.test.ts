/** Counts the round trips to the database that a statement needs. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type pg from 'pg'
import { createFixture, type Fixture } from '../../test/support/postgres/fixture.ts'
import { asOlderServer } from '../../test/support/postgres/older-server.ts'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { watchWire } from '../../test/support/postgres/wire.ts'

/** A pool whose connections record their queries. */
function recording(pool: pg.Pool, log: string[]): pg.Pool {
  const nameOf = (text: string): string => /^\w+/.exec(text)?.[0] ?? 'catalog'
  return watchWire(pool, { onTrip: (texts) => log.push(texts.map(nameOf).join(', ')) })
}

const undo = 'INSERT, COMMIT'

describe('round trips of a statement of its own, when its table is known', () => {
  let server: TestPostgres
  before(async () => {
    server = await shareTestPostgres()
  })
  after(() => server.stop())

  async function tripsOf(fixture: Fixture, log: string[], sql: string): Promise<string[]> {
    const run = () => fixture.coordinator.run(() => fixture.pool.query(sql, [1]))
    const { xid } = await run()
    await fixture.coordinator.commit(xid)
    log.length = 0
    const second = await run()
    const trips = [...log]
    await fixture.coordinator.commit(second.xid)
    return trips
  }

  const schema = 'CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)'
  const update = 'UPDATE t SET v = v + 1 WHERE id = $1'

  test('PostgreSQL 18: BEGIN with the statement, the undo log with COMMIT', async () => {
    const log: string[] = []
    const fixture = await createFixture(server, schema, { wrap: (pool) => recording(pool, log) })
    assert.deepEqual(await tripsOf(fixture, log, update), ['BEGIN, UPDATE', undo])
    const upsert = 'INSERT INTO t VALUES ($1, 1) ON CONFLICT (id) DO UPDATE SET v = t.v + 1'
    assert.deepEqual(await tripsOf(fixture, log, upsert), ['BEGIN, INSERT', undo])
  })

  test('an explicit BEGIN goes with the next change, and a rollback undoes that', async () => {
    const log: string[] = []
    const { coordinator, pool, plain } = await createFixture(server, schema, {
      wrap: (one) => recording(one, log),
    })
    const client = (await pool.connect()) as pg.PoolClient
    const tripsOfAll = async (...statements: string[]): Promise<string[]> => {
      log.length = 0
      const { xid } = await coordinator.run(async () => {
        for (const sql of statements) await client.query(sql, sql === update ? [1] : [])
      })
      const trips = [...log]
      await coordinator.rollback(xid)
      assert.deepEqual((await plain.query('SELECT v FROM t')).rows, [{ v: 1 }])
      return trips
    }
    await tripsOfAll(update)
    assert.deepEqual(await tripsOfAll('BEGIN', update, 'COMMIT'), ['BEGIN, UPDATE', undo])
    assert.deepEqual(await tripsOfAll('begin;', update, 'ROLLBACK'), ['BEGIN, UPDATE', 'ROLLBACK'])
    assert.deepEqual(await tripsOfAll('BEGIN', 'COMMIT'), ['BEGIN, COMMIT'])
    assert.deepEqual(await tripsOfAll('BEGIN', 'SELECT 1', 'COMMIT'), ['BEGIN', 'SELECT', 'COMMIT'])
    assert.deepEqual(await tripsOfAll('BEGIN READ ONLY', 'COMMIT'), ['BEGIN', 'COMMIT'])
    await coordinator.run(async () => {
      assert.equal((await client.query('BEGIN')).command, 'BEGIN')
      assert.equal(client.getTransactionStatus(), 'T')
      await client.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE')
      const { rows } = await client.query('SHOW transaction_isolation')
      assert.deepEqual(rows, [{ transaction_isolation: 'serializable' }])
      await client.query('COMMIT')
    })
    client.release()
  })

  test('a first statement that fails after BEGIN ends the transaction, and is not taken for prepared', async () => {
    const { coordinator, pool, plain } = await createFixture(server, schema)
    const client = (await pool.connect()) as pg.PoolClient
    const named = { name: 'set', text: 'UPDATE t SET w = $1 WHERE id = 1', values: [5] }
    const circular: { self?: object } = {}
    circular.self = circular
    await coordinator.run(async () => {
      await client.query(update, [0])
      for (const [query, error] of [
        [named, { code: '42703' }],
        [{ text: update, values: ['one'] }, { code: '22P02' }],
        [{ text: update, values: [circular] }, /circular/],
      ] as const) {
        await client.query('BEGIN')
        await assert.rejects(client.query({ ...query, values: [...query.values] }), error)
        await assert.rejects(client.query(update, [1]))
        assert.equal((await client.query('COMMIT')).command, 'ROLLBACK')
        assert.equal(client.getTransactionStatus(), 'I')
      }
      await plain.query('ALTER TABLE t ADD w int')
      for (const query of [{ text: 'BEGIN' }, named, { text: 'COMMIT' }]) await client.query(query)
    })
    client.release()
    assert.deepEqual((await plain.query('SELECT v, w FROM t')).rows, [{ v: 1, w: 5 }])
  })

  test('only a table that has triggers or foreign keys has its triggers listed', async () => {
    const texts: string[] = []
    const withChild = `${schema}; CREATE TABLE u (id int PRIMARY KEY REFERENCES t)`
    for (const [tables, isListed] of [
      [schema, false],
      [withChild, true],
    ] as const) {
      const wrap = (pool: pg.Pool) => watchWire(pool, { onTrip: (sent) => texts.push(...sent) })
      const sent = await tripsOf(await createFixture(server, tables, { wrap }), texts, update)
      assert.deepEqual(
        sent.map((text) => text.includes('pg_trigger')),
        [false, isListed, false, false],
      )
    }
  })

  test('before: the rows of an UPDATE are read first', async () => {
    const log: string[] = []
    const wrap = (pool: pg.Pool): pg.Pool => asOlderServer(recording(pool, log))
    const fixture = await createFixture(server, schema, { wrap })
    assert.deepEqual(await tripsOf(fixture, log, update), ['BEGIN, SELECT', 'UPDATE', undo])
  })
})

test('an undo log of many megabytes is compressed and read again', async () => {
  const server = await shareTestPostgres()
  try {
    const schema = "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a')"
    const { coordinator, pool, plain } = await createFixture(server, schema)
    const { xid } = await coordinator.run(async () => {
      await pool.query('UPDATE t SET v = $1', ['é'.repeat(6_000_000)])
    })
    const { rows } = await plain.query(
      'SELECT context, length(rollback_info) AS size FROM undo_log',
    )
    const [row] = rows as [{ context: string; size: number }]
    assert.equal(row.context, 'serializer=jackson&compressorType=ZIP')
    assert.ok(row.size < 100_000, String(row.size))
    await coordinator.rollback(xid)
    assert.deepEqual((await plain.query('SELECT v FROM t')).rows, [{ v: 'a' }])
  } finally {
    await server.stop()
  }
})
