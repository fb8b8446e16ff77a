import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { createApp, defineModule } from '@settee/boot'
import { grpcError, statusOf } from '@settee/grpc'
import { GrpcServer } from '@settee/grpc/internal/server'
import { Secret } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { runWithXid, transactions, type Tx } from '@settee/tx'
import { defineBranch } from '@settee/tx/internal/resource'
import protobuf from 'protobufjs'
import { startEnvironment, type Received } from '../../test/support/runtime.ts'
import { resource, transactionClient } from '../../test/support/transactions.ts'
import { unary } from '../api/grpc-method.ts'
import type { RuntimeConfig } from '../config/model.ts'
import { applicationClient, type ApplicationClient } from '../invocation/application-client.ts'
import { invokeRequest, invokeResponse } from '../invocation/messages.ts'
import { daprCallbackService } from '../protocol/fields.ts'
import { readTccSpecs } from './tcc-resource.ts'

const routes = { try: '/reserve', confirm: '/confirm', cancel: '/cancel' }
const resources = [resource('TccAction', 'reserve', routes)]
const binary = Buffer.from([0, 255, 254, 13, 10, 128])

/** Publishes in the transaction of an invocation, as its handler would. */
function publishIn(runtime: Parameters<typeof transactionClient>[0], { headers }: Received) {
  const xid = String(headers['tx-xid'])
  return runtime.request('POST', '/v1.0/publish/pubsub/half', '1', { 'tx-xid': xid })
}

test('transactions and TCC routes', async (t) => {
  const { startRuntime, startHttpApp, startApp } = await startEnvironment(t)
  const received: Received[] = []
  const slowCall = Promise.withResolvers<void>()
  const app = await startHttpApp(async (request) => {
    received.push(request)
    if (request.path === '/half') await publishIn(stock, request)
    if (request.path === '/slow') await slowCall.promise
    return { status: Number(request.headers['x-status'] ?? 200), body: 'reply' }
  })
  const optional = { ...routes, try: 'optional', allowWithoutTransaction: true }
  const stockOptions = {
    app: app.address,
    resources: [...resources, resource('TccAction', 'optional', optional)],
  }
  let stock = await startRuntime('stock', stockOptions)
  const shop = await startRuntime('shop')
  const { begin, end, status, invoke, waitFor } = transactionClient(shop)
  await waitFor('stock')
  const callsOf = (xid: string) => received.filter(({ headers }) => headers['tcc-xid'] === xid)
  const pathsOf = (xid: string) => callsOf(xid).map(({ path }) => path)

  await t.test("a commit confirms with the try's bytes, and can be repeated", async () => {
    const xid = await begin()
    const headers = { 'content-type': 'a/b', 'barrier-id': 'mine', tcc_phase: 'mine' }
    const response = await invoke('stock', 'reserve?n=%201', xid, binary, headers)
    assert.equal(await response.text(), 'reply')
    assert.deepEqual(await status(xid), { xid, status: 'active', isFinished: false })
    for (let count = 0; count < 2; count++)
      assert.deepEqual(await end(xid, 'commit'), [200, 'committed'])
    assert.deepEqual(await end(xid, 'rollback'), [409, 'committed'])
    await until(async () => (await status(xid)).isFinished)
    const [tried, confirmed] = callsOf(xid) as [Received, Received]
    assert.deepEqual(pathsOf(xid), ['/reserve?n=%201', '/confirm?n=%201'])
    assert.deepEqual([confirmed.body, confirmed.headers['content-type']], [binary, 'a/b'])
    for (const [call, phase] of [
      [tried, 'try'],
      [confirmed, 'confirm'],
    ] as const) {
      const key = `${xid}:${String(tried.headers['tcc-branch-id'])}:${phase}`
      assert.deepEqual([call.headers['tcc-phase'], call.headers['idempotency-key']], [phase, key])
      assert.deepEqual([call.headers['tx-xid'], call.headers['tcc_phase']], [undefined, undefined])
    }
    assert.equal(confirmed.headers['barrier-id'], tried.headers['barrier-id'])
  })

  await t.test('a rollback cancels, and a later try or commit is refused', async () => {
    const xid = await begin()
    await invoke('stock', 'Reserve/', xid)
    assert.deepEqual(await end(xid, 'rollback'), [200, 'rolledBack'])
    assert.deepEqual(await end(xid, 'commit'), [409, 'rolledBack'])
    assert.equal((await invoke('stock', 'reserve', xid)).ok, false)
    assert.deepEqual(pathsOf(xid), ['/Reserve/', '/cancel'])
  })

  await t.test(
    'a failed try or call prevents the commit, unless the call has written nothing',
    async () => {
      for (const [path, outcome, paths] of [
        ['reserve', [409, 'rolledBack'], ['/reserve', '/cancel']],
        ['half', [409, 'rolledBack'], []],
        ['other', [200, 'committed'], []],
      ] as const) {
        const xid = await begin()
        assert.equal((await invoke('stock', path, xid, '', { 'x-status': '409' })).status, 409)
        assert.deepEqual(await end(xid, 'commit'), outcome)
        await until(async () => (await status(xid)).isFinished)
        assert.deepEqual(pathsOf(xid), paths)
      }
    },
  )

  await t.test('the largest try is stored, and a larger one prevents the commit', async () => {
    const path = `reserve?${'q'.repeat(1980)}`
    for (const [size, code, outcome] of [
      [40_960, 200, 'committed'],
      [40_961, 413, 'rolledBack'],
    ] as const) {
      const xid = await begin()
      assert.equal((await invoke('stock', path, xid, Buffer.alloc(size, 255))).status, code)
      assert.equal((await end(xid, 'commit'))[1], outcome)
    }
  })

  await t.test('a commit during a running invocation becomes a rollback', async () => {
    const xid = await begin()
    const running = invoke('stock', 'slow', xid)
    await until(() => received.at(-1)!.path === '/slow')
    assert.deepEqual(await end(xid, 'commit'), [409, 'rolledBack'])
    slowCall.resolve()
    await running
  })

  await t.test('a transaction that times out is rolled back', async () => {
    const xid = await begin({ timeoutMs: 1 })
    await until(async () => (await status(xid)).status === 'rolledBack')
    assert.match((await status(xid)).reason!, /timeout/)
    assert.deepEqual(await end(xid, 'commit'), [409, 'rolledBack'])
  })

  await t.test('a try needs an xid, and nobody may invoke confirm or cancel', async () => {
    const statuses = ['reserve', 'optional', 'confirm', 'cancel'].map(
      async (path) => (await invoke('stock', path, '')).status,
    )
    assert.deepEqual(await Promise.all(statuses), [400, 200, 403, 403])
  })

  await t.test('only the application that began a transaction may commit it', async () => {
    const xid = await begin()
    const other = transactionClient(stock)
    assert.deepEqual(await other.end(xid, 'commit'), [403, undefined])
    assert.deepEqual(await other.end(xid, 'rollback'), [200, 'rolledBack'])
  })

  await t.test('a forgotten xid is unknown, and a malformed request is refused', async () => {
    const xid = '127.0.0.1:1:9007199254740993'
    assert.equal((await status(xid)).status, 'unknown')
    for (const verb of ['commit', 'rollback'] as const)
      assert.deepEqual(await end(xid, verb), [500, 'unknown'])
    assert.deepEqual(await end('7', 'commit'), [400, undefined])
    for (const body of [{ timeout: 5 }, { timeoutMs: -1 }, { name: 7 }, '{'])
      assert.equal((await shop.request('POST', '/v1.0/transactions', body)).status, 400)
    assert.equal(
      (await shop.request('POST', '/v1.0/transactions', '', { 'tx-xid': xid })).status,
      400,
    )
  })

  await t.test('the app id settee reaches the same routes', async () => {
    const { xid } = (await (await invoke('settee', 'transactions', '')).json()) as { xid: string }
    const call = (verb: string) =>
      invoke('settee', `transactions/${encodeURIComponent(xid)}/${verb}`, xid)
    assert.equal((await call('rollback')).status, 200)
    const refusal = await call('commit')
    const { errorCode } = (await refusal.json()) as { errorCode: string }
    assert.deepEqual([refusal.status, errorCode], [409, 'ERR_TRANSACTION_ROLLED_BACK'])
    assert.equal((await invoke('settee', 'shutdown', '')).status, 404)
  })

  await t.test('a client that is built from the .proto file can call every method', async () => {
    const text = readFileSync(new URL('../../proto/transactions.proto', import.meta.url), 'utf8')
    const service = protobuf.parse(text).root.resolveAll().lookupService('Transactions')
    const called = new Set<string>()
    const call = async (name: string, request: object) => {
      const { resolvedRequestType: input, resolvedResponseType: output } = service.methods[name]!
      const path = `/${service.fullName.slice(1)}/${name}`
      called.add(name)
      const bytes = await shop.grpc.unary(path, input!.encode(request).finish())
      return output!.toObject(output!.decode(bytes), { enums: String })
    }
    const { xid, status: begun } = await call('Begin', { name: 'first' })
    assert.equal(begun, 'ACTIVE')
    assert.deepEqual(await call('Commit', { xid }), { xid, status: 'COMMITTED' })
    assert.deepEqual(await call('GetStatus', { xid }), {
      xid,
      status: 'COMMITTED',
      isFinished: true,
    })
    assert.equal(await call('Rollback', { xid }).catch(statusOf), 'FAILED_PRECONDITION')
    const second = { xid: (await call('Begin', {})).xid, reason: 'why' }
    assert.deepEqual(await call('Rollback', second), { ...second, status: 'ROLLED_BACK' })
    assert.equal(await call('Commit', second).catch(statusOf), 'ABORTED')
    assert.equal((await call('GetStatus', { xid: 'a:1:999999' })).status, 'UNKNOWN')
    assert.equal(await call('Commit', { xid: 'a:1:999999' }).catch(statusOf), 'UNKNOWN')
    assert.equal(await call('Begin', { timeoutMs: -1 }).catch(statusOf), 'INVALID_ARGUMENT')
    assert.deepEqual([...called].toSorted(), Object.keys(service.methods).toSorted())
  })

  await t.test('a TypeScript transaction includes the try of a gRPC application', async () => {
    const calls: string[] = []
    const onInvoke = unary(invokeRequest, invokeResponse, ({ method, data }, { metadata }) => {
      const body = Buffer.from(data.value).toString()
      calls.push(`${method} ${String(metadata['tcc-phase'])} ${body}`)
      if (method === 'reserve' && body === 'taken') throw grpcError('ABORTED', 'taken')
      return {}
    })
    const methods = { [`${daprCallbackService}/OnInvoke`]: onInvoke }
    const server = new GrpcServer({ name: 'seats', methods, onError: assert.ifError })
    const port = await server.start(0, '127.0.0.1')
    t.after(() => server.stop())
    const address = { host: '127.0.0.1', port, protocol: 'grpc', token: new Secret('') } as const
    await startRuntime('seats', { app: address, resources })
    const { tx, seats } = await startTypeScriptApp('trips')
    await until(() => seats.invoke({ path: '/ping' }).then(Boolean, () => false))
    const book = (body: string) =>
      tx.run({ name: 'trip' }, () => seats.invoke({ path: '/reserve', body }).catch(() => {}))
    await book('12A')
    await assert.rejects(book('taken'), { code: 'SETTEE_TX_ROLLED_BACK' })
    await until(() => calls.at(-1) === 'cancel cancel taken')
    const expected = ['reserve try 12A', 'confirm confirm 12A', 'reserve try taken']
    assert.deepEqual(calls.slice(-4, -1), expected)
  })

  await t.test('both runtimes can be replaced between try and confirm', async () => {
    const former = await startRuntime('shop')
    const xid = await transactionClient(former).begin()
    await invoke('stock', 'reserve', xid, binary)
    await Promise.all([former.running.stop(), stock.running.stop()])
    const retired = { confirm: '/moved', cancel: '/cancel' }
    const successor = { app: app.address, resources: [resource('TccAction', 'reserve', retired)] }
    stock = await startRuntime('stock', successor)
    assert.deepEqual(await end(xid, 'commit'), [200, 'committed'])
    await until(async () => (await status(xid)).isFinished)
    assert.deepEqual(pathsOf(xid), ['/reserve', '/moved'])
    assert.deepEqual(callsOf(xid)[1]!.body, binary)
  })

  await t.test('a branch in the stored format route/1 is confirmed', async () => {
    const { tx, stop } = await startTypeScriptApp('stock')
    const join = defineBranch(tx, { name: 'reserve', confirm: () => assert.fail() })
    const xid = await begin()
    const stored = {
      format: 'route/1',
      body: 'AP/+DQqA',
      contentType: 'a/b',
      query: 'n=1',
      typeUrl: '',
    }
    await runWithXid(xid, () => join(stored))
    await stop()
    await end(xid, 'commit')
    await until(() => pathsOf(xid).length > 0)
    assert.deepEqual([pathsOf(xid), callsOf(xid)[0]!.body], [['/moved?n=1'], binary])
  })

  await t.test('a publish goes out only on commit, also if its runtime was replaced', async () => {
    const events: string[] = []
    const inbox = await startHttpApp(({ path, body }) => {
      if (path === '/orders') events.push(JSON.parse(body.toString()).data)
      return {}
    })
    const spec = { pubsubname: 'pubsub', topic: 'orders', routes: { default: '/orders' } }
    const subscription = { ...resource('Subscription', 'a', spec), apiVersion: 'dapr.io/v2alpha1' }
    await startRuntime('mail', { app: inbox.address, resources: [subscription] })
    let sales = await startRuntime('sales')
    const publish = async (data: string, xid: string) => {
      const path = '/v1.0/publish/pubsub/orders?metadata.partitionKey=k'
      assert.equal((await sales.request('POST', path, `"${data}"`, { 'tx-xid': xid })).status, 204)
    }
    const [dropped, kept] = await Promise.all([0, 1].map(() => transactionClient(sales).begin()))
    await publish('dropped', dropped!)
    await publish('kept', kept!)
    await sales.running.stop()
    sales = await startRuntime('sales')
    await publish('before', '')
    await transactionClient(sales).end(dropped!, 'rollback')
    await transactionClient(sales).end(kept!, 'commit')
    await until(() => events.includes('kept'))
    assert.deepEqual(events, ['before', 'kept'])
  })

  async function startTypeScriptApp(name: string) {
    let clients!: { tx: Tx; seats: ApplicationClient }
    const module = defineModule({
      name: 'clients',
      summary: 'The clients of a test.',
      create(ctx) {
        clients = { tx: transactions(ctx), seats: applicationClient(ctx, 'seats') }
        return {}
      },
    })
    const running = await startApp(createApp({ name }).use(module))
    return { ...clients, stop: () => running.stop() }
  }
})

test('an invalid TccAction is refused with its file and field', () => {
  const read = (spec: object, overrides = {}, app: unknown = {}) =>
    readTccSpecs({
      app: app ?? undefined,
      resources: [{ ...resource('TccAction', 'a', spec), ...overrides }],
    } as unknown as RuntimeConfig)
  for (const [attempt, message] of [
    [() => read({ ...routes, cancle: 'x' }), /"a" in test.yaml: spec.cancle is unknown/],
    [() => read({ try: 'a', confirm: 'b' }), /spec.cancel is missing/],
    [() => read({ ...routes, try: '/a/:id' }), /spec.try is invalid/],
    [() => read({ ...routes, try: 'Cancel' }), /shares its try route/],
    [() => read(routes, { apiVersion: 'settee/v2' }), /apiVersion/],
    [() => read(routes, {}, null), /--app-port/],
  ] as const)
    assert.throws(attempt, { code: 'SETTEE_RUNTIME_BAD_OPTION', message })
})
