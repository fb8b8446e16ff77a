import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { deflateSync, gzipSync } from 'node:zlib'
import { createApp, http, type Change, type Incident, type TimelineEntry } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { createManualClock, silentMeter, type Meter } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import type { GroupView, MessageDetail, MessageList } from '../api.ts'
import { renderGroups } from '../cli/render.ts'
import { historyLength } from '../core/history.ts'
import { maxMeasured, measureQueue } from '../metrics.ts'
import { brokerOf, mq } from '../module.ts'
import type { Outcome } from '../protocol/engine.ts'
import { blankEnvelope, type Envelope } from '../protocol/message.ts'
import { dropFirstSegment, removeDropped } from '../server/retention.ts'
import { startBroker } from '../../test/support/broker-fixture.ts'
import { createHandlers } from './handlers.ts'
import { maxFound, Search } from './search.ts'
import { incidentDelayMs, QueueMonitor } from './queue-monitor.ts'

const like: (actual: unknown, expected: unknown) => void = assert.partialDeepStrictEqual
const mail = 'orders/groups/mail'

async function open() {
  const clock = createManualClock(Date.UTC(2027, 0, 4))
  const stack = new AsyncDisposableStack()
  const named = createApp({ name: 'q' }).use([mq, http({ port: 0 })])
  const app = await startControlPlane(stack, named, { clock })
  const { url } = app
  const broker = brokerOf(app.context)
  const get = async <Answer>(path: string) => (await ask(url, `/api/v1/${path}`)).json<Answer>()
  let sentCount = 0
  const send = (message: Partial<Envelope> = {}, checkAfterMs = 0) => {
    const own = { topic: 'orders', id: `m${sentCount++}`, body: Buffer.from('{}') }
    return broker.send(
      { ...blankEnvelope, producer: 'shop@host', ...own, ...message },
      checkAfterMs,
    )
  }
  return {
    ctx: app.context,
    broker,
    get,
    send,
    fill: (length: number, message?: Partial<Envelope>) =>
      Promise.all(Array.from({ length }, () => send(message))),
    message: (id: string) => get<MessageDetail>(`mq/topics/orders/messages/${id}`),
    incidents: async () =>
      (await get<Incident[]>('system/incidents')).map(({ kind }) => kind).toSorted(),
    timeline: async (key: string) =>
      (await get<TimelineEntry[]>(`system/find?key=${key}`)).map(({ message: text }) => text),
    async post(path: string, fields = {}) {
      const body = JSON.stringify({ by: 'ada', ...fields })
      const headers = { 'content-type': 'application/json' }
      const answer = await ask(url, `/api/v1/mq/topics/${path}`, { method: 'POST', headers, body })
      return answer.status === 200 ? answer.json() : answer.status
    },
    /** Takes the next message for the group mail. */
    async handle(kind: Outcome['kind'], reason = '') {
      const tags = broker.state.subscriptionOf('orders', 'mail')?.policy.tags ?? []
      const terms = { maxAttempts: 0, startsAtEnd: false, maxCount: 1, leaseMs: 1000, waitMs: 0 }
      const [one] = await broker.receive(
        { topic: 'orders', group: 'mail', tags, ...terms },
        { consumer: 'mailer', graceMs: 0 },
        new AbortController().signal,
      )
      await broker.settle('orders', 'mail', one!.receipt, { kind, reason, afterMs: 3_600_000 })
      return one!.offset
    },
    async pass(ms: number) {
      for (let left = ms; left > 0; left -= 1000) {
        await nextTurn()
        clock.advance(1000)
      }
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  }
}

test('a message is shown as acknowledged only if a consumer acknowledged it', async () => {
  await using q = await open()
  await q.post(`${mail}/subscribe`, { tags: 'paid' })
  await q.send({ tag: 'paid' })
  await q.send({ tag: 'other' })
  await q.fill(5, { tag: 'paid' })
  await q.post(`${mail}/skip`, { to: '@1' })
  for (const kind of ['ack', 'dead', 'retry', 'renew'] as const) await q.handle(kind)
  await q.pass(3000)
  const statuses = async () => {
    const details = await Promise.all(Array.from({ length: 7 }, (_none, i) => q.message(`m${i}`)))
    return details.map(({ groups }) => groups[0]!.status).join(' ')
  }
  assert.equal(await statuses(), 'skipped filtered acknowledged dead retrying leased ready')
  like(await q.get('mq/lag'), [
    { lag: 3, lagMs: 3000, deadCount: 1, leasedCount: 1, retryingCount: 1, consumers: ['mailer'] },
  ])
  assert.equal(await q.post(`${mail}/subscribe`, { tags: '*' }), 409)

  const step = { kind: 'delivered', at: q.ctx.clock.now(), note: '' } as const
  for (let i = 0; i < historyLength; i++) q.broker.state.history.add(0, 0, step)
  assert.equal(await statuses(), 'forgotten forgotten forgotten dead retrying leased ready')
  like(await q.message('@3'), { groups: [{ mayLackSteps: true }] })
})

test('bodies are shown as text or hex, decompressed, and truncated between characters', async () => {
  await using q = await open()
  const cases = [
    [Buffer.from('订单号'), false, { body: '订单', encoding: 'text', isCut: true }],
    [Buffer.from('\u001B[2J'), false, { body: '1b5b324a', encoding: 'hex', isCut: false }],
    [Buffer.of(0x61, 0xe8), false, { body: '61e8', encoding: 'hex' }],
    [gzipSync('a'.repeat(2 ** 23)), true, { body: 'aaaaaaa', isCut: true }],
    [deflateSync('a'.repeat(100)), true, { body: 'aaaaaaa', isCut: true }],
    [Buffer.from('plain'), true, { problem: 'the body is not valid gzip: incorrect header check' }],
  ] as const
  for (const [body, isGzip, shown] of cases) {
    like(await q.message(`@${(await q.send({ body, isGzip })).offset}?bodyBytes=7`), shown)
  }
  like(await q.message('@6'), { error: { code: 'SETTEE_HTTP_NOT_FOUND' } })
  await q.send({ topic: '%DLQ%ab', id: 'a/b%41' })
  like(await q.get('mq/topics/%25DLQ%25ab/messages/a%2Fb%2541'), { offset: 0 })
})

test('a list of large messages is shortened, and gives the offset at which to continue', async () => {
  await using q = await open()
  await q.fill(3, { body: Buffer.alloc(3 * 2 ** 20) })
  const list = async (query: string) => {
    const { items, next } = await q.get<MessageList>(`mq/topics/orders/messages?${query}`)
    return `${items.map(({ offset }) => offset).join()} then ${next}`
  }
  assert.equal(await list(''), '1,2 then 3')
  assert.equal(await list('from=start'), '0,1 then 2')
  assert.equal(await list('from=@1&limit=1'), '1 then 2')
  assert.equal(await list('from=end'), ' then 3')
})

test('messages removed by retention are counted, and unreadable ones are listed', async () => {
  await using q = await open()
  await q.fill(300)
  for (let i = 0; i < 9; i++) await q.send({ topic: 'large', body: Buffer.alloc(4 * 2 ** 20) })
  await dropFirstSegment(q.broker.store)
  await removeDropped(q.broker.store)
  await q.fill(300)
  const list = () => q.get<MessageList>('mq/topics/orders/messages?from=@0&limit=1')
  like(await list(), { goneCount: 300, items: [{ offset: 300, problem: '' }] })
  const page = q.broker.topicOf('orders').pageOf(300)!
  Object.assign(page, { entries: undefined, place: { ...page.place, segment: 9 } })
  assert.match((await list()).items[0]!.problem, /\w/)
  assert.match((await q.timeline('m400')).join(), /256 more messages may match/)
})

test('a replay begins at its time, and a dry run only counts', async () => {
  await using q = await open()
  for (let i = 0; i < 3; i++) {
    await q.send()
    await q.handle('ack')
    await q.pass(10_000)
  }
  for (const from of ['20s', '2027-01-04T08:00:01+08:00', '@1']) {
    like(await q.post(`${mail}/replay`, { from, dryRun: true }), { offset: 1, count: 2 })
  }
  like(await q.get('mq/lag'), [{ lag: 0, lagMs: 0 }])
  assert.deepEqual(await q.get('system/changes'), [])
  for (const from of ['1', '2027-01-04T00:00', '@4']) {
    assert.equal(await q.post(`${mail}/replay`, { from }), 409)
  }
  await q.post(`${mail}/replay`, { from: '20s' })
  assert.equal(await q.handle('retry', 'down'), 1)
  like(await q.get('mq/lag'), [{ failures: [{ offset: 1, attempt: 1, reason: 'down' }] }])
  like(await q.post(`${mail}/skip`, { to: 'end' }), { offset: 3, count: 2 })
})

test('dead letters are an incident until they are redriven or discarded', async () => {
  await using q = await open()
  Object.assign(q.broker.store.limits, { maxTotalTasks: 3 })
  await q.fill(4)
  for (const reason of ['rare', 'no\u001Buser 1', 'no\u001Buser 2']) await q.handle('dead', reason)
  like(await q.get('system/incidents'), [
    { values: { count: 3, reason: 'no user 1' }, page: `/topics/${mail}` },
    { kind: 'jammed' },
    { kind: 'limitReached' },
  ])
  like(await q.get('system/find?key=m0'), [{ kind: 'dead', why: 'rare', needsOperator: true }])
  like(await q.get(`mq/topics/${mail}/dead?from=@2&limit=1`), { count: 3, items: [{ id: 'm2' }] })
  assert.equal(await q.post(`${mail}/discard`), 409)
  assert.equal(await q.post(`${mail}/discard`, { offsets: '1,' }), 400)
  like(await q.post(`${mail}/discard`, { offsets: '1,3' }), { count: 1 })
  like(await q.post(`${mail}/revive`), { count: 2 })
  assert.deepEqual(await q.incidents(), [])
  await q.handle('ack')
  assert.deepEqual((await q.timeline('m0')).slice(-2), [
    'redriven to group "mail"',
    'acknowledged by group "mail"',
  ])
  like(await q.message('m1'), { groups: [{ status: 'discarded' }] })
})

test('a group without consumers and an undecided half message become incidents after minutes', async () => {
  await using q = await open()
  await q.post(`${mail}/subscribe`)
  await q.pass(incidentDelayMs)
  await q.send()
  await q.send({ id: 'half' }, 1)
  await q.pass(incidentDelayMs - 2000)
  assert.deepEqual(await q.incidents(), [])
  await q.pass(3000)
  assert.deepEqual(await q.incidents(), ['undecided', 'unserved'])
  like(await q.message('half'), { state: 'half', offset: null })
  await q.post('orders/halves/half/end', { outcome: 'commit' })
  like(await q.message('half'), { state: 'stored', offset: 1 })
  await q.handle('ack')
  await q.pass(1000)
  assert.deepEqual(await q.incidents(), [])
  Object.assign(q.broker.store.limits, { retentionBytes: 4 })
  q.broker.retention.report('it is a test', new Error('EIO'))
  assert.deepEqual(await q.incidents(), ['full', 'problem', 'topicFull'])
})

test('neither a body nor the secret of a target is shown or recorded', async () => {
  await using q = await open()
  const target = 'http://127.0.0.1:1/SECRET?key=SECRET'
  const answers = [
    await q.post('orders/messages', { body: 'SECRET' }),
    await q.post(`${mail}/subscribe`, { target }),
    await q.post(`${mail}/subscribe`, { maxAttempts: 3 }),
    await q.post(`${mail}/subscribe`, { target: 'http://ada:SECRET@host' }),
    await q.post('orders/declare', { values: { groups: { mail: { target: `${target}2` } } } }),
    await q.get('mq/topics/orders'),
  ]
  const changes = await q.get<Change[]>('system/changes')
  assert.equal(changes.map(({ outcome }) => outcome).join(), 'done,refused,done,done,done')
  assert.doesNotMatch(JSON.stringify([answers, changes]), /secret/i)
  await q.post(`${mail}/subscribe`, changes[2]!.undo!.request)
  like(q.broker.subscriptionOf('orders', 'mail').policy, { target: `${target}2`, maxAttempts: 17 })
})

test('declaring a topic is atomic and idempotent', async () => {
  await using q = await open()
  const declare = (groups: object, how = {}) =>
    q.post('orders/declare', { values: { groups }, ...how })
  assert.equal(await declare({ mail: {}, ship: { maxAttempts: 0 } }), 409)
  assert.equal(await declare({ mail: { maxAtempts: 1 } }), 400)
  like(await declare({ mail: {} }, { dryRun: true }), { version: 0, changes: [{ key: 'topic' }] })
  assert.deepEqual(await q.get('mq/topics'), [])
  await declare({ mail: { tags: ['a', 'b'] } }, { ifVersion: 0 })
  assert.deepEqual(await declare({ mail: { tags: ['b', 'a'] } }), { version: 1, changes: [] })
  assert.equal(await declare({ ship: {} }, { ifVersion: 0 }), 409)
  assert.equal(await q.post('orders/remove'), 409)
  await q.post(`${mail}/unsubscribe`)
  await q.post('orders/remove')
  assert.deepEqual(await q.get('mq/topics'), [])
})

test('a timeline has stored, half and delayed messages, and no false matches', async () => {
  await using q = await open()
  await q.send({ keys: Array.from({ length: 500 }, (_none, i) => `fills-the-filter-${i}`) })
  await q.send({ keys: ['order-42'], xid: 'h:1:7' })
  await q.send({ keys: ['order-42'] }, 1000)
  const { recallHandle } = await q.send({ keys: ['order-42'], delayMs: 1000, id: 'late' })
  assert.deepEqual(await q.timeline('order-42'), [
    'sent by "shop"',
    'sent by "shop" for delayed delivery',
    'sent by "shop" in a transaction, not yet committed or rolled back',
    'will be delivered',
  ])
  await q.post(`${mail}/subscribe`)
  assert.deepEqual(await q.timeline('h:1:7'), [
    'sent by "shop"',
    'waiting for a consumer of group "mail"',
  ])
  like(await q.timeline('mail'), ['consumer group with a lag of 2 messages and 0 dead letters'])
  like(await q.message('late'), { state: 'delayed', body: '{}' })
  await q.broker.recall('orders', recallHandle)
  assert.match(JSON.stringify(await q.message('late')), /recalled/)
})

test('a search reports what it has not searched, resumes there, and caches no page', async () => {
  await using q = await open()
  const { store } = q.broker
  Object.assign(store.limits, { maxCachedPages: 1 })
  await q.post(`${mail}/subscribe`)
  await q.send({ keys: ['rare'] })
  await q.pass(5000)
  await q.fill(4 * 256 - 1, { keys: ['frequent'] })
  const search = new Search(store, 20_000)
  assert.deepEqual(await search.find('rare'), { messages: [], unseenCount: 512 })
  like(await search.find('rare'), { messages: [{ offset: 0 }], unseenCount: 0 })
  like(await new Search(store).find('frequent'), { unseenCount: 1023 - maxFound })
  await q.pass(1000)
  like(await q.get('mq/lag'), [{ lagMs: 6000 }])
  const cached = [...q.broker.topicOf('orders').pages.values()].map((page) => !!page.entries)
  assert.deepEqual(cached, [false, false, false, true])
  await q.send({ keys: ['rare'] })
  like(await search.find('rare'), { messages: [{ offset: 1024 }, { offset: 0 }] })
})

test('metrics have the names and units of both Settee and RocketMQ, up to a series limit', async () => {
  await using q = await open()
  const series = new Map<string, () => number>()
  const gauge: Meter['gauge'] = (name, { labels = {} }, read) =>
    void series.set([name, ...Object.values(labels)].join(' '), read)
  const ctx = { identity: q.ctx.identity, meter: { ...silentMeter, gauge } }
  const measureNew = measureQueue(ctx, q.broker, new QueueMonitor(q.broker))
  const read = () => Object.fromEntries(series.entries().map(([name, one]) => [name, one()]))
  await q.fill(3)
  await q.handle('ack')
  await q.pass(2000)
  for (let i = 0; i < maxMeasured.topics; i++) q.broker.openTopic(`t${i}`)
  measureNew()
  like(read(), {
    'settee_mq_lag_seconds orders mail': 2,
    'rocketmq_consumer_lag_latency default broker q orders false mail false': 2000,
    'rocketmq_messages_in_total default broker q orders false': 3,
    settee_mq_unmeasured: 1,
  })
  q.broker.leave('mailer')
  await q.post(`${mail}/unsubscribe`)
  like(read(), { 'settee_mq_lag orders mail': 0 })
})

test('the tags of a group are not changed under a consumer that is between two receives', async () => {
  await using q = await open()
  await q.send()
  await q.handle('ack')
  assert.equal(await q.post(`${mail}/subscribe`, { tags: 'paid' }), 409)
  q.broker.leave('mailer')
  like(await q.post(`${mail}/subscribe`, { tags: 'paid' }), { tags: ['paid'] })
})

test('a group is not removed under a consumer, which would get its finished messages again', async () => {
  await using q = await open()
  await q.send()
  await q.handle('ack')
  assert.equal(await q.post(`${mail}/unsubscribe`), 409)
  like(await q.get('mq/topics'), [{ groupCount: 1 }])
  q.broker.leave('mailer')
  assert.deepEqual(await q.post(`${mail}/unsubscribe`), { count: 0 })
})

test('messages without a group are an incident, unless a group had finished them', async () => {
  await using q = await open()
  await q.send()
  await q.pass(incidentDelayMs + 2000)
  assert.deepEqual(await q.incidents(), ['unsubscribed'])
  await q.handle('ack')
  await q.pass(1000)
  q.broker.leave('mailer')
  await q.post(`${mail}/unsubscribe`)
  await q.pass(incidentDelayMs + 2000)
  assert.deepEqual(await q.incidents(), [])
  await q.send()
  await q.pass(incidentDelayMs + 2000)
  assert.deepEqual(await q.incidents(), ['unsubscribed'])
})

test('a topic that its removed group had finished is no incident after a restart', async () => {
  const fixture = await startBroker()
  await fixture.send('ab')
  await fixture.settle(await fixture.take(), 'ack')
  await fixture.broker.admin.unsubscribe('orders', 'billing')
  const counts = async () => {
    await fixture.restart()
    fixture.clock.advance(incidentDelayMs)
    return new QueueMonitor(fixture.broker).incidents().map(({ values }) => values['count'])
  }
  assert.deepEqual(await counts(), [])
  await fixture.broker.store.saveSnapshot()
  assert.deepEqual(await counts(), [])
  await fixture.send('c')
  assert.deepEqual(await counts(), [1])
})

test("operators see a group's filter and what it rejects, and cannot drop it under a consumer", async () => {
  await using queue = await open()
  const filter = "zone = 'eu'"
  await queue.send({ properties: [{ name: 'zone', value: 'us' }] })
  const terms = { maxAttempts: 0, startsAtEnd: false, maxCount: 1, leaseMs: 1000, waitMs: 60_000 }
  const receive = queue.broker.receive(
    { topic: 'orders', group: 'mail', tags: [], filter, ...terms },
    { consumer: 'mailer', graceMs: 0 },
    new AbortController().signal,
  )
  await queue.send({ properties: [{ name: 'zone', value: 'eu' }] })
  await receive
  const { groups } = await queue.get<{ groups: GroupView[] }>('mq/topics/orders')
  assert.match(renderGroups(groups), /Filters:\n"mail" in "orders": zone = 'eu'$/)
  like(await queue.message('m0'), { groups: [{ status: 'filtered' }] })
  const handlers = createHandlers(
    queue.broker,
    new QueueMonitor(queue.broker),
    undefined,
    undefined,
  )
  const call = { by: 'ada', describe() {} } as never
  const subscribe = async (change: object) =>
    handlers.subscribe({ topic: 'orders', group: 'mail', startsAtEnd: false, ...change }, call)
  await assert.rejects(subscribe({ tags: ['*'] }), /mailer .* would miss messages/)
  like(await subscribe({ maxAttempts: 3 }), { maxAttempts: 3, filters: [filter] })
})

test('a topic without a group is no incident while a broadcast consumer reads it', async () => {
  await using queue = await open()
  await queue.send()
  await queue.pass(incidentDelayMs)
  assert.deepEqual(await queue.incidents(), ['unsubscribed'])
  const names = { topic: 'orders', group: 'cache', tags: [], filter: '' }
  await queue.broker.broadcasts.read(
    { ...names, from: 'now', position: { offset: 0, previousAt: 0 }, waitMs: 0 },
    new AbortController().signal,
  )
  assert.deepEqual(await queue.incidents(), [])
  await queue.pass(incidentDelayMs)
  assert.deepEqual(await queue.incidents(), ['unsubscribed'])
})

test('an operator creates and grows a topic, and the change log says so', async () => {
  await using q = await open()
  assert.deepEqual(await q.post('orders/queues', { count: 2 }), {
    queueCount: 2,
    previousCount: null,
  })
  await q.send()
  assert.deepEqual(await q.post('orders/queues', { count: 64 }), {
    queueCount: 64,
    previousCount: 2,
  })
  assert.equal(await q.post('orders/queues', { count: 1 }), 409)
  like(await q.get('mq/topics/orders'), { queueCount: 64 })
  const changes = JSON.stringify(await q.get('system/changes'))
  assert.ok(changes.includes('with 2 queues') && changes.includes('64 queues'), changes)
})
