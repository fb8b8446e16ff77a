import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deflateSync } from 'node:zlib'
import { until } from '@settee/test-support/until'
import { startConsumer } from '../../../test/support/remoting-consumer.ts'
import {
  inMemory,
  joinProperties,
  sendFields,
  startRemotingFixture,
} from '../../../test/support/remoting-fixture.ts'
import { requestCodes, responseCodes } from '../protocol/codes.ts'

const { SUCCESS, MESSAGE_ILLEGAL } = responseCodes
const topic = 'DefaultCluster_REPLY_TOPIC'

test('a reply reaches its requester, also before its first heartbeat, and is not stored', async (t) => {
  const fixture = await startRemotingFixture(t, inMemory)
  const [requester, responder] = [await fixture.connect(), await fixture.connect()]
  const properties = { CORRELATION_ID: 'c1', REPLY_TO_CLIENT: 'shop@1' }
  const reply = (values: Record<string, string>) =>
    responder.call(requestCodes.reply, sendFields(values, { b: topic, f: 1 }), deflateSync('pong'))
  await requester.send('ping', properties)
  const consumer = await startConsumer(responder, 'stock@1')
  const { messages } = await consumer.take(0)
  assert.partialDeepStrictEqual(messages[0]!.properties, {
    ...properties,
    CLUSTER: 'DefaultCluster',
  })
  // A consumer that forwards the request does not become the requester.
  await responder.send('forwarded', properties)
  assert.equal((await reply(properties)).code, SUCCESS)
  await until(() => requester.requests.length > 0)
  const { code, fields, body } = requester.requests[0]!
  assert.deepEqual([code, body.toString()], [requestCodes.pushReply, 'pong'])
  assert.partialDeepStrictEqual(fields, {
    topic,
    sysFlag: '0',
    properties: joinProperties(properties),
  })
  assert.ok(!responder.requests.some((one) => one.code === requestCodes.pushReply))
  assert.deepEqual([...fixture.broker().state.topics.keys()], ['orders'])

  assert.equal((await reply({})).code, MESSAGE_ILLEGAL)
  await requester.close()
  await until(() => fixture.readMetric('settee_mq_remoting_connections') === 1)
  assert.match((await reply(properties)).remark, /"shop@1" is not connected/)
  const successor = await fixture.connect()
  await successor.call(requestCodes.heartbeat, {}, { clientID: 'shop@1' })
  assert.equal((await reply(properties)).code, SUCCESS)
  await until(() => successor.requests.length > 0)
})
