import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import type { SetteeError } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { startGrpcApp } from '../../test/support/pubsub.ts'
import { startEnvironment } from '../../test/support/runtime.ts'
import { resource, transactionClient } from '../../test/support/transactions.ts'
import { daprCallbackService } from '../protocol/fields.ts'

test('no call fails or runs twice during a rolling restart', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const handled: string[] = []
  const startReplica = async () => {
    const held = Promise.withResolvers<void>()
    const state = { callCount: 0, isHolding: false, release: held.resolve }
    const app = await startHttpApp(async ({ path }) => {
      handled.push(path)
      // One call is still running when this replica begins to stop.
      if (++state.callCount === 3) await ((state.isHolding = true), held.promise)
      return {}
    })
    return { app, state, ...(await startRuntime('orders', { app: app.address })) }
  }
  const { invocation } = (await startRuntime('shop')).runtime.blocks
  let current = await startReplica()
  await until(() => invocation.invoke('orders', { path: '/first' }).catch(() => false))
  const sent = ['/first']
  let isRunning = true
  const load = Promise.all(
    Array.from({ length: 4 }, async () => {
      while (isRunning && sent.length < 100_000) {
        const path = `/${sent.length}`
        sent.push(path)
        assert.equal((await invocation.invoke('orders', { path })).status, 200)
      }
    }),
  )
  const restart = async () => {
    for (let round = 0; round < 2; round++) {
      const next = await startReplica()
      await until(() => current.state.isHolding && next.state.callCount > 0)
      const closed = current.runtime.close().then(current.app.stop)
      const { callCount } = next.state
      await until(() => next.state.callCount > callCount + 20)
      current.state.release()
      await closed
      await current.running.stop()
      current = next
    }
    current.state.release()
  }
  await Promise.race([restart(), load]).finally(() => (isRunning = false))
  await load
  assert.deepEqual(handled.toSorted(), sent.toSorted())
})

test('a call of an unknown application fails with advice, and nothing is sent', async (t) => {
  const { request } = await (await startEnvironment(t)).startRuntime('shop')
  const response = await request('GET', '/v1.0/invoke/nobody/method/x')
  const { errorCode, code, message } = await response.json()
  assert.deepEqual(
    [response.status, errorCode, code],
    [500, 'ERR_DIRECT_INVOKE', 'SETTEE_RPC_NO_PROVIDER'],
  )
  assert.match(message, /failed to invoke "nobody": .*check the app id/)
})

test("a subscription's route is reserved, even if the application lists it late", async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  let isListing = false
  let askCount = 0
  const list = [{ pubsubname: 'pubsub', topic: 'paid', route: '/paid' }]
  const app = await startHttpApp(
    () => ({}),
    () => (isListing ? { body: list } : ++askCount % 2 ? { status: 500 } : { body: '[{' }),
  )
  const start = () => startRuntime('orders', { app: app.address }, { opens: false })
  const [{ request, runtime }, { runtime: stopped }] = [await start(), await start()]
  const call = async (path: string) =>
    (await request('POST', `/v1.0/invoke/orders/method/${path}`)).status
  const openings = [runtime.open(), stopped.open()]
  await until(() => askCount > 2)
  assert.deepEqual([(await request('GET', '/v1.0/healthz')).status, await call('paid')], [500, 500])
  await stopped.close()
  isListing = true
  await Promise.all(openings)
  assert.deepEqual([runtime.phase, stopped.phase], ['ready', 'stopping'])
  await until(async () => (await call('other')) === 200)
  assert.equal(await call('paid'), 403)
})

test('an application that responds to every path with one page becomes ready', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const page = () => ({ body: '<html></html>' })
  const { runtime } = await startRuntime('site', { app: (await startHttpApp(page, page)).address })
  assert.equal(runtime.phase, 'ready')
})

test('a call goes to another replica if the application refuses the connection', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const { invocation } = (await startRuntime('shop')).runtime.blocks
  let runCount = 0
  const starters = {
    http: (port: number) => startHttpApp(() => (runCount++, {}), undefined, port),
    grpc: (port: number) =>
      startGrpcApp(
        t,
        {
          [`${daprCallbackService}/OnInvoke`]: () => {
            runCount++
          },
        },
        port,
      ),
  }
  for (const [id, startApp] of Object.entries(starters)) {
    const [down, up] = [await startApp(await freePort()), await startApp(0)]
    // Without a queue, the runtime makes no request that could leave a connection open.
    const { runtime } = await startRuntime(id, { app: down.address, components: [] })
    await down.stop()
    let refusalCount = 0
    runtime.blocks.invocation.intercept((request, next) => (refusalCount++, next(request)))
    const call = () => invocation.invoke(id, { path: '/pay' })
    const codeOfCall = () => call().catch((error: SetteeError) => error.code)
    await until(async () => (await codeOfCall()) === 'SETTEE_RUNTIME_APP_UNREACHABLE')
    await startRuntime(id, { app: up.address })
    await until(() => call().catch(() => false))
    runCount = refusalCount = 0
    const responses = await Promise.all(Array.from({ length: 60 }, call))
    assert.deepEqual(new Set(responses.map(({ status }) => status)), new Set([200]))
    assert.equal(runCount, 60)
    assert.ok(refusalCount > 0)
  }
})

test('a try that has a branch does not go to another replica', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const app = await startHttpApp(() => ({}), undefined, await freePort())
  const resources = [resource('TccAction', 'a', { try: '/try', confirm: '/yes', cancel: '/no' })]
  let visitCount = 0
  for (let count = 0; count < 2; count++) {
    const { runtime } = await startRuntime('stock', { app: app.address, resources, components: [] })
    runtime.blocks.invocation.intercept((request, next) => (visitCount++, next(request)))
  }
  app.stop()
  const { begin, invoke } = transactionClient(await startRuntime('shop'))
  const countVisits = async (path: string, xid = '') => {
    visitCount = 0
    assert.equal((await invoke('stock', path, xid)).status, 500)
    return visitCount
  }
  await until(async () => (await countVisits('plain')) === 2)
  assert.equal(await countVisits('try', await begin()), 1)
})
