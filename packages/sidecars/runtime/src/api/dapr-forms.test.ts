import assert from 'node:assert/strict'
import { request as sendRequest } from 'node:http'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { isSetteeError } from '@settee/kit'
import { message, text } from '@settee/protobuf/internal/schema'
import { until } from '@settee/test-support/until'
import { startGrpcApp } from '../../test/support/pubsub.ts'
import { component, startEnvironment, type Received } from '../../test/support/runtime.ts'
import { defaultLimits } from '../config/model.ts'
import { invokeResponse, invokeServiceRequest } from '../invocation/messages.ts'
import { daprCallbackService, daprService } from '../protocol/fields.ts'

test('what Dapr accepts', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const received: Received[] = []
  let [runningCount, maxRunningCount] = [0, 0]
  const app = await startHttpApp(async (one) => {
    received.push(one)
    maxRunningCount = Math.max(maxRunningCount, ++runningCount)
    if (one.path === '/slow') await request('GET', '/v1.0/state/store/k')
    runningCount--
    return { status: 200 }
  })
  const endpoint = { apiVersion: 'v1', kind: 'HTTPEndpoint', name: 'github', spec: {}, path: '' }
  const { runtime, request, grpc } = await startRuntime(
    'shop',
    {
      app: app.address,
      limits: { ...defaultLimits, maxAppConcurrency: 1 },
      resources: [endpoint],
      components: [
        component('store', 'state.in-memory', { queryIndexes: '[]' }),
        component('second', 'state.in-memory'),
        component('down', 'state.redis', { redisHost: `127.0.0.1:${await freePort()}` }),
        component('entra', 'state.redis', { redisHost: '127.0.0.1', useEntraID: 'true' }),
        component('vault', 'secretstores.local.file', { secretsFile: 'missing.json' }),
      ],
    },
    { argv: ['--log.level=off'] },
  )
  const read = async (path: string) => (await request('GET', path)).text()
  await until(async () => (await request('GET', '/v1.0/invoke/shop/method/a')).ok)

  await t.test('doubled and final slashes do not count', async () => {
    for (const [value, path] of ['/v1.0/state/store/', '//v1.0//state//store'].entries()) {
      assert.equal((await request('POST', path, [{ key: 'k', value }])).status, 204)
      assert.equal(await read('/v1.0/state//store//k/'), String(value))
    }
    await request('POST', '/v1.0/state/store', [{ key: 'a//b/', value: 2 }])
    assert.equal(await read('/v1.0/state/store/a//b/'), '2')
    assert.equal((await request('GET', '/v1.0/healthz/')).status, 204)
  })

  await t.test('unknown metadata and fields are ignored', async () => {
    const item = { key: 'm', value: 3, note: 1, metadata: { origin: 'web' } }
    const body = { operations: [{ operation: 'upsert', request: item }], options: {} }
    assert.equal((await request('POST', '/v1.0/state/store/transaction', body)).status, 204)
    assert.equal(await read('/v1.0/state/store/m?metadata.ttlInSeconds=1'), '3')
    assert.equal(await read('/v1.0/state/second/m'), '')
  })

  await t.test('only the use of a broken component fails, with the reason', async () => {
    assert.match(await read('/v1.0/state/down/k'), /SETTEE_STATE_UNAVAILABLE/)
    assert.match(await read('/v1.0/state/entra/k'), /cannot be used.*useentraid/)
    assert.match(await read('/v1.0/secrets/vault/k'), /cannot be used.*missing.json/)
    assert.match(await read('/v1.0/invoke/github/method/a'), /does not invoke .* HTTPEndpoint/)
  })

  await t.test('the app id may be in the URL, and may have its namespace', async () => {
    const authorization = `Basic ${btoa('dapr-app-id:shop')}`
    await request('GET', '/by/url', undefined, { authorization })
    assert.equal(received.at(-1)!.path, '/by/url')
    await request('GET', '/v1.0/invoke/shop.default/method/namespaced')
    assert.equal(received.at(-1)!.path, '/namespaced')
  })

  await t.test('the application handles no more requests at once than its limit', async () => {
    const calls = [1, 2, 3, 4].map(() => request('GET', '/v1.0/invoke/shop/method/slow'))
    assert.ok((await Promise.all(calls)).every(({ ok }) => ok))
    assert.equal(maxRunningCount, 1)
  })

  await t.test('over HTTP, a protobuf message has its content type', async () => {
    const data = { typeUrl: 'type.googleapis.com/shop.Receipt', value: Buffer.of(8, 1) }
    const call = invokeServiceRequest.encode({
      id: 'shop',
      message: { method: 'pay', data, httpExtension: { verb: 'POST' } },
    })
    await grpc.unary(`${daprService}/InvokeService`, call)
    assert.equal(received.at(-1)!.headers['content-type'], 'application/x-protobuf')
    const bank = await startGrpcApp(t, {
      [`${daprCallbackService}/OnInvoke`]: () => invokeResponse.encode({ data }),
    })
    await startRuntime('bank', { app: bank.address })
    const { headers } = await until(async () => {
      const response = await request('POST', '/v1.0/invoke/bank/method/pay')
      return response.ok && response
    })
    assert.equal(headers.get('content-type'), 'application/x-protobuf')
  })

  await t.test("a gRPC status has Dapr's reason in its details", async () => {
    const keyRequest = message({ storeName: [1, text], key: [2, text] })
    for (const [method, storeName, key, reason] of [
      ['GetState', 'none', 'k', /ErrorInfo.*DAPR_STATE_NOT_FOUND/s],
      ['GetState', 'store', 'k||', /DAPR_STATE_ILLEGAL_KEY.*ResourceInfo.*store.*BadRequest/s],
      ['GetSecret', 'none', 'k', /ERR_SECRET_STORES_NOT_CONFIGURED/],
      ['GetJobAlpha1', 'none', '', /DAPR_SCHEDULER_GET_JOB/],
    ] as const) {
      const call = grpc.stream(`${daprService}/${method}`, {}, 60_000)
      await call.send(keyRequest.encode({ storeName, key }))
      call.end()
      await assert.rejects(call.readOne(), (error) => isSetteeError(error))
      assert.match(atob(String(call.headers['grpc-status-details-bin'])), reason)
    }
  })

  await t.test('a foreign Origin or Host is enough to refuse a request', async () => {
    const send = (headers: Record<string, string>) =>
      new Promise((resolve, reject) => {
        const url = `http://127.0.0.1:${runtime.httpPort}/v1.0/state/store/k`
        sendRequest(url, { headers, agent: false }, (one) => resolve(one.resume().statusCode))
          .on('error', reject)
          .end()
      })
    for (const host of ['page.example:3500', '0.0.0.0:3500', '127.0.0.1.page.example'])
      assert.equal(await send({ host }), 403, host)
    assert.equal(await send({ origin: 'null' }), 403)
    for (const host of ['LocalHost:3500', '[::1]:3500']) assert.equal(await send({ host }), 200)
  })
})
