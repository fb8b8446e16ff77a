import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { startEnvironment } from '../../test/support/runtime.ts'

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
  const list = [{ pubsubname: 'pubsub', topic: 'paid', route: '/paid' }]
  const app = await startHttpApp(
    () => ({}),
    () => (isListing ? { body: list } : { status: 500 }),
  )
  const { request, runtime } = await startRuntime('orders', { app: app.address })
  isListing = true
  await until(() => runtime.status().subscriptions?.length)
  const call = async (path: string) =>
    (await request('POST', `/v1.0/invoke/orders/method/${path}`)).status
  await until(async () => (await call('other')) === 200)
  assert.equal(await call('paid'), 403)
})
