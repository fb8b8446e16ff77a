import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createApp } from '@settee/boot'
import { ask } from '@settee/boot/testing'
import { guard } from '@settee/guard/module'
import { createManualClock, processLogger, type Logger } from '@settee/kit'
import { createRpcClient, createRpcServer } from '@settee/rpc'
import { defineContract, defineErrors, defineModule, http, method } from './index.ts'

const stockError = defineErrors({ SOLD_OUT: { retryable: false, summary: 'None is left.' } })
const contract = defineContract('Stock', {
  look: method<{ sku: string }, string>({ isIdempotent: true, http: 'GET /:sku' }),
  take: method<{ sku: string }, string>(),
})
const resource = 'Stock:1.0.look'
const refused = { code: 'SETTEE_GUARD_REFUSED' }

function look({ sku }: { sku: string }): string {
  if (sku === 'broken') throw new Error('a defect')
  if (sku === 'gone') throw stockError('SOLD_OUT', 'none is left')
  return sku
}

async function start(t: TestContext, kind: string, rule: object) {
  const clock = createManualClock()
  const said: unknown[] = []
  const log: Logger = { ...processLogger, warn: (line) => said.push(line), component: () => log }
  const create = () => ({ log, handlers: { look, take: look } })
  const app = await createApp({ name: 'stock' })
    .use(defineModule({ name: 'stock', summary: '', api: contract, create }))
    .use(guard)
    .use(http({ port: 0 }))
    .start({ argv: [], env: {}, clock })
  const { house } = app
  const options = { application: 'stock', guard: house.guard, clock }
  const server = createRpcServer({ ...options, onWarning() {} })
  const caller = createRpcClient(options)
  t.after(() => caller.close())
  t.after(() => Promise.all([server.stop(), app.stop()]))
  server.serve(contract, { look, take: look })
  await server.start()
  house.settings.apply({ [`guard.${kind}`]: JSON.stringify([rule]) })
  const traffic = () => house.parts.find(({ part }) => part.guard)!.part.traffic!()
  const stock = caller.client(contract, { addresses: [server.address] })
  return { app, house, clock, said, stock, traffic }
}

test('a refusal names its rule, is not sent again, harms no other value, and is logged once', async (t) => {
  const { stock, traffic, said } = await start(t, 'param-flow', {
    resource,
    paramKey: 'sku',
    count: 1,
  })
  await stock.look({ sku: 'hot' })
  await assert.rejects(stock.look({ sku: 'hot' }), refused)
  await assert.rejects(
    stock.look({ sku: 'hot' }),
    /guard\.param-flow\[0\] \(count 1\) refuses Stock/,
  )
  await stock.look({ sku: 'cold' })
  assert.deepEqual([traffic(), said.length], [{ callCount: 4, errorCount: 2, sumMs: 0 }, 1])
})

test('a defect opens the breaker of a client, a business error does not', async (t) => {
  const rule = {
    resource: `call:${resource}`,
    grade: 2,
    count: 0,
    minRequestAmount: 1,
    timeWindow: 1,
  }
  const { stock, clock, traffic } = await start(t, 'degrade', rule)
  await assert.rejects(stock.look({ sku: 'gone' }), { code: 'SOLD_OUT' })
  await assert.rejects(stock.look({ sku: 'broken' }), { code: 'SETTEE_RPC_HANDLER_FAILED' })
  await assert.rejects(stock.look({ sku: 'tea' }), refused)
  assert.deepEqual(traffic(), { callCount: 2, errorCount: 1, sumMs: 0 })
  clock.advance(1000)
  await stock.look({ sku: 'tea' })
})

test('HTTP answers 429, but still tells operators; a wrong rule changes nothing', async (t) => {
  const { app, house } = await start(t, 'system', { qps: 0 })
  assert.throws(() => house.settings.apply({ 'guard.system': '[{"qsp":5}]' }), /qsp/)
  const url = app.doors[0]!.address
  assert.equal((await ask(url, '/api/v1/stock/tea')).status, 429)
  assert.equal((await ask(url, '/api/v1/system/needs')).status, 200)
})

test('a call whose time has run out in a queue is not sent', async (t) => {
  const rule = { resource: 'call:Stock:1.0.take', count: 2, controlBehavior: 2 }
  const { stock, clock } = await start(t, 'flow', rule)
  await stock.take({ sku: 'tea' })
  const late = stock.take({ sku: 'tea' }, { timeoutMs: 100 })
  clock.advance(500)
  await assert.rejects(late, /nothing was sent/)
})

test('a piece of code waits for its turn', async (t) => {
  const { house, clock } = await start(t, 'flow', {
    resource: 'pack',
    count: 2,
    controlBehavior: 2,
  })
  const pack = () => house.guard('pack', () => clock.monotonic())
  const turns = [pack(), pack()]
  await assert.rejects(pack(), refused)
  clock.advance(500)
  assert.deepEqual(await Promise.all(turns), [0, 500])
})

test('a rule with a wrong field is refused in plain words', async (t) => {
  await assert.rejects(
    start(t, 'flow', { resource, qps: 1 }),
    /count: is missing; guard\.flow\[0\]\.qps: there is no such field/,
  )
})
