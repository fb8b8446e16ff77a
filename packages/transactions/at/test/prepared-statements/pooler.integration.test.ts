/** AT mode behind PgBouncer in transaction mode, which gives each transaction another session. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { hasRecentPgbouncer } from '@settee/databases/pgbouncer'
import { startPooler } from '@settee/test-support/pooler'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { barrier, postgresBarrierDdl } from '@settee/tx'
import pg from 'pg'
import { createPostgresResource } from '../../src/postgres/postgres-resource.ts'
import { MemoryCoordinator } from '../support/coordinator.ts'
import { createFixture } from '../support/postgres/fixture.ts'
import { drivers, openService, urlOf } from './postgres-service.ts'

let server: TestPostgres
before(async () => {
  assert.ok(hasRecentPgbouncer(), 'PgBouncer 1.21 is missing: run npm run setup:integration')
  server = await shareTestPostgres()
})
after(() => server.stop())

const schema =
  'CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)'
const update = 'UPDATE t SET v = v + $1 WHERE id = $2'

/**
 * Returns the names of the prepared statements in both of the pooler's sessions. Two open
 * transactions occupy one each, so this also waits until the pooler has logged in twice.
 */
async function listPrepared(url: string): Promise<string[]> {
  const clients = [new pg.Client(url), new pg.Client(url)]
  try {
    const names: string[] = []
    for (const client of clients) {
      await client.connect()
      await client.query('BEGIN')
      const { rows } = await client.query('SELECT name FROM pg_prepared_statements')
      names.push(...rows.map(({ name }) => name))
    }
    // The pooler would close a session whose client leaves within a transaction.
    for (const client of clients) await client.query('COMMIT')
    return names
  } finally {
    await Promise.all(clients.map((client) => client.end()))
  }
}

/** [the option, PgBouncer's max_prepared_statements] */
const cases = [
  ['auto', 0],
  [true, 100],
  [true, 0],
] as const

for (const driver of drivers) {
  for (const [preparedStatements, max] of cases) {
    test(`${driver}: preparedStatements ${preparedStatements} with a pooler that keeps ${max} statements`, async (t) => {
      const { address, plain } = await createFixture(server, schema)
      const limit = `max_prepared_statements = ${max}`
      const settings = `pool_mode = transaction\ndefault_pool_size = 2\nserver_round_robin = 1\n${limit}`
      const url = await startPooler(t, urlOf(address), settings)
      assert.deepEqual(await listPrepared(url), [])
      const service = openService(t, driver, url, { max: 3, preparedStatements })
      const add = (amount: number) =>
        Promise.all(
          [1, 2, 3].map(async (id) => {
            const { xid } = await service.coordinator.run(async () => {
              for (let i = 0; i < 3; i++) {
                await service.query(update, [amount, id])
                await service.transaction(async (query) => {
                  await query('SELECT 1')
                  await query(update, [amount, id])
                })
              }
            })
            await service.coordinator.commit(xid)
          }),
        )
      await add(1)
      const names = await listPrepared(url)
      if (preparedStatements === 'auto') assert.deepEqual(names, [])
      if (max > 0) assert.notDeepEqual(names, [])
      await plain.query('ALTER TABLE t ALTER v TYPE bigint')
      await add(1e10)
      await service.undo(() => service.query(update, [1, 1]))
      assert.deepEqual((await plain.query('SELECT DISTINCT v FROM t')).rows, [{ v: '60000000006' }])
    })
  }
}

for (const [name, isPooled, preparedStatements, count] of [
  ['prepares its claim', false, undefined, 1],
  ['prepares nothing behind a pooler', true, undefined, 0],
  ['follows preparedStatements: false', false, false, 0],
  ['prepares nothing behind a pooler with preparedStatements: true', true, true, 0],
] as const) {
  test(`a barrier ${name}, and runs each key once`, async (t) => {
    const { address, plain } = await createFixture(server, postgresBarrierDdl() + schema)
    const direct = urlOf(address)
    const url = isPooled ? await startPooler(t, direct, 'pool_mode = transaction') : direct
    const pool = new pg.Pool({ connectionString: url, max: 1 })
    t.after(() => pool.end())
    if (preparedStatements !== undefined) {
      const port = new MemoryCoordinator()
      const { resource } = createPostgresResource({
        pool,
        port,
        preparedStatements,
        respectGlobalLocks: false,
      })
      t.after(() => resource.close?.())
    }
    const once = barrier(pool)
    const add = (i: number) => once(`key ${i}`, { sql: update, values: [1, 1] })
    for (let i = 0; i < 40; i++) {
      assert.deepEqual([await add(i), await add(i)], [true, false])
      if (i % 20 !== 15) continue
      const { rowCount } = await pool.query('SELECT FROM pg_prepared_statements')
      assert.equal(rowCount, count)
      await pool.query('DISCARD ALL')
    }
    assert.deepEqual((await plain.query('SELECT v FROM t WHERE id = 1')).rows, [{ v: 40 }])
  })
}
