import assert from 'node:assert/strict'
import { test } from 'node:test'
import { producer, topic } from '@settee/mq'
import { byteStore } from '@settee/state'
import { until } from '@settee/test-support/until'
import { component, startEnvironment } from '../../test/support/runtime.ts'

const upsert = (key: string, value: unknown, rest = {}) => ({
  operation: 'upsert',
  request: { key, value, ...rest },
})

test('the outbox', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const events: Record<string, unknown>[] = []
  const { address: app } = await startHttpApp(
    ({ body }) => (events.push(JSON.parse(String(body)) as (typeof events)[0]), {}),
    () => ({
      body: [{ pubsubname: 'bus', topic: 'saved', route: '/', metadata: { concurrency: 1 } }],
    }),
  )
  const outbox = { outboxPublishPubsub: 'bus', outboxPublishTopic: 'saved' }
  const components = [component('bus', 'pubsub.settee'), component('db', 'state.settee', outbox)]
  const { request, runtime } = await startRuntime('shop', { app, components })
  const transact = async (...operations: object[]) =>
    (await request('POST', '/v1.0/state/db/transaction', { operations })).status
  const read = async (key: string) => (await request('GET', `/v1.0/state/db/${key}`)).text()
  const take = async (count: number) => {
    await until(() => events.length >= count)
    return events.splice(0)
  }

  await t.test('each upsert is published, with its projection and metadata', async () => {
    const metadata = { 'cloudevent.id': '7', 'cloudevent.type': 'paid', region: 'eu' }
    const status = await transact(
      upsert('a', { secret: 1 }, { metadata }),
      upsert('a', { shown: 2 }, { metadata: { 'outbox.projection': 'true' } }),
      { operation: 'delete', request: { key: 'c' } },
      upsert('b', 'text'),
    )
    assert.deepEqual([status, await read('a')], [204, '{"secret":1}'])
    const [first, second] = await take(2)
    assert.deepEqual(first!['data'], { shown: 2 })
    assert.partialDeepStrictEqual(first, { id: '7', type: 'paid', region: 'eu', source: 'shop' })
    assert.partialDeepStrictEqual(second, { data: 'text', datacontenttype: 'text/plain' })
  })

  await t.test('a failed transaction and a plain save publish nothing', async () => {
    assert.equal(await transact(upsert('a', 1, { etag: '999' })), 409)
    await request('POST', '/v1.0/state/db', [{ key: 'c', value: 2 }])
    const tooLong = { metadata: { note: 'x'.repeat(20_000) } }
    assert.deepEqual([await transact(upsert('d', 3, tooLong)), await read('d')], [413, ''])
    await transact(upsert('e', 4))
    assert.equal((await take(1))[0]!['data'], 4)
  })

  await t.test('a stored intent of version 1 is published only if it has committed', async () => {
    const store = byteStore(runtime.ctx)
    await store.set('m-1', Buffer.from('"committed"'))
    for (const marker of ['m-0', 'm-1']) {
      const messages = [{ id: marker, orderKey: '', properties: {}, body: btoa('5') }]
      const intent = { version: 1, store: 'db', marker, topic: 'saved', messages }
      await producer(runtime.ctx).send(topic('settee-outbox|shop'), intent)
    }
    await until(async () => (await read('m-0')) === '"aborted"' && (await read('m-1')) === '')
    const ids = (await take(1)).map(({ id }) => id)
    assert.deepEqual(ids, ['m-1'])
  })
})
