import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { queueSettings } from '@settee/rocketmq/internal/client'
import { startQueueFixture } from '../../test/support/client-fixture.ts'
import { consume, topic, type ConsumeOptions } from '../index.ts'

const prices = topic<string>('prices')

/** Records each attempt. A body such as `fails 2` fails that often. */
function listen(options: ConsumeOptions = {}) {
  const seen: string[] = []
  const module = consume(
    prices,
    (body, { attempt }) => {
      seen.push(body)
      if (attempt <= Number(body.split(' ')[1])) throw new Error('no price')
    },
    { broadcast: true, concurrency: 1, ...options },
  )
  return { seen, module }
}

test('every instance gets what is sent after its start, and the queue stores no group', async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  await send(prices, 'old')
  const instances = [
    listen(),
    listen(),
    listen({ from: 'oldest' }),
    listen({ filter: "zone = 'eu'" }),
    listen({ tags: ['sale'] }),
  ]
  for (const { module } of instances) await start('cache', module)
  await send(prices, 'plain')
  await send(prices, 'eu', { properties: { zone: 'eu' } })
  await send(prices, 'end', { tag: 'sale', properties: { zone: 'eu' } })
  await until(() => instances.every(({ seen }) => seen.includes('end')))
  assert.deepEqual(
    instances.map(({ seen }) => seen.join()),
    ['plain,eu,end', 'plain,eu,end', 'old,plain,eu,end', 'eu,end', 'end'],
  )
  assert.equal(broker.state.subscriptions.size, 0)
})

test('one application can consume a topic in its group and with several broadcast handlers', async (t) => {
  const { send, start, until } = await startQueueFixture(t)
  const handlers = [listen({ broadcast: false }), listen(), listen()]
  await start('cache', ...handlers.map(({ module }) => module))
  for (const body of ['first', 'last']) await send(prices, body)
  await until(() => handlers.every(({ seen }) => seen.includes('last')))
  for (const { seen } of handlers) assert.deepEqual(seen, ['first', 'last'])
})

test('a failed message is retried by its instance, holds back only its order key, and is finally logged', async (t) => {
  const { send, start, until, lines } = await startQueueFixture(t)
  await send(prices, 'fails 9', { orderKey: 'tea' })
  await send(prices, 'next', { orderKey: 'tea' })
  await send(prices, 'other')
  const { seen, module } = listen({ maxAttempts: 3, from: 'oldest', concurrency: 4 })
  await start('cache', module)
  await until(() => seen.includes('next'))
  assert.deepEqual(seen, ['fails 9', 'other', 'fails 9', 'fails 9', 'next'])
  assert.match(lines.join('\n'), /skips a broadcast message .* after 3 attempts: .*no price/)
})

test('an application with a bad filter does not start', async (t) => {
  const { start } = await startQueueFixture(t)
  for (const broadcast of [false, true]) {
    const { module } = listen({ broadcast, filter: "zone == 'eu'" })
    await assert.rejects(start('cache', module), /invalid at position 7/)
  }
  assert.throws(() => listen({ tags: ['a'], filter: 'a = 1' }), /either tags or filter/)
})

test('broadcast on RocketMQ is refused at the start', async () => {
  const app = createApp({ name: 'cache' }).use([queueSettings, listen().module])
  await assert.rejects(
    app.start({ argv: ['--mq.rocketmq=127.0.0.1:1'] }),
    /cannot be consumed with broadcast/,
  )
})

test('--mq.rocketmq without the client of RocketMQ is refused at the start', async () => {
  const app = createApp({ name: 'cache' }).use(listen().module)
  await assert.rejects(app.start({ argv: ['--mq.rocketmq=127.0.0.1:1'] }), /needs the client/)
})
