import assert from 'node:assert/strict'
import { test } from 'node:test'
import { statusOf } from '@settee/grpc'
import { Secret } from '@settee/kit'
import { startEnvironment } from '../../test/support/runtime.ts'
import { defaultLimits } from '../config/model.ts'
import { daprService } from '../protocol/fields.ts'
import { metadataResponse } from './messages.ts'

const nothing = Buffer.alloc(0)

test('health, metadata, limits and the API token', async (t) => {
  const { startRuntime } = await startEnvironment(t)
  const { request, grpc, runtime } = await startRuntime('shop', {
    limits: { ...defaultLimits, maxBodyBytes: 1000 },
  })

  await t.test('HTTP and gRPC show the same metadata', async () => {
    assert.equal((await request('PUT', '/v1.0/metadata/a%2Fb', 'héllo')).status, 204)
    const { id, extended, components } = await (await request('GET', '/v1.0/metadata')).json()
    assert.deepEqual([id, extended['a/b'], components[0].name], ['shop', 'héllo', 'statestore'])
    const decoded = metadataResponse.decode(await grpc.unary(`${daprService}/GetMetadata`, nothing))
    assert.deepEqual([decoded.id, { ...decoded.extended }], [id, extended])
    assert.deepEqual(decoded.components, components)
  })

  await t.test('what Settee leaves out responds with UNIMPLEMENTED and a reason', async () => {
    for (const path of ['/v1.0/actors/a/1/state', '/v1.0-alpha1/subtlecrypto/c/sign']) {
      const response = await request('POST', path)
      assert.equal(response.status, 501)
      assert.match((await response.json()).message, /^Settee does not implement \w+; /)
    }
    const error = await grpc.unary(`${daprService}/InvokeActor`, nothing).catch((one) => one)
    assert.equal(statusOf(error), 'UNIMPLEMENTED')
    assert.match(error.message, /does not implement actors/)
    assert.equal((await request('GET', '/v1.0/nothing')).status, 404)
  })

  await t.test('a long body, a malformed xid and a web page are refused', async () => {
    const refusals = [
      ['SETTEE_RUNTIME_TOO_LARGE', 'x'.repeat(1001), {}],
      ['SETTEE_RUNTIME_BAD_REQUEST', 'x', { 'tx-xid': 'None' }],
      ['SETTEE_RUNTIME_FORBIDDEN', 'x', { 'sec-fetch-site': 'cross-site' }],
    ] as const
    for (const [code, body, headers] of refusals) {
      const response = await request('PUT', '/v1.0/metadata/key', body, headers)
      assert.equal((await response.json()).code, code)
    }
  })

  await t.test('with a token, only the health routes are open', async () => {
    const other = await startRuntime('bank', { apiToken: new Secret('s3') })
    assert.equal((await other.request('GET', '/v1.0/healthz')).status, 204)
    assert.equal((await other.request('GET', '/v1.0/metadata')).status, 401)
    const metadata = { 'dapr-api-token': 's3' }
    assert.equal((await other.request('GET', '/v1.0/metadata', undefined, metadata)).status, 200)
    const path = `${daprService}/GetMetadata`
    await assert.rejects(
      other.grpc.unary(path, nothing),
      (error) => statusOf(error) === 'UNAUTHENTICATED',
    )
    assert.equal(
      metadataResponse.decode(await other.grpc.unary(path, nothing, { metadata })).id,
      'bank',
    )
  })

  await t.test('a stopping runtime is not healthy, but still serves its application', async () => {
    assert.equal((await request('POST', '/v1.0/shutdown')).status, 204)
    await runtime.stopRequested
    await runtime.close()
    assert.equal((await request('GET', '/v1.0/healthz')).status, 500)
    assert.equal((await request('GET', '/v1.0/healthz/outbound')).status, 204)
  })
})
