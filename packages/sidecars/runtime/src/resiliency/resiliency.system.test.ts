import assert from 'node:assert/strict'
import { test } from 'node:test'
import { grpcError, statusOf } from '@settee/grpc'
import { until } from '@settee/test-support/until'
import { startGrpcApp } from '../../test/support/pubsub.ts'
import { startEnvironment, type Reply } from '../../test/support/runtime.ts'
import { readResiliency } from './spec.ts'

const resource = (policies: object, targets: object = {}) => ({
  apiVersion: 'dapr.io/v1alpha1',
  kind: 'Resiliency',
  name: 'r',
  path: 'r.yaml',
  spec: { policies, targets },
})
const retries = (maxRetries: number, matching = {}) => ({ duration: '1ms', maxRetries, matching })

test('an invalid value is refused, and a name without effect causes a warning', () => {
  for (const [policies, message] of [
    [{ timeouts: { a: 'soon' } }, /timeouts\.a is invalid/],
    [{ retries: { a: { policy: 'linear' } } }, /constant or exponential/],
    [{ retries: { a: retries(1, { httpStatusCodes: '500-600' }) } }, /not "500-600"/],
    [{ circuitBreakers: { a: { trip: 'failures > 1' } } }, /not supported at failures/],
  ] as const)
    assert.throws(() => readResiliency([resource(policies)], assert.fail), message)
  const warnings: string[] = []
  const targets = { apps: { a: { retry: 'none', retries: 1 } }, actors: { a: {} } }
  readResiliency([resource({}, targets)], (message) => warnings.push(message))
  assert.match(warnings.join('\n'), /no actors\n.*a\.retries has no effect.*\n.*name "none"$/)
})

test('policies', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const paths: string[] = []
  const countOf = (path: string) => paths.filter((one) => one === path).length
  let isHealthy = false
  const { address } = await startHttpApp(({ path, body }): Reply | Promise<Reply> => {
    const name = path === '/in' ? String(JSON.parse(String(body)).data) : path.slice(1)
    paths.push(path === '/dead' ? `dead ${String(JSON.parse(String(body)).data)}` : name)
    if (name === 'hang') return new Promise(() => {})
    return isHealthy || path === '/dead' ? {} : { status: Number(name) }
  })
  await startRuntime('bank', { app: address })
  const startCaller = async (policies: object, target?: object) => {
    paths.length = 0
    const resources = [resource(policies, { apps: target && { bank: target } })]
    const started = await startRuntime('shop', { resources })
    const call = (path: string) => started.request('POST', `/v1.0/invoke/bank/method/${path}`)
    return { ...started, call }
  }

  await t.test('the most specific default retries the matching statuses', async () => {
    const { call } = await startCaller({
      retries: {
        DefaultRetryPolicy: retries(9),
        DefaultAppRetryPolicy: retries(2, { httpStatusCodes: '429,500-502' }),
      },
    })
    for (const status of [429, 501, 503, 200])
      assert.equal((await call(`${status}`)).status, status)
    assert.deepEqual(paths, ['429', '429', '429', '501', '501', '501', '503', '200'])
  })

  await t.test('a timeout ends an attempt', async () => {
    const { call } = await startCaller({ timeouts: { short: 500 } }, { timeout: 'short' })
    assert.match(await (await call('hang')).text(), /500 ms/)
  })

  await t.test('a breaker opens for one method, ends the retries, and closes again', async () => {
    const breaker = (timeout: string) => ({
      retries: { all: retries(-1) },
      circuitBreakers: { cb: { trip: 'consecutiveFailures >= 3', timeout } },
    })
    const { call } = await startCaller(breaker('1h'), { retry: 'all', circuitBreaker: 'cb' })
    for (const path of ['500', '500'])
      assert.match(await (await call(path)).text(), /SETTEE_RUNTIME_CIRCUIT_OPEN/)
    assert.deepEqual([countOf('500'), (await call('200')).status], [3, 200])
    const quick = await startCaller(breaker('5ms'), { circuitBreaker: 'cb' })
    for (const path of ['500', '500', '500']) await quick.call(path)
    isHealthy = true
    await until(async () => (await quick.call('500')).ok)
    isHealthy = false
    for (const path of ['500', '500']) assert.equal(await (await quick.call(path)).text(), '')
  })

  await t.test('a proxied unary call is repeated with its message', async () => {
    const seen: string[] = []
    const app = await startGrpcApp(t, {
      '/a.B/C'(bytes) {
        throw grpcError(seen.push(String(bytes)) < 3 ? 'UNAVAILABLE' : 'NOT_FOUND', 'no')
      },
    })
    await startRuntime('grpc', { app: app.address })
    const policy = retries(5, { gRPCStatusCodes: '14' })
    const { grpc } = await startCaller({ retries: { DefaultRetryPolicy: policy } })
    const call = grpc.unary('/a.B/C', Buffer.from('x'), { metadata: { 'dapr-app-id': 'grpc' } })
    await assert.rejects(call, (error) => statusOf(error) === 'NOT_FOUND')
    assert.deepEqual(seen, ['x', 'x', 'x'])
  })

  await t.test(
    'inbound retries come before the dead-letter topic; a wrong ETag has none',
    async () => {
      paths.length = 0
      const policies = {
        retries: { twice: retries(2, { httpStatusCodes: '500' }), DefaultRetryPolicy: retries(-1) },
      }
      const subscribe = (spec: object) => ({
        ...resource({}),
        kind: 'Subscription',
        spec: { pubsubname: 'pubsub', ...spec },
      })
      const resources = [
        resource(policies, { components: { pubsub: { inbound: { retry: 'twice' } } } }),
        subscribe({ topic: 'in', route: '/in', deadLetterTopic: 'dead' }),
        subscribe({ topic: 'dead', route: '/dead' }),
      ]
      const { request } = await startRuntime('mail', { app: address, resources })
      for (const status of [500, 503]) await request('POST', '/v1.0/publish/pubsub/in', status)
      await until(() => countOf('dead 500') + countOf('dead 503') === 2)
      assert.deepEqual([countOf('500'), countOf('503')], [3, 1])
      const write = [{ key: 'k', value: 1, etag: '9' }]
      assert.equal((await request('POST', '/v1.0/state/statestore', write)).status, 409)
    },
  )
})
