// Needs its own process: it sets DATABASE_URL.
/**
 * Interrupts the settlement at its critical points, on real files, and checks what the audit
 * detects.
 */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createApp, type Run } from 'settee'
import { testApp } from 'settee/testing'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { auditSettlement } from '../src/audit.ts'
import { openDatabase } from '../src/database.ts'
import { createDatabases } from '../src/databases.ts'
import { seedSql } from '../src/purchases.ts'
import { settle } from '../src/services/settlement.ts'

const shipLate = "INSERT INTO shipments VALUES ('late', 'ada', 1, 7, NULL)"

test('a second attempt pays the rest, and the next firing what was shipped meanwhile', async (t) => {
  assert.deepEqual(await settleTwice(t, shipLate), { settledCount: 3, wronglySettled: [] })
})

test('without the barrier the audit finds money that was paid twice', async (t) => {
  assert.deepEqual(await settleTwice(t, `${shipLate}; DELETE FROM settee_barrier`), {
    settledCount: 4,
    wronglySettled: ['first 2 times', 'seller 1 has a balance of 207 instead of 107'],
  })
})

test('the audit finds an order without a payout, and a payout without an order', async (t) => {
  assert.deepEqual(await settleTwice(t, shipLate.replace('late', 'undone')), {
    settledCount: 3,
    wronglySettled: ['late never', 'undone unpaid'],
  })
})

/** Runs two firings. The first attempt is aborted after its first seller, and then `sql` runs. */
async function settleTwice(t: TestContext, sql: string) {
  const folder = createTemporaryFolder(t)
  const databases = await createDatabases('sqlite', folder, {
    ...seedSql,
    order: `INSERT INTO orders VALUES ('first', 'ada', 'product-1', 1, 100, ''),
      ('second', 'ada', 'product-2', 1, 30, ''), ('late', 'ada', 'product-1', 1, 7, '')`,
    shipping: `${seedSql.shipping};
      INSERT INTO shipments VALUES ('first', 'ada', 1, 100, NULL), ('second', 'ada', 2, 30, NULL)`,
  })
  process.env['DATABASE_URL'] = databases.urlOf('shipping')
  await using tested = await testApp(createApp({ name: 'shipping' }))
  const database = openDatabase(tested.app.context)
  const attempt = (idempotencyKey: string, signal = t.signal) =>
    settle(database, {
      idempotencyKey,
      signal,
      shard: 0,
      shardCount: 1,
      log() {},
      progress() {},
    } as unknown as Run)
  await assert.rejects(attempt('monday', AbortSignal.abort()), { name: 'AbortError' })
  await databases.query('shipping', sql)
  await attempt('monday')
  await attempt('tuesday')
  return await auditSettlement(databases)
}
