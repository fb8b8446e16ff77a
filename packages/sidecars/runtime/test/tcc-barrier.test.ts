/** The guide's barrier function in a real PostgreSQL, behind a TCC action. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { until } from '@settee/test-support/until'
import { barrier, postgresBarrierDdl } from '@settee/tx'
import pg from 'pg'
import { startEnvironment, type Received } from './support/runtime.ts'
import { createStock, handleStock, readGuideBlocks, readStock } from './support/stock-app.ts'
import { resource, transactionClient } from './support/transactions.ts'

test("the guide's barrier", async (t) => {
  const database = await sharePostgres()
  const pool = new pg.Pool({ connectionString: database.url })
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  t.after(() => pool.end().then(() => database.stop()))
  await createStock(pool)
  const received: Received[] = []
  const handle = ({ path, headers }: Received) => handleStock(pool, path, headers)
  const app = await startHttpApp(async (request) => {
    received.push(request)
    if (request.headers['x-sold-out']) return { status: 200, body: 'false\n' }
    return { status: request.headers['x-delay'] ? 504 : await handle(request) }
  })
  const routes = { try: '/stock/reserve', confirm: '/stock/confirm', cancel: '/stock/cancel' }
  await startRuntime('stock', { app: app.address, resources: [resource('TccAction', 'a', routes)] })
  const { begin, end, status, invoke, waitFor } = transactionClient(await startRuntime('shop'))
  await waitFor('stock')
  /** Returns the try, and its confirm or cancel. */
  async function run(verb: 'commit' | 'rollback', headers = {}) {
    const xid = await begin()
    await invoke('stock', 'stock/reserve', xid, '{}', headers)
    await end(xid, verb)
    await until(async () => (await status(xid)).isFinished)
    return received.slice(-2) as [Received, Received]
  }
  const asOtherPhase = (request: Received, path: string, phase: string) =>
    handle({ ...request, path, headers: { ...request.headers, 'barrier-phase': phase } })

  await t.test('a repeated try or confirm is skipped, and a cancel is then refused', async () => {
    const [tried, confirmed] = await run('commit')
    assert.deepEqual(await Promise.all([tried, confirmed].map(handle)), [200, 200])
    assert.equal(await asOtherPhase(tried, '/stock/cancel', 'cancel'), 500)
    assert.deepEqual(await readStock(pool), [9, 0, 1])
  })

  await t.test('a repeated cancel is skipped, and a try or confirm is then refused', async () => {
    const [tried, cancelled] = await run('rollback')
    assert.deepEqual(await Promise.all([tried, cancelled].map(handle)), [500, 200])
    assert.equal(await asOtherPhase(tried, '/stock/confirm', 'confirm'), 500)
    assert.deepEqual(await readStock(pool), [9, 0, 1])
  })

  await t.test('a cancel without a try does nothing, and blocks the late try', async () => {
    const [tried, cancelled] = await run('commit', { 'x-delay': 'yes' })
    assert.equal(cancelled.path, '/stock/cancel')
    assert.deepEqual(await Promise.all([tried, cancelled].map(handle)), [500, 200])
    assert.deepEqual(await readStock(pool), [9, 0, 1])
  })

  await t.test('a try that responds with false is cancelled', async () => {
    const [, ended] = await run('commit', { 'x-sold-out': 'yes' })
    assert.equal(ended.path, '/stock/cancel')
  })

  await t.test('concurrent tries and cancels of one branch leave nothing reserved', async () => {
    const pair = await run('commit', { 'x-delay': 'yes' })
    for (let round = 0; round < 10; round++) {
      await pool.query('DELETE FROM settee_barrier WHERE id = $1', [pair[0].headers['barrier-id']])
      await Promise.all([...pair, ...pair].map(handle))
      assert.deepEqual(await readStock(pool), [9, 0, 1])
    }
  })

  await t.test('barrier() in TypeScript has the same table, and reads these rows', async () => {
    assert.ok(readGuideBlocks('sql')[0]!.startsWith(postgresBarrierDdl()))
    const [tried, confirmed] = (await run('commit')).map(({ headers }) =>
      String(headers['idempotency-key']),
    )
    const key = { idempotencyKey: confirmed!, confirms: tried }
    assert.equal(await barrier(pool)(key, () => assert.fail()), false)
  })
})
