/** Tests the application with a real PostgreSQL, an in-memory control plane and a manual clock. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { resourceOf, workflows } from 'settee'
import { startPostgres, testApp } from 'settee/testing'
import { buildApp } from './app.ts'
import { checkout } from './checkout.ts'
import { database } from './database.ts'
import { migrate } from './migrate.ts'
import { buildServer } from './server.ts'

const postgres = await startPostgres()
process.env['DATABASE_URL'] = postgres.url
process.env['CONSOLE_PASSWORD'] = 'a-password-for-the-tests'
await migrate()
const tested = await testApp(buildApp(), { nondeterminism: 'fail' })
const { context } = tested.app
const server = await buildServer({ context })

after(async () => {
  await server.close()
  await tested.stop().finally(() => postgres.stop())
})

async function placeOrder(body: object): Promise<number> {
  return (await server.inject({ method: 'POST', url: '/orders', body })).statusCode
}

async function select(sql: string): Promise<unknown[]> {
  return (await resourceOf(context, database).pool.query(sql)).rows
}

test('an order that is sent twice gets one payment, one receipt and one report', async () => {
  const order = { id: 'o1', cents: 500, card: 'valid' }
  assert.deepEqual(await Promise.all([placeOrder(order), placeOrder(order)]), [202, 202])
  await workflows(context).result(checkout, 'o1')
  assert.equal((await server.inject('/orders/o1')).json().status, 'paid')

  await tested.advance(5000)
  assert.deepEqual(await select('SELECT order_id FROM receipts'), [{ order_id: 'o1' }])

  await tested.jump(25 * 3_600_000)
  await tested.advance(5000)
  assert.deepEqual(await select('SELECT cents FROM reports WHERE cents > 0'), [{ cents: '500' }])
})

test('a declined card cancels the order', async () => {
  assert.equal(await placeOrder({ id: 'o2', cents: 700, card: 'expired' }), 202)
  await assert.rejects(workflows(context).result(checkout, 'o2'), {
    code: 'SETTEE_WORKFLOW_FAILED',
  })
  assert.equal((await server.inject('/orders/o2')).json().status, 'cancelled')
  assert.deepEqual(await select(`SELECT * FROM payments WHERE order_id = 'o2'`), [])
})

test('an order with a negative amount is refused', async () => {
  assert.equal(await placeOrder({ id: 'o3', cents: -1, card: 'valid' }), 400)
  assert.equal((await server.inject('/orders/o3')).statusCode, 404)
})

test('the console needs the password, and the readiness route does not', async () => {
  const url = '/settee/api/v1/system/incidents'
  const logIn = (password: string) =>
    server.inject({ url, headers: { authorization: `Basic ${btoa(`admin:${password}`)}` } })
  assert.equal((await server.inject(url)).statusCode, 401)
  assert.equal((await logIn('wrong')).statusCode, 401)
  assert.equal((await logIn('a-password-for-the-tests')).statusCode, 200)
  assert.equal((await server.inject('/actuator/readiness')).statusCode, 200)
})
