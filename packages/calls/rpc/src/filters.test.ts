/** Filters on the client and on the server. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import {
  currentBusinessKey,
  PendingWork,
  runWithContext,
  SetteeError,
  withBusinessKey,
} from '@settee/kit'
import type { StandardSchema } from '@settee/kit'
import { createClient, createServer, never } from '../test/cluster.ts'
import { defineContract, defineFilter, method } from './index.ts'
import type { Filter, FilterOf, RpcServerOptions, ServeOptions } from './index.ts'

const positive: StandardSchema<number> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value) =>
      Number(value) > 0 ? { value: Number(value) } : { issues: [{ message: 'no' }] },
  },
}

const contract = defineContract('test.Stock', {
  reserve: method<{ count: number }, { left: number }>(),
  tenant: method<void, string>(),
  flaky: method<number, number>({ isIdempotent: true, request: positive }),
})
type Offered = typeof contract.methods

async function start(
  t: TestContext,
  options: Partial<RpcServerOptions> = {},
  own: ServeOptions<Offered> = {},
): Promise<string[]> {
  const server = createServer(t, options)
  server.serve(
    contract,
    {
      reserve: ({ count }) => ({ left: 100 - count }),
      tenant: (_request, call) => call.attachments['tenant'] ?? 'none',
      flaky: () => Promise.reject(new SetteeError('SHOP_BUSY', true, 'busy')),
    },
    own,
  )
  await server.start()
  return [server.address]
}

function createTrace(): { steps: string[]; trace: (name: string) => Filter } {
  const steps: string[] = []
  const trace =
    (name: string): Filter =>
    async (call, next) => {
      steps.push(`${name} ${call.side} ${currentBusinessKey()}`)
      try {
        return await next(call)
      } catch (error) {
        steps.push(`${name} ${(error as SetteeError).code}`)
        throw error
      }
    }
  return { steps, trace }
}

test("filters run in order and in the request's context, and those of other contracts are skipped", async (t) => {
  const { steps, trace } = createTrace()
  const foreign = defineFilter(defineContract('test.Other', { work: method<void, void>() }), never)
  const addresses = await start(t, { filters: [foreign, trace('c')] }, { filters: [trace('d')] })
  const rpc = createClient(t, { filters: [defineFilter(contract, trace('a')), foreign] })
  const stock = rpc.client(contract, { addresses, filters: [trace('b')] })
  assert.deepEqual(await withBusinessKey('k', () => stock.reserve({ count: 1 })), { left: 99 })
  assert.deepEqual(steps, ['a client k', 'b client k', 'c server k', 'd server k'])
})

test('a client filter sees all attempts as one call, and a server filter only valid requests', async (t) => {
  const { steps, trace } = createTrace()
  const addresses = await start(t, { filters: [trace('in')] })
  const rpc = createClient(t, {
    filters: [trace('out')],
    maxAttempts: 2,
    backoff: { minMs: 1, maxMs: 1 },
  })
  const { flaky } = rpc.client(contract, { addresses })
  await assert.rejects(flaky(1), { code: 'SHOP_BUSY' })
  const attempt = ['in server undefined', 'in SHOP_BUSY']
  assert.deepEqual(steps.splice(0), [
    'out client undefined',
    ...attempt,
    ...attempt,
    'out SHOP_BUSY',
  ])
  await assert.rejects(flaky(-1))
  assert.deepEqual(steps, ['out client undefined', 'out SETTEE_RPC_BAD_ARGUMENT'])
})

test("a typed filter changes the request and the result, but not the caller's object", async (t) => {
  const double: FilterOf<Offered> = async (call, next) => {
    // @ts-expect-error: the request is typed only after the method is known.
    const _count = call.request?.count
    if (call.method !== 'reserve') return next(call)
    call.request.count *= 2
    const { left } = await next(call)
    return { left: left + 0.25 }
  }
  const addresses = await start(t, {}, { filters: [double] })
  const request = { count: 5 }
  const stock = createClient(t).client(contract, { addresses, filters: [double] })
  assert.deepEqual(await stock.reserve(request), { left: 80.5 })
  assert.deepEqual(request, { count: 5 })
})

test('filters set and read attachments, refuse calls and answer them', async (t) => {
  const requireTenant: Filter<'server'> = (call, next) => {
    const { tenant } = call.attachments
    if (tenant === undefined) throw new SetteeError('SHOP_NO_TENANT', false, 'who are you?')
    return next({ ...call, attachments: { tenant: `${tenant}!` } })
  }
  const addresses = await start(t, { filters: [requireTenant] })
  const rpc = createClient(t)
  await assert.rejects(rpc.client(contract, { addresses }).tenant(), { code: 'SHOP_NO_TENANT' })
  const stock = rpc.client(contract, {
    addresses,
    filters: [
      (call, next) => {
        if (call.method === 'reserve') return { left: -call.request.count }
        if (call.method === 'flaky') call.timeoutMs = 0
        call.attachments['tenant'] ??= 'ada'
        return next(call)
      },
    ],
  })
  assert.equal(await stock.tenant(), 'ada!')
  assert.equal(await stock.tenant(undefined, { attachments: { tenant: 'bob' } }), 'bob!')
  assert.deepEqual(await stock.reserve({ count: 3 }), { left: -3 })
  await assert.rejects(stock.flaky(1), { code: 'SETTEE_RPC_TIMEOUT' })
})

test('an attachment that UTF-8 would change is refused', async (t) => {
  const stock = createClient(t).client(contract, { addresses: [] })
  await assert.rejects(stock.tenant(undefined, { attachments: { tenant: '😀'.slice(0, 1) } }), {
    code: 'SETTEE_RPC_BAD_OPTION',
    message: /"tenant" has an unpaired surrogate/,
  })
})

test('a filter that forgets the argument of next gets a clear error', async (t) => {
  const forgetful: Filter = (_call, next) => next(undefined as never)
  const stock = createClient(t).client(contract, { addresses: [], filters: [forgetful] })
  await assert.rejects(stock.tenant(), { code: 'SETTEE_RPC_BAD_OPTION', message: /to next\(\)/ })
})

test('a call that a filter delays counts as pending work of its transaction', async (t) => {
  const stock = createClient(t).client(contract, { addresses: [], filters: [never] })
  const context = { xid: '1' }
  const pendingWork = new PendingWork(context)
  runWithContext(context, () => void stock.tenant())
  await assert.rejects(
    pendingWork.finish(0, (text) => new Error(text)),
    /tenant had not ended/,
  )
})
