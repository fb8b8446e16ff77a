/**
 * Tests `testApp` with a real database, which responds in real time while the application has a
 * manual clock.
 */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { createApp, fromContext } from '@settee/boot'
import { sharePostgres } from '@settee/databases/shared'
import { defineContract, method, serve } from '@settee/rpc'
import { transactions } from '@settee/tx'
import { Pool } from 'pg'
import { testApp } from '../src/testing.ts'

const server = await sharePostgres()
const database = new Pool({ connectionString: server.url })
after(async () => {
  await database.end()
  await server.stop()
})
await database.query(postgresUndoLogDdl())
await database.query('CREATE TABLE items (id int PRIMARY KEY, count int)')
await database.query('INSERT INTO items VALUES (1, 10)')

const stockContract = defineContract('test.SlowStock', {
  take: method<{ count: number; isPaid: boolean }, { left: number }>(),
})

/** Each call takes 0.3 s of real time. */
const stock = createApp({ name: 'stock' }).use(
  serve(
    stockContract,
    fromContext((ctx) => {
      const tx = transactions(ctx)
      const pool = at(tx, database, { resourceId: 'items' })
      return {
        take: ({ count, isPaid }) =>
          tx.run({ name: 'take', timeoutMs: 2_000 }, async () => {
            await pool.query('SELECT pg_sleep(0.3)')
            const { rows } = await pool.query<{ left: number }>(
              'UPDATE items SET count = count - $1 WHERE id = 1 RETURNING count AS left',
              [count],
            )
            if (!isPaid) throw new Error('not paid')
            return rows[0]!
          }),
      }
    }),
  ),
)

test('the manual clock does not advance while a database query is in flight', async () => {
  await using tested = await testApp(stock)
  const api = tested.client(stockContract)
  const taken = api.take({ count: 3, isPaid: true })
  await tested.advance(60_000)
  assert.deepEqual(await taken, { left: 7 })
  const refused = assert.rejects(api.take({ count: 3, isPaid: false }), {
    code: 'SETTEE_RPC_HANDLER_FAILED',
  })
  await tested.advance(60_000)
  await refused
  const { rows } = await database.query('SELECT count FROM items')
  assert.deepEqual(rows, [{ count: 7 }])
})
