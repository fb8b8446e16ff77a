/** The names of release 6ed8e4b keep working. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startQueueFixture } from '../test/support/client-fixture.ts'
import { CopyView, Fate, GroupDelivery, Life, MessageDetail, ReplicaView } from '@settee/mq/api'
import { checkCopy, checkReplica } from '@settee/mq/backup'
import { consume, topic } from './index.ts'
import { brokerOf, entrancesOf, queueListenersOf } from '@settee/mq/module'

const orders = topic<string>('orders')

test('renamed exports are available under their old names', () => {
  assert.deepEqual(
    [CopyView, Fate, Life, checkCopy, entrancesOf],
    [ReplicaView, GroupDelivery, MessageDetail, checkReplica, queueListenersOf],
  )
})

test('consume accepts a plain { create } object', async (t) => {
  const { start, send, until } = await startQueueFixture(t)
  const handled: string[] = []
  await start(
    'mail',
    consume(orders, { create: (ctx) => (body) => handled.push(`${ctx.identity.name} ${body}`) }),
  )
  await send(orders, 'a')
  await until(() => handled.length > 0)
  assert.deepEqual(handled, ['mail a'])
})

test('the broker still has the operator actions', async (t) => {
  const { broker } = await startQueueFixture(t)
  assert.equal(broker.upkeep, broker.retention)
  await broker.subscribe('orders', 'mail', {})
  await broker.seek('orders', 'mail', 'replayed', 0)
  assert.equal(await broker.endDead('orders', 'mail', 'discarded'), 0)
  await broker.unsubscribe('orders', 'mail')
  await broker.removeTopic('orders')
  assert.equal(broker.state.topics.size, 0)
})

test('brokerOf accepts parts, and the broker has roomFor and the sentence of a problem', async (t) => {
  const { broker, plane } = await startQueueFixture(t)
  const { parts } = plane.context
  assert.equal(brokerOf({ parts }), broker)
  assert.equal(entrancesOf({ parts }), queueListenersOf(plane.context))
  await broker.admin.subscribe('orders', 'mail', {})
  const [subscription] = broker.state.subscriptions.values()
  assert.equal(broker.store.roomFor(subscription!, 3), 3)
  broker.upkeep.report('cleanup', new Error('disk full'))
  assert.equal(broker.upkeep.problems.get('cleanup')?.sentence, 'cleanup: disk full')
})

test('the old routes and the field standing still work', async (t) => {
  const { broker, send, addressOf } = await startQueueFixture(t)
  const call = async (path: string, init?: RequestInit): Promise<unknown> =>
    (await fetch(`${addressOf('http')}/api/v1/mq/${path}`, init)).json()
  await broker.admin.subscribe('orders', 'mail', {})
  await send(orders, 'a', { id: 'm0' })
  assert.partialDeepStrictEqual(await call('topics/orders/messages/m0'), {
    groups: [{ status: 'ready', standing: 'ready' }],
  })
  assert.deepEqual(await call('copies'), [])
  const headers = { 'content-type': 'application/json' }
  const body = JSON.stringify({ by: 'ada', why: 'test' })
  const refusal = await call('copies/accept-loss', { method: 'POST', headers, body })
  assert.match(JSON.stringify(refusal), /not replicated/)
})
