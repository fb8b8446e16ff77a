import assert from 'node:assert/strict'
import { test } from 'node:test'
import { statusOf } from '@settee/grpc'
import { stateStore } from '@settee/state'
import { component, startEnvironment } from '../../test/support/runtime.ts'
import { startStateClient } from '../../test/support/state-client.ts'
import { testConformance } from '../../test/support/state-conformance.ts'
import { daprService, layottoService } from '../protocol/fields.ts'
import { readStoreOptions, separateStores } from './components.ts'
import * as messages from './messages.ts'

const storeName = 'store'

test("the control plane's store conforms", async (t) => {
  const environment = await startEnvironment(t)
  const { address } = environment.controlPlane.listeners.find(({ name }) => name === 'state')!
  await testConformance(t, environment, {
    type: 'settee',
    metadata: {},
    port: Number(address.split(':').at(-1)),
    reach(ctx, port) {
      const controlPlane = { ...ctx.controlPlane, addressOf: () => async () => `127.0.0.1:${port}` }
      // Stores with equal options share a connection.
      return [{ ...ctx, controlPlane } as never, { timeoutMs: 60_000 + port }]
    },
  })
})

test('the APIs of Dapr, Layotto and TypeScript', async (t) => {
  const client = await startStateClient(
    await startEnvironment(t),
    'shop',
    'in-memory',
    {},
    {
      state: { actorStateStore: 'true', ttlInSeconds: '3600' },
      lock: { renewIfOwner: 'true' },
      sequencer: { biggerThan: '{"order": 9007199254740992}' },
    },
  )
  const { grpc, request, runtime } = client

  await t.test('a write that carries an xid is refused, and a read is not', async () => {
    const headers = { 'tx-xid': 'host:1:2' }
    const write = await request('POST', '/v1.0/state/store', [{ key: 'x', value: 1 }], headers)
    assert.match((await write.json()).message, /a rollback cannot undo/)
    assert.equal((await request('GET', '/v1.0/state/store/x', undefined, headers)).status, 204)
  })

  await t.test('all see the same data', async () => {
    const states = [{ key: 'k', value: Buffer.from('{"n":1}'), etag: { value: '0' } }]
    await grpc.unary(
      `${layottoService}/SaveState`,
      messages.itemsRequest.encode({ storeName, states }),
    )
    const key = messages.keyRequest.encode({ storeName, key: 'k' })
    const { etag, metadata } = messages.getResponse.decode(
      await grpc.unary(`${daprService}/GetState`, key),
    )
    assert.deepEqual(await client.get('k'), {
      json: '{"n":1}',
      etag,
      expiry: metadata['ttlExpireTime'],
    })
    await runtime.blocks.state.set(storeName, 'k', Buffer.from('2'), { etag })
    assert.equal((await stateStore(runtime.ctx).get('k'))?.value, 2)
    const remove = messages.deleteRequest.encode({ storeName, key: 'k', etag: { value: etag } })
    await assert.rejects(
      grpc.unary(`${daprService}/DeleteState`, remove),
      (error) => statusOf(error) === 'ABORTED',
    )
    await runtime.blocks.state.delete(storeName, 'k')
    assert.equal(await runtime.blocks.state.get(storeName, 'k'), undefined)
  })

  await t.test('gRPC waits for a lock, gives its token, and renews it', async () => {
    const lock = { storeName, resourceId: 'l', lockOwner: 'bob', expiryInSeconds: 600 }
    const body = messages.lockRequest.encode(lock)
    const keepAlive = async () =>
      messages.statusResponse.decode(await grpc.unary(`${layottoService}/LockKeepAlive`, body))
        .status
    const { fencingToken } = await client.lock('l', 'ada')
    const waiting = grpc.stream(`${daprService}/TryLockAlpha1`, { 'wait-in-seconds': '60' })
    await waiting.send(body)
    waiting.end()
    assert.equal(await keepAlive(), 2)
    await client.unlock('l', 'ada')
    assert.ok(messages.lockResponse.decode(await waiting.readOne()).success)
    assert.ok(BigInt(String(waiting.headers['fencing-token'])) > BigInt(fencingToken))
    assert.equal(await keepAlive(), 0)
    assert.deepEqual(await client.lock('l', 'bob'), { success: true })
    assert.deepEqual(await client.lock('l', 'ada'), { success: false })
  })

  await t.test(
    'a key may have plain slashes in the path, and an empty ETag means none',
    async () => {
      for (const value of [1, 2])
        assert.equal(await client.save({ key: 'user/1/settings', value, etag: '' }), 204)
      assert.equal(await (await request('GET', '/v1.0/state/store/user/1/settings')).text(), '2')
    },
  )

  await t.test('GetNextId keeps all 64 bits', async () => {
    const key = messages.keyRequest.encode({ storeName, key: 'order' })
    assert.equal(
      (await grpc.unary(`${layottoService}/GetNextId`, key)).toString('hex'),
      '088180808080808010',
    )
    assert.equal(await client.next('order'), 9007199254740994n)
  })

  await t.test('what is invalid is refused by name', async () => {
    const item = { key: 'k', value: 1 }
    const refusals = [
      ['state/other', [item], 'ERR_STATE_STORE_NOT_FOUND', /"other"/],
      ['state/store', item, 'ERR_MALFORMED_REQUEST', /array/],
      ['state/store', [{ value: 1 }], 'ERR_MALFORMED_REQUEST', /"key"/],
      [
        'state/store',
        [{ ...item, options: { concurrency: 'first' } }],
        'ERR_MALFORMED_REQUEST',
        /first-write/,
      ],
      ['state/store?metadata.outbox.projection=true', [item], 'ERR_MALFORMED_REQUEST', /outbox/],
      [
        'state/store/transaction',
        { operations: [{ operation: 'add' }] },
        'ERR_NOT_SUPPORTED_STATE_OPERATION',
        /"add"/,
      ],
      [
        'lock/store',
        { resourceId: 'l', lockOwner: 'o' },
        'ERR_MALFORMED_REQUEST',
        /expiryInSeconds/,
      ],
      ['unlock/store', { resourceId: 'l' }, 'ERR_MALFORMED_REQUEST', /LockOwner/],
      ['unlock/other', {}, 'ERR_LOCK_STORE_NOT_FOUND', /"other"/],
    ] as const
    for (const [path, body, errorCode, text] of refusals) {
      const response = await request('POST', `/v1.0/${path}`, body)
      const failure = await response.json()
      assert.deepEqual([response.status, failure.errorCode], [400, errorCode], path)
      assert.match(failure.message, text)
    }
    assert.equal((await request('POST', '/v1.0-alpha1/state/store/query', {})).status, 501)
  })
})

test("Dapr's metadata becomes the options of a store", () => {
  const read = (type: string, metadata: Record<string, string>) =>
    readStoreOptions(component('Carts', type, metadata), 'shop')
  const prefixes = ['appId', 'name', 'none', 'Team'].map(
    (keyPrefix) => read('state.settee', { keyPrefix }).keyPrefix,
  )
  assert.deepEqual(prefixes, ['shop', 'Carts', '', 'team'])
  const redis = { redisHost: 'cache', redisPassword: 'p@/', redisDB: '2', enableTLS: 'yes' }
  assert.equal(read('lock.redis', redis).url, 'rediss://:p%40%2F@cache:6379/2')
  const postgres = { connectionString: 'host=db', tablePrefix: 'app.', cleanupInterval: '5m' }
  assert.deepEqual(read('state.postgresql', postgres).postgres, {
    table: 'app.state',
    maxConnections: undefined,
    cleanupIntervalMs: 300_000,
  })
  for (const [name, value] of Object.entries({
    failover: 'true',
    redisType: 'cluster',
    enableTLS: 'ture',
    useEntraID: 'true',
    redisHost: '',
  }))
    assert.throws(() => read('state.redis', { ...redis, [name]: value }), new RegExp(name, 'i'))
})

test('two components share their keys in the control plane only if both say so', () => {
  const listPrefixes = (type: string, first: Record<string, string>, second = {}) =>
    separateStores(
      [component('a', type, first), component('b', 'state.settee', second)],
      'shop',
      () => {},
    ).map((one) => readStoreOptions(one, 'shop').keyPrefix)
  const [settee, inMemory] = ['state.settee', 'state.in-memory']
  assert.throws(() => listPrefixes(settee, {}), /"a" and component "b" would share/)
  assert.throws(() => listPrefixes(settee, {}, { keyPrefix: 'shop' }), /would share/)
  assert.deepEqual(listPrefixes(inMemory, {}), ['shop.a', 'shop'])
  assert.deepEqual(listPrefixes(inMemory, {}, { keyPrefix: 'other' }), ['shop', 'other'])
  const shared = { keyPrefix: 'appid' }
  assert.deepEqual(listPrefixes(inMemory, shared, shared), ['shop', 'shop'])
})
