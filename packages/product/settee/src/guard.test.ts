import assert from 'node:assert/strict'
import { get } from 'node:http'
import { test, type TestContext } from 'node:test'
import { createApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { guard } from '@settee/guard/internal/module'
import {
  createManualClock,
  PendingWork,
  processLogger,
  runWithContext,
  type Logger,
} from '@settee/kit'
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
  const output: unknown[] = []
  const log: Logger = { ...processLogger, warn: (line) => output.push(line), component: () => log }
  const lookByHttp = t.mock.fn(look)
  const create = () => ({ log, handlers: { look: lookByHttp, take: look } })
  const app = await createApp({ name: 'stock' })
    .use(defineModule({ name: 'stock', summary: '', api: contract, create }))
    .use(guard)
    .use(http({ port: 0 }))
    .start({ argv: [], env: {}, clock })
  const { context: ctx } = app
  const options = { application: 'stock', guard: ctx.guard, clock }
  const server = createRpcServer({ ...options, onWarning() {} })
  const caller = createRpcClient(options)
  t.after(() => caller.close())
  t.after(() => Promise.all([server.stop(), app.stop()]))
  const take = t.mock.fn(look)
  server.serve(contract, { look, take })
  await server.start()
  ctx.settings.apply({ [`guard.${kind}`]: JSON.stringify([rule]) })
  const traffic = () => ctx.modules.find(({ instance }) => instance.guard)!.instance.traffic!()
  const stock = caller.client(contract, { addresses: [server.address] })
  return { app, ctx, clock, output, stock, take, traffic, lookByHttp }
}

test('a refusal names its rule, is not retried, affects no other value, and is logged once', async (t) => {
  const { stock, traffic, output } = await start(t, 'param-flow', {
    resource,
    paramKey: 'sku',
    count: 1,
  })
  await stock.look({ sku: 'hot' })
  await assert.rejects(stock.look({ sku: 'hot' }), refused)
  await assert.rejects(
    stock.look({ sku: 'hot' }),
    /guard\.param-flow\[0\] \(count 1\) refuses "Stock/,
  )
  await stock.look({ sku: 'cold' })
  assert.deepEqual([traffic(), output.length], [{ callCount: 4, errorCount: 2, sumMs: 0 }, 1])
})

test("an unexpected error opens a client's circuit breaker, and a business error does not", async (t) => {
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

test('HTTP answers 429 but still serves operators; an invalid rule changes nothing', async (t) => {
  const { app, ctx } = await start(t, 'system', { qps: 0 })
  assert.throws(() => ctx.settings.apply({ 'guard.system': '[{"qsp":5}]' }), /qsp/)
  const url = app.listeners[0]!.address
  assert.equal((await ask(url, '/api/v1/stock/tea')).status, 429)
  assert.equal((await ask(url, '/api/v1/system/incidents')).status, 200)
})

test('a call that times out in a queue is not sent, and opens no circuit breaker', async (t) => {
  const rule = { resource: 'call:Stock:1.0.take', count: 2, controlBehavior: 2 }
  const { stock, clock, ctx } = await start(t, 'flow', rule)
  const breaker = {
    resource: rule.resource,
    grade: 2,
    count: 0,
    minRequestAmount: 1,
    timeWindow: 9,
  }
  ctx.settings.apply({
    'guard.flow': JSON.stringify([rule]),
    'guard.degrade': JSON.stringify([breaker]),
  })
  await stock.take({ sku: 'tea' })
  const late = stock.take({ sku: 'tea' }, { timeoutMs: 100 })
  clock.advance(500)
  await assert.rejects(late, /nothing was sent/)
  clock.advance(500)
  await stock.take({ sku: 'tea' })
})

test('a queued call is sent with the values that it had when it was made', async (t) => {
  const rule = { resource: 'call:Stock:1.0.take', count: 2, controlBehavior: 2 }
  const { stock, clock } = await start(t, 'flow', rule)
  const request = { sku: 'tea' }
  await stock.take(request)
  const queued = stock.take(request)
  request.sku = 'rice'
  clock.advance(500)
  assert.equal(await queued, 'tea')
})

test("a call that is cancelled in its provider's queue is not executed", async (t) => {
  const rule = { resource: 'Stock:1.0.take', count: 2, controlBehavior: 2 }
  const { stock, clock, take, traffic } = await start(t, 'flow', rule)
  const roundTrip = () => stock.look({ sku: 'tea' })
  await stock.take({ sku: 'tea' })
  const caller = new AbortController()
  const queued = stock.take({ sku: 'tea' }, { signal: caller.signal })
  await roundTrip()
  caller.abort()
  await assert.rejects(queued, { code: 'SETTEE_RPC_CANCELLED' })
  await roundTrip()
  clock.advance(500)
  await roundTrip()
  assert.deepEqual([take.mock.callCount(), traffic().callCount, traffic().errorCount], [1, 5, 0])
})

test('a queued HTTP request whose client has disconnected is not executed', async (t) => {
  const rule = { resource: 'GET:/api/v1/stock/:sku', count: 2, controlBehavior: 2 }
  const { app, clock, lookByHttp } = await start(t, 'flow', rule)
  const url = app.listeners[0]!.address
  await ask(url, '/api/v1/stock/tea')
  const timerCount = clock.pendingCount
  const queued = get(`${url}/api/v1/stock/rice`).on('error', () => {})
  while (clock.pendingCount === timerCount) await ask(url, '/health')
  queued.destroy()
  while (app.listeners[0]!.connectionCount > 0) await new Promise(setImmediate)
  clock.advance(500)
  await ask(url, '/health')
  assert.equal(lookByHttp.mock.callCount(), 1)
})

test('a transaction does not commit while its work waits in a queue', async (t) => {
  const { ctx } = await start(t, 'flow', { resource: 'pack', count: 2, controlBehavior: 2 })
  await ctx.guard('pack', () => {})
  const context = { xid: '127.0.0.1:8091:1' }
  const pending = new PendingWork(context)
  runWithContext(context, () => void ctx.guard('pack', () => {}))
  await assert.rejects(pending.finish(null, Error), /pack had not ended/)
})

test('a result whose `then` getter throws releases its slot', async (t) => {
  const { ctx } = await start(t, 'flow', { resource: 'pack', grade: 0, count: 1 })
  const strict = new Proxy({}, { get: () => assert.fail('no such field') })
  await assert.rejects(
    ctx.guard('pack', () => strict),
    /no such field/,
  )
  await ctx.guard('pack', () => {})
})

test('a guarded function waits in the queue of its rule', async (t) => {
  const { ctx, clock } = await start(t, 'flow', {
    resource: 'pack',
    count: 2,
    controlBehavior: 2,
  })
  const pack = () => ctx.guard('pack', () => clock.monotonic())
  const turns = [pack(), pack()]
  await assert.rejects(pack(), refused)
  clock.advance(500)
  assert.deepEqual(await Promise.all(turns), [0, 500])
})

test('a rule with an invalid field is refused with a clear message', async (t) => {
  await assert.rejects(
    start(t, 'flow', { resource, qps: 1 }),
    /count: is missing; guard\.flow\[0\]\.qps: there is no such field/,
  )
})
