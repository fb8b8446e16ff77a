import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { config } from '@settee/config/internal/module'
import { brokerOf } from '@settee/mq/internal/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { startConsumer } from '../../../test/support/remoting-consumer.ts'
import { connectRemoting } from '../../../test/support/remoting-fixture.ts'
import { accountsOf } from '../../accounts/account-store.ts'
import { createAccountHandlers } from '../../accounts/handlers.ts'
import { mq, remoting, rocketmq } from '../../module.ts'
import { decodeJsonBody } from '../protocol/frame.ts'
import { adminCodes, requestCodes } from '../protocol/codes.ts'

/** Each account is named after its right to all topics and groups. */
async function start(t: TestContext) {
  const argv = ['--remoting.enabled', '--mq.min-free=0']
  const plane = await startControlPlane(t, [config, mq, rocketmq, remoting], { argv })
  const { context: ctx } = plane
  const connect = (accessKey: string) =>
    connectRemoting(plane.addressOf('remoting'), { accessKey, secretKey: 'hush' })
  const rest = { secretKey: 'hush', topics: [], groups: [], address: '', isAdmin: false }
  const accounts = ['SUB', 'PUB', 'DENY'].map((right) => ({
    ...rest,
    accessKey: right,
    defaultTopic: right,
    defaultGroup: right,
  }))
  const { importAccounts } = createAccountHandlers(ctx, accountsOf(ctx), brokerOf(ctx))
  await importAccounts({ accounts, globalAddresses: [] }, { describe() {} })
  await brokerOf(ctx).admin.subscribe('orders', 'billing', {})
  return connect
}

test('bodies need the right to consume, and figures a right to their topic and group', async (t) => {
  const connect = await start(t)
  const sent = await (await connect('PUB')).send('a', { KEYS: 'k' })
  const offset = BigInt(`0x${sent.fields.msgId!.slice(16)}`).toString()
  const fields = { topic: 'orders', consumerGroup: 'billing', key: 'k', offset }
  const names = ['viewMessage', 'queryMessages', 'topicStatus', 'progress', 'connections'] as const
  for (const [key, codes, topicList] of [
    ['SUB', [0, 0, 0, 0, 206], ['orders', '%RETRY%billing']],
    ['PUB', [16, 16, 0, 16, 16], ['orders']],
    ['DENY', [16, 16, 16, 16, 16], []],
  ] as const) {
    const client = await connect(key)
    const responses = await Promise.all(names.map((name) => client.call(adminCodes[name], fields)))
    assert.deepEqual(
      responses.map(({ code }) => code),
      codes,
    )
    assert.deepEqual(decodeJsonBody(await client.call(adminCodes.listTopics)), { topicList })
  }
})

test('both ways to retry a message need only the right to consume', async (t) => {
  const connect = await start(t)
  for (const id of 'ab') await (await connect('PUB')).send(id)
  const consumer = await startConsumer(await connect('SUB'), 'ann')
  const { client, retryTopic } = consumer
  assert.equal(await consumer.sendBack((await consumer.take(0)).messages[0]!), 0)
  assert.equal((await client.call(requestCodes.route, { topic: retryTopic })).code, 0)
  assert.equal((await client.send('b', { RETRY_TOPIC: 'orders' }, { b: retryTopic })).code, 0)
  assert.equal((await client.send('c')).code, 16)
})
