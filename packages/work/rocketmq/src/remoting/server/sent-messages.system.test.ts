import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { startConsumer } from '../../../test/support/remoting-consumer.ts'
import { inMemory, startRemotingFixture } from '../../../test/support/remoting-fixture.ts'
import { createCaller } from '../../../test/support/rocketmq-fixture.ts'
import { GrpcClient } from '@settee/grpc'
import { requestCodes } from '../protocol/codes.ts'
import { areDelayLevels } from '../protocol/delay-levels.ts'

const numbered = (count: number, prefix: string): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [prefix + i, `${i}`]))
const odd: readonly Record<string, string>[] = [
  { TAGS: 'order|paid', error: 'timeout\n\tat Shop.pay\u0000\u001B[2J\u0001', 'a\nb': '' },
  { TAGS: '\u3000paid', KEYS: ' a  b\t ' },
  { TAGS: 'paid ', KEYS: ' ', traceparent: 'a\r\nb', 'settee-xid': 'x'.repeat(400) },
  { UNIQ_KEY: '订单 7' },
  { UNIQ_KEY: 'a~0123456789abcdef' },
  { UNIQ_KEY: 'i'.repeat(128) },
  { UNIQ_KEY: 'i'.repeat(128) },
  numbered(3000, 'p'),
  numbered(200, 'rpc_req_baggage.'),
  { large: '东'.repeat(10_908) },
  { KEYS: `${'k '.repeat(16_300)}k` },
]

test('odd messages pass unchanged through a restart, filters, retries and dead letters', async (t) => {
  const f = await startRemotingFixture(t)
  const producer = await f.connect()
  for (const [i, sent] of odd.entries()) assert.equal((await producer.send(`${i}`, sent)).code, 0)
  await f.restart()
  const join = async (options: Parameters<typeof startConsumer>[2]) =>
    startConsumer(await f.connect(), 'ann', options)
  const [ann, dead] = [await join({}), await join({ group: 'dead', topic: '%DLQ%billing' })]
  const check = ({ messages }: Awaited<ReturnType<typeof ann.take>>, added = {}) => {
    assert.equal(messages.length, odd.length)
    for (const { body, properties } of messages)
      assert.partialDeepStrictEqual(properties, { ...odd[Number(body)], ...added })
    return messages
  }
  await dead.take(0)
  for (const message of check(await ann.take(0))) await ann.sendBack(message, 1)
  f.clock.advance(1000)
  const origin = { RETRY_TOPIC: 'orders' }
  for (const message of check(await ann.take(0, ann.retryTopic), origin))
    await ann.sendBack(message, -1)
  f.clock.advance(2000)
  await until(() => f.broker().topicOf(dead.topic).end === odd.length)
  check(await dead.take(0), origin)

  const byTag = await join({ group: 'tags', tags: 'order|paid || \u3000paid || paid ' })
  assert.equal((await byTag.take(0)).ids, '01')
  const bySql = await join({ group: 'sql', sql: "p2999 = 2999 OR KEYS = ' '" })
  assert.equal((await bySql.take(0)).ids, '27')

  const grpc = new GrpcClient(`http://${f.addressOf('rocketmq')}`, { clock: f.clock })
  t.after(() => grpc.close())
  const [first] = await createCaller(grpc, { 'x-mq-client-id': 'grpc' }).receive()
  assert.deepEqual(
    [first!.message.tag, first!.message.properties[0]!.value],
    ['order|paid', odd[0]!.error],
  )
})

test('the delay levels apply to sends and retries', async (t) => {
  const f = await startRemotingFixture(t, inMemory, '--remoting.delay-levels=0s 2m 3h 40d')
  const ann = await startConsumer(await f.connect(), 'ann')
  await ann.client.send('a', { DELAY: 1 })
  await ann.client.send('b', { DELAY: 9 })
  const { state, store } = f.broker()
  assert.equal(state.delayed.entryAt(0)!.at - f.clock.now(), 40 * 86_400_000)
  await ann.sendBack((await ann.take(0)).messages[0]!)
  const task = state.subscriptionOf('orders', 'billing')!.taskAt(0)!
  assert.equal(task.dueMs - store.steadyMs, 3 * 3_600_000)
  assert.deepEqual(['', '5', '1s,2s', '1ms', '3651d'].filter(areDelayLevels), [])
})

test("the sender's queue can take precedence over a sharding key", async (t) => {
  const f = await startRemotingFixture(t, inMemory, '--remoting.sharding-keys=false')
  const ann = await startConsumer(await f.connect(), 'ann')
  for (const e of [0, 1]) {
    await ann.client.send('a', { __SHARDINGKEY: 'k' }, { e })
    assert.equal((await ann.take(e)).messages[0]!.properties['__SHARDINGKEY'], 'k')
  }
})

test("a request that is not carried out gets RocketMQ's code", async (t) => {
  const client = await (await startRemotingFixture(t, inMemory)).connect()
  const { recallHandle = '' } = (await client.send('a', { TIMER_DELAY_SEC: '+9' })).fields
  await client.send('a', {}, { b: 'news' })
  const responses = await Promise.all([
    client.send('b', {}, { e: 8 }),
    client.send('b', {}, { b: 'SCHEDULE_TOPIC_XXXX' }),
    client.send('b', { INNER_NUM: 2 }),
    client.send('b', {}, {}, Buffer.alloc(0)),
    client.call(requestCodes.recall, { topic: 'none', recallHandle }),
    client.call(requestCodes.recall, { topic: 'news', recallHandle }),
    client.call(requestCodes.recall, { topic: 'orders', recallHandle: 'x' }),
  ])
  assert.deepEqual(
    responses.map(({ code }) => code),
    [29, 16, 13, 13, 17, 604, 604],
  )
})
