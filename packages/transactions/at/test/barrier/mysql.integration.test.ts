import assert from 'node:assert/strict'
import { after, suite, test } from 'node:test'
import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import { barrier, mysqlBarrierDdl, type Barrier } from '@settee/tx'
import { createPool as createMariadbPool } from 'mariadb'
import { createPool } from 'mysql2/promise'
import { startTestMysql } from '@settee/test-support/mysql'
import { addOne, counting, schema, startTx, testBarrier } from './cases.ts'

// Without strict mode the server cuts what is too long.
const server = await startTestMysql({ args: ['--sql-mode=', '--innodb-lock-wait-timeout=60'] })
await server.createDatabase('shipping')
const { host, port, user, password } = server
const place = { host, port, user, password, database: 'shipping' }
const other = await server.connect({ ...place, multipleStatements: true })
const query = async (sql: string) => (await other.query(sql))[0]
await query(`${mysqlUndoLogDdl()}; ${mysqlBarrierDdl()}; ${schema}; CREATE TABLE weight (n INT)`)
const tx = await startTx()
after(() => server.stop())

interface Queries {
  query(sql: string): Promise<unknown>
}

const pools = {
  mysql2: () => createPool(place),
  'mysql2 under at': () => at(tx, createPool(place)),
  mariadb: () => createMariadbPool({ ...place, connectTimeout: 30_000, acquireTimeout: 60_000 }),
}

for (const [name, open] of Object.entries(pools)) {
  suite(name, () => {
    const pool = open()
    after(() => pool.end())
    const once: Barrier<Queries> = barrier(pool)
    const counts = counting({ query })
    testBarrier(tx, { once, query, run: (db, sql) => db.query(sql) })

    counts('work that swallows a deadlock commits nothing, not even what follows', 0, async () => {
      const lockSecond = 'SELECT n FROM counter WHERE id = 2 FOR UPDATE'
      // InnoDB ends the transaction that has written less.
      await query(`BEGIN; INSERT INTO weight VALUES (0)${', (0)'.repeat(99)}; ${lockSecond}`)
      const swallowing = once('k', async (db) => {
        await db.query(addOne)
        const rival = query(`${addOne}; ROLLBACK`)
        await assert.rejects(db.query(lockSecond), { code: 'ER_LOCK_DEADLOCK' })
        await rival
        await db.query(addOne)
      })
      await assert.rejects(swallowing, { code: 'SETTEE_TX_BARRIER_ROLLED_BACK' })
    })

    counts('the pool is as before, also after a lost connection', 2, async () => {
      const die = (db: Queries) => db.query(addOne).then(() => db.query('KILL CONNECTION_ID()'))
      await assert.rejects(once('k', die))
      await once('k', (db) => db.query(addOne))
      const queries: Queries = pool
      await queries.query(addOne)
    })
  })
}

test('without the table nothing runs, and the error has its DDL', async (t) => {
  const pool = createPool({ ...place, database: 'mysql' })
  t.after(() => pool.end())
  await assert.rejects(
    barrier(pool)('k', () => assert.fail()),
    ({ message }: Error) => message.endsWith(mysqlBarrierDdl()),
  )
})
