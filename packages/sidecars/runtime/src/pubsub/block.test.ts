import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { currentContext } from '@settee/kit'
import { consume, producer, topic, type Message } from '@settee/mq'
import { until } from '@settee/test-support/until'
import { transactions } from '@settee/tx'
import { component, startEnvironment } from '../../test/support/runtime.ts'
import type { Received, Reply } from '../../test/support/runtime.ts'
import { readGroup } from '../../test/support/pubsub.ts'

const subscribe = (name: string, rest = {}) => ({
  pubsubname: 'pubsub',
  topic: name,
  route: name,
  metadata: { retryDelay: '1ms' },
  ...rest,
})
const subscriptions = [
  ...['a.b/c', 'mixed', 'ordered', 'outcomes', 'paid', 'rejects', 'timed'].map((one) =>
    subscribe(one),
  ),
  subscribe('raw', { metadata: { rawPayload: 'true' } }),
  subscribe('risky', {
    deadLetterTopic: 'rejects',
    metadata: { maxAttempts: 2, retryDelay: '1ms' },
  }),
  subscribe('routed', {
    route: '',
    routes: { rules: [{ match: 'event.data.id == 9007199254740993', path: '/big' }] },
  }),
]
const asText = { 'content-type': 'text/plain' }
const asEvent = { 'content-type': 'application/cloudevents+json' }

test('publish and subscribe over HTTP', async (t) => {
  const { startRuntime, startHttpApp, startApp, url } = await startEnvironment(t)
  const inbox: (Received & { event: Record<string, unknown> })[] = []
  const { address } = await startHttpApp(
    (received) => {
      const event = JSON.parse(received.body.toString())
      inbox.push({ ...received, event })
      const replies: Reply[] = (received.path !== '/rejects' && event.data?.replies) || []
      return replies[Number(received.headers['settee-attempt']) - 1] ?? {}
    },
    () => ({ body: subscriptions }),
  )
  const components = [
    component('pubsub', 'pubsub.settee'),
    component('scoped', 'pubsub.settee', { publishingScopes: 'bank=; shop=mine' }),
  ]
  const { request, runtime } = await startRuntime('shop', { app: address, components })
  const publish = async (path: string, body: unknown, headers = {}) => {
    const response = await request('POST', `/v1.0/publish/${path}`, body, headers)
    assert.equal(response.status, 204, await response.text())
  }
  const take = async (path: string, count = 1) => {
    await until(() => inbox.filter((one) => one.path === path).length >= count)
    const taken = inbox.filter((one) => one.path === path)
    for (const one of taken) inbox.splice(inbox.indexOf(one), 1)
    assert.equal(taken.length, count)
    return taken as [(typeof inbox)[0], ...typeof inbox]
  }
  const consumed: [unknown, Message][] = []
  await startApp(
    createApp({ name: 'peer' }).use(consume(topic('mixed'), (...all) => consumed.push(all))),
  )
  const [{ send }, tx] = [producer(runtime.ctx), transactions(runtime.ctx)]

  await t.test('data is wrapped in a CloudEvent, and stays as it is', async () => {
    const query =
      'metadata.cloudevent.type=paid&metadata.region=eu&metadata.Host=x&metadata.tx-xid=&metadata.cloudevent.datacontenttype=a/b&metadata.ttlInSeconds=0'
    await publish(`pubsub/a.b/c?${query}`, '{"id":9007199254740993,"sum":1.10}')
    const [{ body, headers, event }] = await take('/a.b/c')
    assert.match(body.toString(), /"data":\{"id":9007199254740993,"sum":1\.10\}/)
    assert.partialDeepStrictEqual(event, {
      specversion: '1.0',
      type: 'paid',
      source: 'shop',
      topic: 'a.b/c',
      pubsubname: 'pubsub',
      datacontenttype: 'application/json',
    })
    assert.partialDeepStrictEqual(headers, {
      ...asEvent,
      region: 'eu',
      pubsubname: 'pubsub',
      host: `127.0.0.1:${address.port}`,
      'settee-attempt': '1',
      'settee-idempotency-key': `a%2Eb%2Fc/shop/${String(event['id'])}`,
    })
    for (const [data, type, expected] of [
      ['héllo "', 'text/plain', { data: 'héllo "' }],
      ['', 'text/plain', { data: '' }],
      ['{oops', 'application/json', { data: '{oops' }],
      [Buffer.from('abc'), 'application/octet-stream', { data_base64: 'YWJj' }],
      [Buffer.of(255, 0), 'image/png', { data_base64: '/wA=' }],
    ] as const) {
      await publish('pubsub/a.b/c', data, { 'content-type': type })
      const [one] = await take('/a.b/c')
      assert.partialDeepStrictEqual(one!.event, { ...expected, datacontenttype: type })
    }
  })

  await t.test("the application's own CloudEvent keeps its attributes", async () => {
    const own = {
      specversion: '1.0',
      id: '7',
      source: 's',
      type: 't',
      n: 5,
      note: 'a\n\u0085',
      e: '',
    }
    for (const data of [{ data: { a: 1 } }, { data: 'text' }, { data_base64: 'AAE=' }, {}]) {
      await publish('pubsub/a.b/c', { ...own, ...data }, asEvent)
      const [{ event }] = await take('/a.b/c')
      assert.partialDeepStrictEqual(event, { ...own, ...data })
      assert.equal('data' in event, 'data' in data)
    }
  })

  await t.test('a raw subscription gets bytes', async () => {
    await publish('pubsub/raw?metadata.rawPayload=true', 'abc', asText)
    assert.equal((await take('/raw'))[0]!.event['data_base64'], 'YWJj')
    await publish('pubsub/raw', 'abc', asText)
    const [{ event }] = await take('/raw')
    const inner = JSON.parse(atob(event['data_base64'] as string))
    assert.equal(inner.data, 'abc')
    assert.deepEqual(Object.keys(inner), Object.keys(inner).toSorted())
  })

  await t.test('TypeScript and a Dapr application understand each other', async () => {
    await publish('pubsub/mixed?metadata.partitionKey=k', '{"id":9007199254740993}')
    await take('/mixed')
    await until(() => consumed.length === 1)
    assert.deepEqual([consumed[0]![0], consumed[0]![1].orderKey], [{ id: 2n ** 53n + 1n }, 'k'])
    const properties = { TX_XID: 'host:1:2' }
    const { id } = await send(topic('mixed'), { at: new Date(0), n: 1n }, { properties })
    const [{ event, headers }] = await take('/mixed')
    const data = { at: '1970-01-01T00:00:00.000Z', n: '1' }
    assert.partialDeepStrictEqual(event, { id, data, datacontenttype: 'application/json' })
    assert.equal(headers['tx_xid'], undefined)
  })

  await t.test('a bulk with one partitionKey arrives in order, also after failures', async () => {
    const entries = Array.from({ length: 10 }, (_, n) => ({
      entryID: `e${n}`,
      contentType: 'application/json',
      event: { n, replies: n === 3 ? [{ status: 500 }, { body: { status: 'RETRY' } }] : [] },
    }))
    await publish(`bulk/pubsub/ordered?metadata.partitionKey=${'k'.repeat(100)}`, entries)
    const numbers = (await take('/ordered', 12)).map(({ event }) => (event['data'] as { n: 0 }).n)
    assert.deepEqual(numbers, [0, 1, 2, 3, 3, 3, 4, 5, 6, 7, 8, 9])
  })

  await t.test(
    '404 and a missing field make dead letters, but DROP and no match do not',
    async () => {
      for (const reply of [{ body: { status: 'DROP' } }, { status: 404 }, { body: 'OK' }])
        await publish('pubsub/outcomes', { replies: [reply] })
      await publish('pubsub/outcomes', { replies: [{ body: { status: 'ok' } }] })
      await take('/outcomes', 5)
      for (const data of ['{"id":9007199254740992}', '{}', '{"id":9007199254740993}'])
        await publish('pubsub/routed', data)
      assert.match((await take('/big'))[0]!.body.toString(), /9007199254740993/)
      for (const name of ['outcomes', 'routed']) {
        await until(async () => (await readGroup(url, name, 'shop'))?.leasedCount === 0)
        assert.equal((await readGroup(url, name, 'shop'))?.deadCount, 1)
      }
    },
  )

  await t.test(
    'the dead-letter topic gets what has failed, was dropped or has expired',
    async () => {
      await publish('pubsub/risky', { replies: [{ status: 500 }, { status: 500 }] })
      const [{ event }] = await take('/risky', 2)
      const [{ event: dead }] = await take('/rejects')
      assert.deepEqual(
        [dead['id'], dead['data'], dead['topic']],
        [event['id'], event['data'], 'rejects'],
      )
      await publish('pubsub/risky', { replies: [{ body: { status: 'DROP' } }] })
      await Promise.all([take('/risky'), take('/rejects')])
      await publish('pubsub/risky', { id: 'old', expiration: '2020-01-01T00:00:00Z' }, asEvent)
      assert.equal((await take('/rejects'))[0]!.event['id'], 'old')
      await take('/risky', 0)
    },
  )

  await t.test('a delay, a time to live and a message id', async () => {
    await publish('pubsub/timed?metadata.deliverAfter=1h', 1)
    await publish('pubsub/timed?metadata.messageId=m&metadata.partitionKey=k', 2)
    await publish('pubsub/timed?metadata.messageId=m&metadata.partitionKey=k', 2)
    await publish('pubsub/timed?metadata.ttlInSeconds=3600&metadata.partitionKey=k', 3)
    const [first, second] = (await take('/timed', 2)).map(({ event }) => event)
    assert.deepEqual([first!['data'], second!['data']], [2, 3])
    const ttlMs =
      Date.parse(second!['expiration'] as string) - Date.parse(second!['time'] as string)
    assert.equal(Math.round(ttlMs / 60_000), 60)
  })

  await t.test('a publish with an xid goes out only on commit, and without the xid', async () => {
    const publishBoth = async (data: string) => {
      const xid = currentContext().xid!
      await publish('pubsub/paid?metadata.partitionKey=k', data, { ...asText, 'tx-xid': xid })
      const path = `pubsub/paid?metadata.partitionKey=k&metadata.tx-xid=${xid}`
      await tx.outside(() => publish(path, data, asText))
    }
    const failing = () => publishBoth('no').then(() => Promise.reject(new Error('cancelled')))
    await assert.rejects(tx.run({ name: 'pay' }, failing), /cancelled/)
    await tx.run({ name: 'pay' }, async () => {
      await publishBoth('yes')
      await tx.outside(() => publish('pubsub/paid?metadata.partitionKey=k', 'before', asText))
      assert.equal((await take('/paid'))[0]!.event['data'], 'before')
    })
    for (const { event, headers, body } of await take('/paid', 2)) {
      assert.equal(event['data'], 'yes')
      assert.doesNotMatch(`${String(Object.keys(headers))}${String(body)}`, /xid/i)
    }
  })

  await t.test("refusals have Dapr's statuses and codes", async () => {
    const entry = { entryId: '1', event: 'x', contentType: 'text/plain' }
    for (const [path, body, status, code] of [
      ['none/t', 1, 404, 'ERR_PUBSUB_NOT_FOUND'],
      ['scoped/other', 1, 403, 'ERR_PUBSUB_FORBIDDEN'],
      ['pubsub/t?metadata.rawPayload=maybe', 1, 400, 'ERR_PUBSUB_REQUEST_METADATA'],
      ['pubsub/t?metadata.ttlInSeconds=soon', 1, 400, 'ERR_PUBSUB_REQUEST_METADATA'],
      ['pubsub/t?metadata.tx-xid=None', 1, 400, 'ERR_MALFORMED_REQUEST'],
      [`pubsub/${'t'.repeat(200)}`, 1, 400, 'ERR_PUBSUB_PUBLISH_MESSAGE'],
      ['bulk/pubsub/t', [entry, entry], 400, 'ERR_PUBSUB_EVENTS_SER'],
      ['bulk/pubsub/t', [{ ...entry, event: {} }], 400, 'ERR_PUBSUB_EVENTS_SER'],
      ['bulk/pubsub/t', [{ ...entry, metadata: { a: '\n' } }], 500, 'ERR_PUBSUB_PUBLISH_MESSAGE'],
    ] as const) {
      const response = await request('POST', `/v1.0/publish/${path}`, body)
      assert.deepEqual(
        [path, response.status, (await response.json()).errorCode],
        [path, status, code],
      )
    }
    await publish('scoped/mine', 1)
  })

  await t.test('the metadata API lists the subscriptions', async () => {
    const listed = (await (await request('GET', '/v1.0/metadata')).json()).subscriptions
    assert.equal(listed.length, subscriptions.length)
    assert.deepEqual(listed[0], {
      pubsubname: 'pubsub',
      topic: 'a.b/c',
      rules: [{ match: '', path: 'a.b/c' }],
      deadLetterTopic: '',
      type: 'PROGRAMMATIC',
    })
  })
})
